"""The page of environment variables. Those of flags come from clap, and variables.toml describes the others."""

import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

from markup import command_link, table
from tree import Command

DESCRIPTIONS = Path(__file__).with_name("variables.toml")


def check_names(known: set[str], crates: Path) -> None:
    """Fails if the sources have a variable that is not known, or the other way round."""
    sources = crates.glob("*/src/**/*.rs")
    files = (path for path in sources if "tests" not in (path.stem, *path.relative_to(crates).parts))
    source = "".join(path.read_text("utf-8").partition("#[cfg(test)]\nmod tests {")[0] for path in files)
    used = {*re.findall(r'"(MULTIBEAM_\w+)"', source), *re.findall(r'env::var(?:_os)?\("(\w+)"', source)}
    mistakes = [f"add {name}" for name in sorted(used - known)]
    # Libraries read some of the others, so only Multibeam's own must be in the sources.
    mistakes += [f"remove {name}" for name in sorted(known - used) if name.startswith("MULTIBEAM_")]
    if mistakes:
        raise SystemExit(f"multibeam: expected the program's variables in {DESCRIPTIONS} (hint: {', '.join(mistakes)})")


def variables_page(commands: list[Command], crates: Path) -> Iterator[str]:
    users: dict[tuple[str, str], set[str]] = {}
    for command in commands:
        for flag in command.flags:
            if flag.variable:
                users.setdefault((flag.variable, flag.name), set()).add(command.name.split()[0])
    sections = tomllib.loads(DESCRIPTIONS.read_text("utf-8"))
    check_names({variable for variable, _ in users}.union(*sections.values()), crates)
    del sections["unlisted"]

    yield "# Environment variables"
    yield "## Variables for flags"
    yield "A flag on the command line overrides its variable."
    rows = (
        [f"`{variable}`", f"`{flag}`", "all" if flag == "--log" else ", ".join(map(command_link, sorted(names)))]
        for (variable, flag), names in sorted(users.items())
    )
    yield table(["variable", "flag", "commands"], rows)
    for title, meanings in sections.items():
        yield f"## {title}"
        yield table(["variable", "meaning"], ([f"`{name}`", meaning] for name, meaning in meanings.items()))
