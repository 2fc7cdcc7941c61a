"""Turns help texts into Markdown that passes scripts/check_docs.py, however long they are."""

import re
import textwrap
from collections.abc import Iterable

# The limits of all pages, which scripts/check_docs.py enforces.
LINE_LIMIT = 120
CELL_LIMIT = 160  # Characters that a reader sees. Anything longer is a paragraph.
# These are set as code: what the text quotes itself, flags, paths of pages, URLs, patterns and TOML tables in
# brackets, and names with an underscore or a dot.
CODE = re.compile(r"(`[^`]+`|(?<![\w-])--[a-z](?:[a-z-]*[a-z])?|(?<![\w/.])docs/[\w/.#-]*\w|"
                  r"\b[a-z]+://\S*[\w\]]|(?<!\S)\[\S*[\]}]\*?|"
                  r"(?<![\w/.:-])[A-Za-z]{2,}(?:[._][A-Za-z][A-Za-z0-9]+)+(?![\w/-]))")
# At the start of a line, these would begin a list, a heading, a quotation or a table.
SPACE_BEFORE_BLOCK_MARKER = re.compile(r" (?=[-+#>=|]|\d+[.)](?: |$))")


def sentence(text: str) -> str:
    """Returns plain text as Markdown that ends with a period."""
    pieces = CODE.split(text)
    for index, piece in enumerate(pieces):
        pieces[index] = f"`{piece.strip('`')}`" if index % 2 else re.sub(r"([\\*<\[`~$])", r"\\\1", piece)
    return "".join(pieces) + ("" if text.endswith((".", "?")) else ".")


def paragraph(markdown: str, first_indent: str = "", indent: str = "") -> str:
    glued = SPACE_BEFORE_BLOCK_MARKER.sub("\0", markdown)
    return textwrap.fill(glued, LINE_LIMIT, initial_indent=first_indent, subsequent_indent=indent,
                         break_long_words=False, break_on_hyphens=False).replace("\0", " ")


def bullets(items: Iterable[str]) -> str:
    return "\n".join(paragraph(item, "- ", "  ") for item in items)


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    """A last cell that is too long keeps its first sentence, if that fits. The rest follows the table as a list."""
    lines, notes = [header, ["---"] * len(header)], []
    for *cells, text in rows:
        if len(text) > CELL_LIMIT:
            more = "See the note below."
            first, _, rest = text.partition(". ")
            fits = bool(rest) and len(f"{first}. {more}") <= CELL_LIMIT
            notes.append(f"{cells[0]}: {rest if fits else text}")
            text = f"{first}. {more}" if fits else more
        lines.append([*cells, text])
    grid = "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in line) + " |" for line in lines)
    return f"{grid}\n\n{bullets(notes)}" if notes else grid


def link(text: str, heading: str) -> str:
    """Returns a link to a heading of the same page."""
    return f"[{text}](#{heading.lower().replace(' ', '-')})"
