"""The program's commands and flags, as tree.rs prints them."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any


@dataclass
class Flag:
    """A flag or a positional argument. Each of its `values` is a name and its meaning."""

    name: str
    spelling: str
    group: str
    order: int
    help: str
    values: list[list[str]]
    defaults: list[str]
    variable: str | None
    aliases: list[str]


@dataclass
class Command:
    """A command such as `images mirror`. `after` is the text that follows its flags."""

    name: str
    about: str
    aliases: list[str]
    usage: str
    flags: list[Flag]
    after: str
    subcommands: list[str]


def use_listed_names(root: dict[str, Any], overview: str) -> None:
    """Swaps a command's name and alias where the program's overview lists it as `ALIAS  ... (also: NAME)`."""
    listed = {name: alias for alias, name in re.findall(r"^  (\w+) .*\(also: (\w+)\)$", overview, re.MULTILINE)}
    if not listed:
        raise SystemExit(f"multibeam: expected a command with `(also: NAME)` in the help (hint: adapt {__file__})")
    for node in root["commands"]:
        if (name := node["name"]) in listed:
            node["name"], node["aliases"] = listed[name], [name]
            for command in [node, *node["commands"]]:
                command["usage"] = command["usage"].replace(f"multibeam {name}", f"multibeam {listed[name]}")


def commands_of(parent: dict[str, Any], prefix: str = "") -> Iterator[Command]:
    """All commands below one, by name."""
    for node in sorted(parent["commands"], key=lambda node: node["name"]):
        name = prefix + node["name"]
        flags = [Flag(**flag) for flag in node["flags"]]
        groups = ["Arguments", "Options", *(flag.group for flag in flags)]
        flags.sort(key=lambda flag: (groups.index(flag.group), flag.order))
        subcommands = [f"{name} {child['name']}" for child in node["commands"]]
        yield Command(name, node["about"], node["aliases"], node["usage"], flags, node["after"], subcommands)
        yield from commands_of(node, f"{name} ")
