#!/usr/bin/python3
"""Checks the Markdown pages: links, anchors, line lengths, tables, wording, and the pages that the code names.

Usage: check_docs.py [PATH...]. It reads the files that Git tracks or would track, and prints `file:line: message`
for each finding in the given paths, or in all. It runs on Debian's Python, which has the Markdown parser.
"""

import os
import posixpath
import re
import sys
import urllib.parse
from collections import Counter
from collections.abc import Iterator

import changes
from markdown_it import MarkdownIt
from markdown_it.token import Token
from reference.markup import CELL_LIMIT, LINE_LIMIT

INDEX = "docs/README.md"
GUIDES = ("docs/start/", "docs/concepts/", "docs/guides/", "docs/operating/")
# The protocols number their rules, but a user must not need the numbers.
PAGES_FOR_USERS = ("README.md", *GUIDES)
RULE_NUMBER = re.compile(r"\b[GIOQ]\d{1,2}\b")
PAGE_IN_TEXT = re.compile(r"(?<![\w.-])docs/[\w/.-]+\.(?:md|yaml)\b(?:#[\w-]+)?")
OWN_TEST = "scripts/check_docs_test.py"  # It names pages that do not exist.

# The guides describe one behaviour. Whatever depends on the release belongs on the upgrade page.
UPGRADE_PAGE = "docs/operating/upgrade.md"
# An operator must be able to look up the code of an alarm.
FEATURE_LEVEL = re.compile(r"(?!FEATURE_LEVEL_HELD_BACK)(?i:feature[\s_-]*level|\blevel\s+\d+\b)")
CHANGELOG = "CHANGELOG.md"
RELEASE_COMMITS = ("e2f0b112", "98848d7")  # Both are called 0.1.0, so pages tell them apart by their commits.

Finding = tuple[int, str]


def visible_text(inline: Token) -> str:
    return "".join(child.content for child in inline.children or [] if child.type in ("text", "code_inline"))


def release_pattern(changelog: str) -> re.Pattern[str]:
    """Matches the releases that the changelog lists, except in the name of an artifact or the output of a program.

    Those must have the current version, which scripts/release/versions.py checks.
    """
    names = [*re.findall(r"^## (\d+\.\d+\.\d+)", changelog, re.M), *RELEASE_COMMITS]
    return re.compile(rf"(?<![\w.:-])(?<!holdfast )(?:{'|'.join(map(re.escape, names))})(?!\.?\d)")


class Page:
    """One parsed Markdown file."""

    def __init__(self, path: str, text: str) -> None:
        self.path = path
        self.lines = text.splitlines()
        self.tokens: list[Token] = MarkdownIt("commonmark").enable("table").parse(text)

    def texts(self) -> Iterator[tuple[int, Token, Token]]:
        """Yields each run of text with its first line, and the token that opens its heading, paragraph or cell."""
        line = 1
        for parent, token in zip(self.tokens, self.tokens[1:]):
            if parent.map:
                line = parent.map[0] + 1
            if token.type == "inline":
                yield line, parent, token

    def anchors(self) -> set[str]:
        """Returns the anchors that GitHub and GitLab give to the headings."""
        seen: Counter[str] = Counter()
        found = set()
        for _, parent, inline in self.texts():
            if parent.type == "heading_open":
                name = re.sub(r"[^\w -]", "", visible_text(inline).lower()).replace(" ", "-")
                found.add(f"{name}-{seen[name]}" if seen[name] else name)
                seen[name] += 1
        return found

    def links(self) -> Iterator[tuple[int, str]]:
        """Yields the line and the target of each link or image in the repository, as a path from its root."""
        for line, _, inline in self.texts():
            for child in inline.children or []:
                if child.type in ("softbreak", "hardbreak"):
                    line += 1
                target = urllib.parse.unquote(str(child.attrs.get("href") or child.attrs.get("src") or ""))
                if target and not re.match(r"[a-z]+:", target):
                    name, mark, anchor = target.partition("#")
                    joined = posixpath.join(posixpath.dirname(self.path), name) if name else self.path
                    yield line, posixpath.normpath(joined) + mark + anchor

    def check_form(self) -> Iterator[Finding]:
        titles = sum(token.type == "heading_open" and token.tag == "h1" for token in self.tokens)
        if titles != 1:
            yield 1, f"{titles} titles of level 1, must be one"
        for line, parent, inline in self.texts():
            text = visible_text(inline)
            if parent.type == "th_open" and not text:
                yield line, "an empty table header"
            if parent.type == "td_open" and len(text) > CELL_LIMIT:
                yield line, f"a table cell of {len(text)} characters, the limit is {CELL_LIMIT}: write a paragraph"
            if parent.type in ("paragraph_open", "heading_open") and parent.map:
                for index in range(*parent.map):
                    if len(self.lines[index]) > LINE_LIMIT:
                        yield index + 1, f"a line of {len(self.lines[index])} characters, the limit is {LINE_LIMIT}"
            if self.path.startswith(PAGES_FOR_USERS) and (number := RULE_NUMBER.search(text)):
                yield line, f"the rule number {number.group()} on a page for users: state the rule"
        yield from self.check_columns()

    def check_columns(self) -> Iterator[Finding]:
        """A renderer silently drops the cells beyond the header, so a bar within code would lose text."""
        for token in self.tokens:
            if token.type == "table_open" and token.map:
                bars = {index: len(re.findall(r"(?<!\\)\|", self.lines[index])) for index in range(*token.map)}
                for index, count in bars.items():
                    if count != bars[token.map[0]]:
                        yield index + 1, "a row with another number of cells than its header"

    def check_guide(self, release: re.Pattern[str]) -> Iterator[Finding]:
        """Searches the whole text, because commands count too, and a phrase can span two lines."""
        text = "\n".join(self.lines)
        for pattern, what in ((FEATURE_LEVEL, "a feature level"), (release, "a release")):
            for found in pattern.finditer(text):
                yield text.count("\n", 0, found.start()) + 1, f"{what} in a guide: move it to {UPGRADE_PAGE}"


