#!/usr/bin/env python3
"""Writes docs/reference from the program's tree of commands and its schemas, and from its sources."""

import argparse
import difflib
import json
import subprocess
import sys
from pathlib import Path

from commands import commands_page, ginkgo_page
from keys import keys_page
from tree import commands_of, use_listed_names
from variables import variables_page

ROOT = Path(__file__).resolve().parents[2]
NOTICE = "<!-- `make reference` writes this page. Change the source or tools/reference instead. -->"


def output_of(program: Path, *arguments: str) -> str:
    """Runs a program without the caller's variables and terminal, because both change the help."""
    # The help also names the program as it was called, and the tests build it under another name.
    line = ["multibeam", *arguments]
    return subprocess.check_output(line, executable=program, env={}, input="", encoding="utf-8")


def pages_of(program: Path, tree: Path) -> dict[str, str]:
    """The text of each page, by the name of its file."""
    overview = output_of(program, "--help")
    root = json.loads(output_of(tree))
    use_listed_names(root, overview)
    commands = list(commands_of(root))
    front_ends = {name: output_of(program, name, "--help") for name in ("ginkgo", "hydrophone", "sonobuoy")}
    pages = {
        "commands.md": commands_page(overview, commands, front_ends),
        "ginkgo-flags.md": ginkgo_page((ROOT / "crates/ginkgo-cli/src/flags.rs").read_text("utf-8")),
        "variables.md": variables_page(commands, ROOT / "crates"),
        "run-file-keys.md": keys_page(
            "Keys of the run file",
            "[The run file](../run-file.md) has an example, and explains how the keys work together.",
            json.loads(output_of(program, "check", "--schema")),
        ),
        "product-file-keys.md": keys_page(
            "Keys of the product file",
            "The product file describes what you [certify](../certification.md).",
            json.loads(output_of(program, "check", "--schema=product")),
        ),
    }
    return {name: "\n\n".join([NOTICE, *filter(None, paragraphs)]) + "\n" for name, paragraphs in pages.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the multibeam program, built from these sources")
    parser.add_argument("tree", type=Path, help="the program of tree.rs")
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a page is stale")
    arguments = parser.parse_args()
    if not arguments.program.is_file():
        parser.error(f"expected a program at {arguments.program}")

    differences: list[str] = []
    for name, text in pages_of(arguments.program.resolve(), arguments.tree.resolve()).items():
        path = ROOT / "docs/reference" / name
        if arguments.check:
            stored = path.read_text("utf-8") if path.exists() else ""
            differences += difflib.unified_diff(stored.splitlines(True), text.splitlines(True), name, "program", n=0)
        else:
            path.write_text(text, "utf-8")
    if differences:
        sys.exit("".join(differences) + "multibeam: docs/reference is stale (hint: run `make reference`)")


if __name__ == "__main__":
    main()
