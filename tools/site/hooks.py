"""Lets MkDocs build the site from the repository's files, as they are written for GitHub."""

import os
import re
from pathlib import Path
from xml.etree import ElementTree

import markdown
import pygments
from markdown_it import MarkdownIt
from mdit_py_plugins.anchors import anchors_plugin
from mkdocs.structure.files import File, InclusionLevel
from pygments.formatters import HtmlFormatter
from pygments.lexers import find_lexer_class_for_filename, get_lexer_by_name

TOP = Path(__file__).resolve().parents[2]


def render_code(renderer, tokens, index, options, env):
    """Returns a block of code as the highlighted HTML that the theme expects."""
    token = tokens[index]
    language = {"": "text", "conf": "ini", "sql": "postgresql"}.get(token.info, token.info)
    lexer = get_lexer_by_name(language, stripnl=False)
    return pygments.highlight(token.content, lexer, HtmlFormatter(wrapcode=True))


PARSER = MarkdownIt("commonmark", {"html": False}).enable("table").use(anchors_plugin, max_level=6)
PARSER.add_render_rule("fence", render_code)


def parse(text):
    """Returns the HTML tree of a Markdown text.  Entities stay escaped, as MkDocs expects them."""
    return ElementTree.fromstring(f"<div>{PARSER.render(text).replace('&', '&amp;')}</div>")


class CommonMark(markdown.Extension):
    """Replaces the parser of MkDocs by one that follows the same standard as GitHub's.

    MkDocs's own ends a numbered step at code that is indented by three spaces.  MkDocs still gets a
    tree, in which it finds the headings, and checks and converts the links.
    """

    def extendMarkdown(self, md):
        md.preprocessors = markdown.util.Registry()
        md.parser.parseDocument = lambda lines: ElementTree.ElementTree(parse("\n".join(lines)))
        md.treeprocessors.deregister("inline")
        md.treeprocessors.deregister("prettify")


class Listing(File):
    """A page that shows a source file or a folder, so that links to it need no repository."""

    def __init__(self, name, config):
        super().__init__(name, None, config.site_dir, False)
        # GitHub Pages leaves out names that begin with a dot.
        self.dest_uri = name.lstrip(".") + ".html"
        path = TOP / name
        if path.is_dir():
            entries = sorted(os.listdir(path))
            body = "".join(f"- [`{entry}`]({path.name}/{entry})\n" for entry in entries)
        else:
            lexer = find_lexer_class_for_filename(path.name)
            body = f"`````{lexer.aliases[0] if lexer else ''}\n{path.read_text()}`````\n"
        self.content_string = f"# `{name}`\n\n{body}"

    def is_documentation_page(self):
        return True


def on_config(config):
    """Installs the parser, and adds each section of doc/README.md to the navigation."""
    config.markdown_extensions.append(CommonMark())
    sections = []
    for section in (TOP / "doc/README.md").read_text().split("\n## ")[1:]:
        pages = re.findall(r"^- \[(.*?)\]\((.*?)\)", section, re.MULTILINE)
        sections.append({section.split("\n")[0]: [{title: f"doc/{page}"} for title, page in pages]})
    config.nav[2:2] = sections


def on_files(files, config):
    """Adds the manual, and all that can be reached from it by links, each under its own path."""
    names = [str(path.relative_to(TOP)) for path in sorted(TOP.glob("doc/**/*.md"))]
    while names:
        name = names.pop()
        # MkDocs reports the link to a file that does not exist.
        if name in files.src_uris or not (TOP / name).exists():
            continue
        if name.endswith((".md", ".png", ".svg")):
            file = File(name, str(TOP), config.site_dir, False)
        else:
            file = Listing(name, config)
        in_manual = name.startswith("doc/") and name.endswith(".md")
        file.inclusion = InclusionLevel.INCLUDED if in_manual else InclusionLevel.NOT_IN_NAV
        files.append(file)
        if file.is_documentation_page():
            for element in parse(file.content_string).iter():
                link = (element.get("href") or element.get("src") or "").split("#")[0]
                if link and ":" not in link:
                    names.append(os.path.normpath(Path(name).parent / link))


def on_page_markdown(text, page, config, files):
    """Limits the search to the manual and README.md, since the sources would crowd them out.

    Troubleshooting ranks higher.  Its symptoms consist of words that are on most pages, and its
    readers are in a hurry.
    """
    if not re.fullmatch(r"README\.md|doc/.*\.md", page.file.src_uri):
        page.meta["search"] = {"exclude": True}
    elif page.file.src_uri == "doc/tasks/troubleshooting.md":
        page.meta["search"] = {"boost": 3}
