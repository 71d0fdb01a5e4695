"""The pages of commands, and of the flags of `multibeam ginkgo`."""

import re
from collections.abc import Iterator
from itertools import groupby

from markup import block, code_list, command_link, prose, table
from tree import Command, Flag

COMMON_FLAGS = ("--color", "--log", "--help", "--version")

# The variants of `FlagPurpose` and `ValueType` in the table of Ginkgo's flags.
GINKGO_PURPOSES = {
    "Cli": "Flags that Multibeam implements",
    "Suite": "Flags passed to the suite",
    "Build": "Flags passed to `go test -c`",
    "Delegated": "Flags that delegate the run to the `ginkgo` of your go.mod",
    "Ignored": "Deprecated flags that are ignored",
}
GINKGO_VALUES = {"Switch": "", "Number": "number", "Time": "duration", "Text": "text", "List": "text; can be repeated"}


def meaning(flag: Flag) -> str:
    """The description of a flag as one paragraph, with its values, default, and variable."""
    parts = flag.help.split("\n\n")
    if any(text for _, text in flag.values):
        parts += ["Possible values:", *(f"`{name}`: {text}".removesuffix(": ") for name, text in flag.values)]
    elif flag.values:
        parts.append(f"Possible values: {code_list(name for name, _ in flag.values)}")
    lists = {
        "Variable": [flag.variable] if flag.variable else [],
        "Default": flag.defaults,
        "Also": [f"--{alias}" for alias in flag.aliases],
    }
    parts += [f"{title}: {code_list(names)}" for title, names in lists.items() if names]
    sentences = filter(None, map(prose, parts))
    return " ".join(sentence if sentence[-1] in ".:" else f"{sentence}." for sentence in sentences)


def flag_tables(flags: list[Flag]) -> Iterator[str]:
    for group, members in groupby(flags, lambda flag: flag.group):
        yield table([group, "meaning"], ([f"`{flag.spelling}`", meaning(flag)] for flag in members))


def commands_page(overview: str, commands: list[Command], front_ends: dict[str, str]) -> Iterator[str]:
    """`front_ends` has the help of the commands whose flags clap does not read."""
    yield "# Commands and flags"
    yield ", ".join(command_link(command.name) for command in commands if " " not in command.name)
    yield block(overview)
    yield "## Common flags"
    yield "All commands take these flags, except `ginkgo`, `sonobuoy`, and `hydrophone`."
    common = [flag for flag in commands[0].flags if flag.name in COMMON_FLAGS]
    yield from flag_tables(common)
    spellings = {flag.spelling for flag in common}
    for command in commands:
        yield f"{'###' if ' ' in command.name else '##'} `{command.name}`"
        summary, _, details = command.about.partition("\n\n")
        yield prose(summary).removesuffix(".") + "."
        if command.aliases:
            yield f"Also: {code_list(command.aliases)}."
        if command.name == "ginkgo":
            yield "[Its flags](ginkgo-flags.md) have a page of their own."
        if command.name in front_ends:
            # The first paragraph may have the version, which would make the page stale at each release.
            yield block(front_ends[command.name].partition("\n\n")[2])
            continue
        yield from map(prose, details.split("\n\n"))
        yield block(command.usage)
        yield ", ".join(map(command_link, command.subcommands))
        yield from flag_tables([flag for flag in command.flags if flag.spelling not in spellings])
        yield block(command.after)


def ginkgo_page(source: str) -> Iterator[str]:
    """`source` is the Rust file with the table of flags. The help of `multibeam ginkgo` does not list them."""
    body = source.partition("const FLAGS")[2].partition("\n];")[0]
    entries = re.findall(r'\(\s*(\w+),\s*(\w+),\s*"([^"]+)"', body)
    if not entries or 2 * len(entries) != body.count('"'):
        raise SystemExit(f"multibeam: expected Ginkgo's flags as (purpose, type, names) (hint: adapt {__file__})")
    rows: dict[str, list[list[str]]] = {purpose: [] for purpose in GINKGO_PURPOSES}
    for purpose, value, flags in entries:
        for flag in flags.split():
            name, *others = (("-" if len(word) <= 2 else "--") + word for word in flag.split("|"))
            rows[purpose].append([f"`{name}`", GINKGO_VALUES[value], code_list(others)])
    yield "# Flags of `multibeam ginkgo`"
    yield (
        "Each flag means what it means to Ginkgo, and can have one dash or two. In a Go project,\n"
        "`multibeam ginkgo help run` explains them. [In place of `ginkgo`](../ginkgo.md) says what differs."
    )
    for purpose, title in GINKGO_PURPOSES.items():
        yield f"## {title}"
        yield table(["flag", "value", "other spellings"], sorted(rows[purpose], key=lambda row: row[0].strip("`-")))
