"""Tests build/site in Chromium, and saves screenshots in build/site-screenshots.

Each check must also find a fault that is planted for it.  The last line is "N passed, N failed".
"""

import re
import shutil
import sys
import textwrap
import threading
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import unquote, urldefrag

from playwright.sync_api import sync_playwright

TOP = Path(__file__).resolve().parents[2]
SITE = TOP / "build/site"
WIDE, NARROW = {"width": 1400, "height": 900}, {"width": 375, "height": 740}
OVERVIEW, SETUP = "doc/concepts/overview.html", "doc/tasks/setup.html"
INDEX = "search/search_index.json"
SEARCHES = {
    "no leader": "doc/tasks/troubleshooting.html",
    "disk full": "doc/tasks/troubleshooting.html",
    "PITR": "doc/tasks/backup-restore.html",
    "split brain": "doc/faq.html",
    "switchover": "doc/tasks/operations.html",
    "rolling restart": "doc/tasks/rolling-restart.html",
    "replica lag": "doc/tasks/monitoring.html",
    "status": "doc/tasks/monitoring.html",
    "Debezium": "doc/tasks/logical-decoding.html",
}

# Returns what the checks need of the page that is open.  "steps" has each block of code within a
# numbered step, with the number that the reader sees.
DESCRIBE = """() => {
    const all = selector => [...document.querySelectorAll(selector)];
    const number = step => step.parentNode.start + [...step.parentNode.children].indexOf(step);
    return {
        ids: all('[id]').map(element => element.id),
        links: all('a[href]').map(link => link.href),
        pictures: all('img').filter(picture => !picture.naturalWidth).map(picture => picture.src),
        steps: all('article ol pre > code').map(code => [number(code.closest('li')), code.textContent]),
        overflows: document.documentElement.scrollWidth > innerWidth,
    };
}"""


class Handler(SimpleHTTPRequestHandler):
    """Serves the site below /site/, as GitHub Pages serves it below the name of a repository."""

    def translate_path(self, path):
        return super().translate_path(path) if path.startswith("/site/") else ""

    def do_GET(self):
        if self.path not in planted:
            return super().do_GET()
        self.send_response(200)
        self.send_header("Content-Type", self.guess_type(self.path))
        self.end_headers()
        self.wfile.write(planted[self.path].encode())

    def end_headers(self):
        if "/assets/" not in self.path:
            self.send_header("Cache-Control", "no-store")
        super().end_headers()

    def log_message(self, *arguments):
        pass


def visit(name):
    """Opens a page, and returns its description and the addresses that it has requested."""
    requests.clear()
    tab.goto(base + name)
    return tab.evaluate(DESCRIBE) | {"name": name, "requests": list(requests)}


def is_file(url):
    """Says whether the address is that of a file of the site."""
    return url.startswith(base) and (SITE / url.removeprefix(base)).is_file()


def broken_links(page):
    """Returns the links within the site that lead to no file or no anchor, and failed pictures."""
    links = [urldefrag(link) for link in page["links"] if link.startswith(origin)]
    return page["pictures"] + [
        f"{url}#{anchor}" for url, anchor in links
        if not is_file(url) or anchor and unquote(anchor) not in pages[url]["ids"]
    ]


def failed_or_foreign_requests(page):
    """Returns the addresses that the page loads, but that are no files of the site."""
    return [url for url in page["requests"] if not is_file(url)]


def garbled_steps(page):
    """Compares the code within steps with the Markdown file, which it reads without the parser."""
    source = TOP / page["name"].replace("index.html", "README.md").replace(".html", ".md")
    text = source.read_text() if source.suffix == ".md" and source.exists() else ""
    wanted = [
        [int(number), textwrap.dedent(indent + "|\n" + code)[2:]]
        for number, step in re.findall(r"^(\d+)\. (.*?)(?=^\S|\Z)", text, re.M | re.S)
        for indent, code in re.findall(r"^( +)```\w*\n(.*?)^\1```", step, re.M | re.S)
    ]
    return [step for step in wanted + page["steps"] if wanted.count(step) != page["steps"].count(step)]


def too_wide(page):
    """Complains if a reader on a phone would have to scroll the whole page sideways."""
    return ["it scrolls sideways"] if page["overflows"] else []


