"""The browser of status_page.sh.  Arguments: a directory for screenshots, and the seconds to wait.

Each line of input has a URL, a selector, a pattern and perhaps a name for screenshots, between tabs.  The answer
is "ok" once the element's text matches.  A page is loaded only once, and must not log an error, load anything
from elsewhere, or be wider than the window.
"""

import re
import shutil
import sys

from playwright.sync_api import expect, sync_playwright

VIEWS = {"narrow": (360, "light"), "dark": (1000, "dark"), "wide": (1000, "light")}

directory, patience = sys.argv[1:]
pages = {}
complaints = []


def open_page(browser, url):
    page = browser.new_page()
    page.on("pageerror", lambda error: complaints.append(str(error)))
    page.on("console", lambda message: "net::ERR_" in message.text or complaints.append(message.text))
    page.on("request", lambda request: request.url.startswith(url) or complaints.append(request.url))
    page.goto(url)
    return page


def take_screenshots(page, name):
    for view, (width, scheme) in VIEWS.items():
        page.set_viewport_size({"width": width, "height": 500})
        page.emulate_media(color_scheme=scheme)
        page.screenshot(path=f"{directory}/{name}-{view}.png", full_page=True)
        if page.evaluate("document.documentElement.scrollWidth") > width:
            complaints.append(f"{name} is too wide for {width} pixels")


with sync_playwright() as playwright:
    browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--disable-gpu"])
    for line in sys.stdin:
        url, selector, pattern, name = line.rstrip("\n").split("\t")
        if url not in pages:
            pages[url] = open_page(browser, url)
        expect(pages[url].locator(selector)).to_have_text(re.compile(pattern, re.S), timeout=1000 * int(patience))
        if name:
            take_screenshots(pages[url], name)
        print("; ".join(complaints).replace("\n", " ") or "ok", flush=True)
