"""Writes the notices of what the program contains. deny.toml says which licenses are allowed.

    notices.py          only checks; exits with status 1 if a notice may be missing
    notices.py OUT      also writes the notices to the file OUT

The same source gives the same bytes. `python3 -m doctest notices.py` tests the rules.

cargo-about does similar work. But CI gets no build of it from conda-forge, and each build of an image would
have to compile it. This script also adds the notices of C code in crates, and of the C library.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
TARGETS = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"]

# Crates whose manifest names a file instead of a license, and what that file says.
UNDECLARED = {"libyaml-safer": "MIT"}
# For crates that are published without the text of their license.
STANDARD_TEXTS = {"Apache-2.0": ROOT / "LICENSE", "MIT": HERE / "MIT.txt"}
# The manifest of a crate need not mention the C code in it. So each crate that compiles some is listed here,
# with the sources whose first comment is a notice that its license files lack.
C_CODE = {
    "aws-lc-sys": ["aws-lc/third_party/jitterentropy/jitterentropy-library/jitterentropy.h"],
    "libsqlite3-sys": ["sqlite3/sqlite3.h"],
    "psm": [],
    "stacker": [],
    "walkdir": [],
    "zstd-sys": [],
}
# zstd offers the GPL as an alternative to its BSD license.
NOT_CHOSEN = {("zstd-sys", "zstd/COPYING")}

LICENSE_FILE = re.compile(r"(^|/)(\.licenses/[^/]+|(licen[cs]e|unlicense|copying|copyright|notice)[^/]*)$", re.I)
NOT_SHIPPED = re.compile(r"^(\.github|benches|examples|tests)/|\.rs$")

RUNTIME = """\
The program contains Rust's standard library, Copyright The Rust Project Developers, under the Apache
License, Version 2.0 (https://github.com/rust-lang/rust).

The static program also contains the GNU C Library of the system that built it, Copyright Free Software
Foundation, Inc. and others, under the license below. Its source is at https://sourceware.org/glibc/.
To link the program with another version of it, run deploy/program in Multibeam's source.
"""


@dataclass(frozen=True)
class Crate:
    """A dependency. `license` is an SPDX expression, and `texts` are pairs of a file name and a notice."""

    name: str
    version: str
    license: str
    authors: tuple[str, ...] = ()
    texts: tuple[tuple[str, str], ...] = ()
    compiles_c: bool = False


def satisfied(expression: str, licenses: set[str]) -> bool:
    """Whether these licenses are enough for an SPDX expression. They are not for one that cannot be read.

    >>> [satisfied(it, {"MIT"}) for it in ["MIT", "GPL-3.0 OR MIT", "Zlib/MIT", "MIT OR A AND B"]]
    [True, True, True, True]
    >>> [satisfied(it, {"MIT"}) for it in ["GPL-3.0", "MIT AND A", "(MIT OR A) AND B", "MIT WITH A"]]
    [False, False, False, False]
    >>> [satisfied(it, {"MIT"}) for it in ["", "MIT OR", "(MIT", "MIT)", "MIT MIT"]]
    [False, False, False, False, False]
    """
    words = re.findall(r"[()]|[^\s()]+(?: WITH [^\s()]+)?", expression.replace("/", " OR "))
    signs = {"(": "(", ")": ")", "AND": "&", "OR": "|"}
    text = "".join(signs.get(word, "1" if word in licenses else "0") for word in words)
    # Each step reduces the operation that binds most closely.
    while found := re.search(r"\([01]\)|[01]&[01]|(?<![&])[01]\|[01](?![&])", text):
        value = "0" not in found[0] if "&" in found[0] else "1" in found[0]
        text = f"{text[: found.start()]}{value:d}{text[found.end() :]}"
    return text == "1"


def problem(crate: Crate) -> str | None:
    """Why the notice of a crate cannot be written.

    >>> problem(Crate("a", "1", "MIT"))
    >>> problem(Crate("a", "1", ""))
    'expected a license in its manifest, found none (hint: add it to UNDECLARED)'
    >>> problem(Crate("a", "1", "ISC"))
    'expected a file with its license, found none (hint: add the text to STANDARD_TEXTS)'
    >>> problem(Crate("a", "1", "MIT", compiles_c=True))
    'it compiles C code (hint: read the license of that code, and add the crate to C_CODE)'
    """
    if not crate.license:
        return "expected a license in its manifest, found none (hint: add it to UNDECLARED)"
    if not crate.texts and standard_license(crate) is None:
        return "expected a file with its license, found none (hint: add the text to STANDARD_TEXTS)"
    if crate.compiles_c and crate.name not in C_CODE:
        return "it compiles C code (hint: read the license of that code, and add the crate to C_CODE)"
    return None


def standard_license(crate: Crate) -> str | None:
    return next((name for name in STANDARD_TEXTS if satisfied(crate.license, {name})), None)


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8").strip("\n")


def texts(name: str, directory: Path) -> tuple[tuple[str, str], ...]:
    """The license files of a crate, including those of the code that it bundles."""
    files = sorted(path.relative_to(directory).as_posix() for path in directory.rglob("*") if path.is_file())
    files = [file for file in files if LICENSE_FILE.search(file) and not NOT_SHIPPED.search(file)]
    found = [(file, read(directory / file)) for file in files if (name, file) not in NOT_CHOSEN]
    comments = [(file, read(directory / file).partition("*/")[0] + "*/") for file in C_CODE.get(name, [])]
    return (*found, *comments)


def cargo(*args: str) -> str:
    return subprocess.check_output(["cargo", *args, "--locked", "--color=never"], cwd=ROOT, encoding="utf-8")


def shipped() -> list[Crate]:
    """The crates of others that are linked into the program: no macros, build scripts, or tests."""
    # `cargo metadata` alone would add what the features of tests bring in.
    targets = [f"--target={target}" for target in TARGETS]
    tree = cargo("tree", "--package=multibeam", "--edges=normal,no-proc-macro", "--prefix=none", *targets)
    linked = set(re.findall(r"^(\S+) v(\S+)", tree, re.MULTILINE))
    platforms = [f"--filter-platform={target}" for target in TARGETS]
    metadata = json.loads(cargo("metadata", "--format-version=1", *platforms))
    crates = []
    for package in metadata["packages"]:
        name, version = package["name"], package["version"]
        if (name, version) not in linked:
            continue
        linked.remove((name, version))
        if package["id"] in metadata["workspace_members"]:
            continue
        tools = {it["name"] for it in package["dependencies"] if it["kind"] == "build"}
        crates.append(
            Crate(
                name,
                version,
                license=package["license"] or UNDECLARED.get(name, ""),
                authors=tuple(package["authors"]),
                texts=texts(name, Path(package["manifest_path"]).parent),
                compiles_c=not tools.isdisjoint({"cc", "cmake"}),
            )
        )
    if linked or not crates:
        sys.exit(f"multibeam: `cargo tree` and `cargo metadata` disagree about the crates: {sorted(linked)}")
    return sorted(crates, key=lambda crate: (crate.name, crate.version))


def notices(crates: list[Crate]) -> str:
    """Each text once, after the list of the crates that have it."""
    # By the words of a text, because copies differ in their white space.
    sections: dict[tuple[str, ...], tuple[list[str], str]] = {}
    for crate in crates:
        found = crate.texts
        if not found and (standard := standard_license(crate)):
            authors = ", ".join(crate.authors) or "its authors"
            found = ((f"{standard}, by {authors}", read(STANDARD_TEXTS[standard])),)
        for source, text in found:
            users, _ = sections.setdefault(tuple(text.split()), ([], text))
            users.append(f"{crate.name} {crate.version}: {source}")
    parts = [
        ("Notices for the work of others in Multibeam", read(ROOT / "NOTICE")),
        ("Runtime libraries", f"{RUNTIME}\n{read(HERE / 'LGPL-2.1.txt')}"),
        ("Rust crates, from https://crates.io", "\n".join(f"{it.name} {it.version}: {it.license}" for it in crates)),
        *(("\n".join(users), text) for users, text in sections.values()),
    ]
    rule = "=" * 100
    return "\n".join(f"{rule}\n{title}\n{rule}\n\n{text}\n" for title, text in parts)


def main(args: list[str]) -> int:
    if len(args) > 1 or any(arg.startswith("-") for arg in args):
        print("usage: notices.py [OUT]", file=sys.stderr)
        return 3
    crates = shipped()
    problems = [f"{it.name} {it.version}: {why}" for it in crates if (why := problem(it))]
    for line in problems:
        print(f"multibeam: {line}", file=sys.stderr)
    if problems:
        return 1
    if args:
        Path(args[0]).write_text(notices(crates), encoding="utf-8")
    else:
        print(f"all {len(crates)} crates in the program have their notices")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