def search(words):
    """Types the words into the search field, and returns the first three pages that it finds."""
    tab.goto(base + "index.html")
    field = tab.locator(".md-search__input")
    field.fill(words)
    field.press("End")
    tab.locator(".md-search-result__meta", has_text=re.compile("matching doc")).wait_for()
    links = tab.locator(".md-search-result__item > a:first-child")
    links = links.evaluate_all("all => all.map(link => link.href)")
    return [re.split("[?#]", link)[0].removeprefix(base) for link in links[:3]]


def plant(name, pattern, new):
    """Lets the server send a file of the site with a change."""
    planted[f"/site/{name}"] = re.sub(pattern, new, (SITE / name).read_text())


def report(good, what):
    print("ok:" if good else "FAILED:", what, flush=True)
    results.append(bool(good))


def check_pages():
    """Opens each page at the width of a phone."""
    tab.set_viewport_size(NARROW)
    for path in sorted(set(SITE.rglob("*.html")) - {SITE / "404.html"}):
        name = str(path.relative_to(SITE))
        pages[base + name] = visit(name)
    for check in broken_links, failed_or_foreign_requests, garbled_steps, too_wide:
        faults = [f"\n    {page['name']}: {fault}" for page in pages.values() for fault in check(page)]
        report(not faults, f"{len(pages)} pages pass {check.__name__}" + "".join(faults))

    for check, old, new in [
        (broken_links, "<article", '<a href="missing.html"></a><article'),
        (broken_links, "<article", '<a href="upgrade.html#missing"></a><article'),
        (broken_links, "<article", '<img src="setup.html"><article'),
        (failed_or_foreign_requests, "</head>", '<script src="http://localhost:1/"></script></head>'),
        (garbled_steps, "<code><span", "<code> <span"),
        (garbled_steps, "<ol>", '<ol start="2">'),
        (garbled_steps, "<ol>", "<ul>"),
        (too_wide, "</body>", '<p style="width: 900px">wide</p></body>'),
    ]:
        plant(SETUP, old, new)
        report(check(visit(SETUP)), f"{check.__name__} finds the planted {new}")
    del planted[f"/site/{SETUP}"]


def check_searches():
    """Searches the real index, and then one that does not have a word."""
    tab.set_viewport_size(WIDE)
    for words, wanted in SEARCHES.items():
        found = search(words)
        report(wanted in found, f'"{words}" finds {wanted} among {found}')
        tab.screenshot(path=f"{SITE}-screenshots/search-{words.replace(' ', '-')}.png")
    plant(INDEX, "Debezium", "Nothing")
    report(SEARCHES["Debezium"] not in search("Debezium"), "a word that the index does not have is not found")


def check_first_page():
    """No block of code in README.md may need scrolling on a wide screen."""
    tab.set_viewport_size(WIDE)
    tab.goto(base + "index.html")
    cut = tab.locator("article pre > code").evaluate_all(
        "all => all.filter(code => code.scrollWidth > code.clientWidth).map(code => code.textContent)")
    report(not cut, f"the first page cuts off none of its code {cut}")


def take_screenshots():
    """Saves three pages for people to look at: wide and narrow, light and dark."""
    for width, size in ("wide", WIDE), ("narrow", NARROW):
        for colors in "light", "dark":
            view = browser.new_page(viewport=size, color_scheme=colors)
            for name in "index.html", OVERVIEW, SETUP:
                view.goto(base + name)
                path = f"{SITE}-screenshots/{Path(name).stem}-{width}-{colors}.png"
                view.screenshot(path=path, full_page=True)
            view.close()


server = ThreadingHTTPServer(("127.0.0.1", 0), lambda *given: Handler(*given, directory=SITE.parent))
threading.Thread(target=server.serve_forever, daemon=True).start()
origin = f"http://127.0.0.1:{server.server_port}/"
base = origin + "site/"
pages, planted, requests, results = {}, {}, [], []

with sync_playwright() as playwright:
    browser = playwright.chromium.launch(
        executable_path=shutil.which("chromium"), args=["--disable-gpu", "--disable-quic"])
    context = browser.new_context()
    context.set_default_timeout(300_000)
    context.on("request", lambda request: requests.append(request.url))
    tab = context.new_page()
    check_searches()
    check_first_page()
    # Each page prepares its search again, which takes most of the time unless the index is empty.
    plant(INDEX, '"docs":.*', '"docs":[]}')
    take_screenshots()
    check_pages()

print(f"{results.count(True)} passed, {results.count(False)} failed")
sys.exit(not all(results))
