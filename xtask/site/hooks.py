"""MkDocs hooks that make a site of pages that are written to be read in the repository.

A file or directory outside docs/ that a page links to becomes a page below repository/. So the site
needs no code host, and MkDocs checks those links and their anchors too. All paths here are relative
to docs/.
"""

from __future__ import annotations

import posixpath
import re
import subprocess
from functools import partial
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel

DOCS = Path(__file__).resolve().parents[2] / "docs"
CODE = re.compile(r"`[^`]+`")
COMMENT = re.compile(r"^ *<!--.*?-->\n", re.MULTILINE | re.DOTALL)
# The words after the language only say how the block is tested.
FENCE = re.compile(r"^( *```\w*)[^\n]*(\n.*?^ *```$)", re.MULTILINE | re.DOTALL)
LINK_PATH = re.compile(r"(?<=\]\()[^):#\s]+(?=[#)])")
INDEX_ROW = re.compile(r"\| \[(.+?)\]\((.+?)\)")
LIST_ITEM = re.compile(r"(-|\d+\.) ")
NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n"


def on_config(config: MkDocsConfig) -> None:
    """Makes the navigation from the index: a tab for each `##`, and a section for each `###`."""
    config.nav = [{"Home": "README.md"}]
    part: list[dict[str, object]] = []
    section: list[dict[str, str | list[str]]] = []
    for line in read("README.md").splitlines():
        if line.startswith("## "):
            part = []
            config.nav.append({line.removeprefix("## "): part})
        elif line.startswith("### "):
            section = []
            part.append({line.removeprefix("### "): section})
        elif row := INDEX_ROW.match(line):
            title, path = row.groups()
            if (DOCS / path).is_dir():
                section.append({title: [site_path(page) for page in [path, *children(path)]]})
            else:
                section.append({title: site_path(path)})


def on_files(files: Files, config: MkDocsConfig) -> None:
    """Converts each page, and adds a page for everything else that the pages link to."""
    pending = [file.src_uri for file in files.documentation_pages()]
    done = set()
    while pending:
        path = pending.pop()
        if path in done or not site_path(path).endswith(".md"):
            continue
        done.add(path)
        content = page_for(path, pending)
        if file := files.get_file_from_path(site_path(path)):
            file.content_string = content
        else:
            unlisted = InclusionLevel.NOT_IN_NAV
            file = File.generated(config, site_path(path), content=content, inclusion=unlisted)
            files.append(file)


def read(path: str) -> str:
    return (DOCS / path).read_text(encoding="utf-8")


def children(directory: str) -> list[str]:
    """The entries of a directory, without those that git ignores."""
    git = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    files = subprocess.check_output(git, cwd=DOCS / directory, text=True).splitlines()
    return sorted({f"{directory}/{file.split('/')[0]}" for file in files})


def site_path(path: str) -> str:
    if (DOCS / path).is_dir():
        path += "/index.md"
    if not path.startswith("../"):
        return path
    # MkDocs leaves out hidden files, and takes a README.md for the index of its directory.
    path = path.removeprefix("..").replace("/.", "/_").replace("README.md", "readme.md")
    return f"repository{path.removesuffix('.md')}.md"


def page_for(path: str, linked: list[str]) -> str:
    """The Markdown for a page, a directory or a source file. Adds its links to `linked`."""
    head = f"{NOT_SEARCHED}# `{path.removeprefix('../')}`\n\n"
    if (DOCS / path).is_dir():
        names = [posixpath.basename(child) for child in children(path)]
        listing = "".join(f"- [`{name}`]({name})\n" for name in names)
        return head + convert(listing, f"{path}/index.md", linked)
    if path.endswith(".md"):
        return convert(read(path), path, linked)
    return f"{head}`````{Path(path).suffix.lstrip('.')}\n{read(path)}\n`````\n"


def convert(text: str, path: str, linked: list[str]) -> str:
    parts = FENCE.split(COMMENT.sub("", text))
    # Each piece of prose is followed by the two groups of a fence.
    for index in range(0, len(parts), 3):
        prose = LINK_PATH.sub(partial(site_link, path, linked), parts[index])
        parts[index] = from_github_markdown(prose)
    return "".join(parts)


def site_link(page: str, linked: list[str], link: re.Match[str]) -> str:
    target = DOCS / posixpath.dirname(page) / link[0]
    if link[0].startswith("/") or not target.exists():
        return link[0]  # MkDocs reports it.
    path = posixpath.relpath(target, DOCS)
    linked.append(path)
    return posixpath.relpath(site_path(path), posixpath.dirname(site_path(page)) or ".")


def from_github_markdown(prose: str) -> str:
    """Python-Markdown needs a blank line before a list, and four spaces before a nested one.

    In the code of a table, it would show the backslash before a `|`.
    """
    lines = []
    is_in_list = False
    for line in prose.split("\n"):
        if LIST_ITEM.match(line):
            if not is_in_list:
                lines.append("")
            is_in_list = True
        elif line.startswith(" ") and is_in_list:
            line = "    " + line.lstrip()
        elif line:
            is_in_list = False
        if line.startswith("|"):
            line = CODE.sub(lambda code: code[0].replace("\\|", "|"), line)
        lines.append(line)
    return "\n".join(lines)