class Checker:
    """Checks the files of a repository. `texts` has the content of each, and is empty for a binary file."""

    def __init__(self, texts: dict[str, str]) -> None:
        self.texts = texts
        self.pages = {path: Page(path, text) for path, text in texts.items() if path.endswith(".md")}
        self.anchors = {path: page.anchors() for path, page in self.pages.items()}
        self.folders = {"."} | {path[:slash.start()] for path in texts for slash in re.finditer("/", path)}
        self.release = release_pattern(texts.get(CHANGELOG, ""))

    def check_target(self, line: int, target: str) -> Iterator[Finding]:
        path, _, anchor = target.partition("#")
        if path not in self.texts and path not in self.folders:
            yield line, f"broken link: there is no {path}"
        elif anchor and anchor not in self.anchors.get(path, ()):
            yield line, f"broken link: {path} has no heading #{anchor}"

    def indexed(self) -> set[str]:
        """Returns the pages that the index lists, itself or through the README of a folder."""
        found, pending = {INDEX}, [INDEX]
        while pending:
            for _, target in self.pages[pending.pop()].links():
                path = target.partition("#")[0]
                if path not in found and path in self.pages and path.endswith("/README.md"):
                    pending.append(path)
                found.add(path)
        return found

    def check_file(self, path: str) -> Iterator[Finding]:
        if page := self.pages.get(path):
            yield from page.check_form()
            if path.startswith(GUIDES) and path != UPGRADE_PAGE:
                yield from page.check_guide(self.release)
            for line, target in page.links():
                yield from self.check_target(line, target)
        if path != OWN_TEST:
            for line, text in enumerate(self.texts[path].splitlines(), 1):
                # Links have been checked above, and an address on the web may have `docs/` in it.
                for target in PAGE_IN_TEXT.findall(re.sub(r"\]\([^)]*\)|https?://\S+", "", text)):
                    yield from self.check_target(line, target)

    def run(self) -> list[str]:
        findings = {(path, *finding) for path in self.texts for finding in self.check_file(path)}
        if INDEX in self.pages:
            findings |= {(path, 1, f"{INDEX} does not list this page") for path in self.pages.keys() - self.indexed()
                         if path.startswith("docs/")}
        return [f"{path}:{line}: {message}" for path, line, message in sorted(findings)]


def read(path: str) -> str:
    try:
        with open(path, encoding="utf-8") as file:
            return file.read()
    except UnicodeDecodeError:
        return ""


def main(wanted: list[str]) -> int:
    prefixes = tuple(os.path.normpath(path) for path in wanted) or ("",)
    paths = changes.git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    checker = Checker({path: read(path) for path in paths if os.path.isfile(path)})
    findings = [finding for finding in checker.run() if finding.startswith(prefixes)]
    print(*findings, f"docs: {len(findings)} errors", sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
    sys.exit(main(sys.argv[1:]))
