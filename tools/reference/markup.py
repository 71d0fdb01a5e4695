"""Writes Markdown that looks the same in the book and on GitHub."""

import re
from collections.abc import Iterable, Sequence


def prose(text: str) -> str:
    """Joins the lines of plain text, and escapes all that is not between backticks."""
    pieces = " ".join(text.split()).split("`")
    pieces[::2] = [re.sub(r"[\\*<\[\]~$]", r"\\\g<0>", piece) for piece in pieces[::2]]
    return "`".join(pieces)


def code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def block(text: str) -> str:
    return f"```text\n{text.strip()}\n```" if text.strip() else ""


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in [header, *rows]]
    return "\n".join([lines[0], "|" + "---|" * len(header), *lines[1:]])


def command_link(name: str) -> str:
    return f"[`{name}`](commands.md#{name.replace(' ', '-')})"
