"""Reads the program's commands and flags from what `--help` prints."""

import re
import subprocess
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

# The first line of a flag or argument, such as `  -f, --file <FILE>`. Its description has DESCRIPTION_INDENT.
FLAG_LINE = re.compile(r" {2,6}[-<\[]")
DESCRIPTION_INDENT = " " * 10


@dataclass
class Flag:
    """A flag or a positional argument, with the lines that describe it."""

    group: str
    spelling: str
    lines: list[str] = field(default_factory=list)

    @property
    def name(self) -> str:
        long = re.search(r"--[\w-]+", self.spelling)
        return long[0] if long else self.spelling

    @property
    def variable(self) -> str | None:
        found = re.search(r"\[env: (\w+)", " ".join(self.lines))
        return found[1] if found else None


@dataclass
class Command:
    """A command such as `images mirror`. `before` and `after` are the lines of its help around the flags."""

    name: str
    before: list[str] = field(default_factory=list)
    flags: list[Flag] = field(default_factory=list)
    after: list[str] = field(default_factory=list)


def output_of(program: Path, *arguments: str) -> str:
    """Runs the program without the caller's variables and terminal, because both change the help."""
    # The help also names the program as it was called, and the tests build it under another name.
    line = ["multibeam", *arguments]
    done = subprocess.run(line, executable=program, env={}, input="", capture_output=True, encoding="utf-8")
    if done.returncode != 0:
        raise SystemExit(f"multibeam: `{program} {' '.join(arguments)}` failed: {done.stderr}")
    return done.stdout


def parse(name: str, text: str) -> Command:
    """Takes a help text apart. No line is dropped: what is not a flag stays text."""
    command = Command(name)
    lines = text.splitlines()
    group = None
    for line, following in zip(lines, [*lines[1:], ""], strict=True):
        if re.fullmatch(r"\w.*:", line) and FLAG_LINE.match(following):
            group = line.removesuffix(":")
        elif group and FLAG_LINE.match(line):
            spelling, _, description = line.strip().partition("  ")
            command.flags.append(Flag(group, spelling, [description.strip()]))
        elif group and (not line or line.startswith(DESCRIPTION_INDENT)):
            command.flags[-1].lines.append(line.strip())
        else:
            group = None
            (command.after if command.flags else command.before).append(line.rstrip())
    return command


def commands_of(program: Path) -> list[Command]:
    """All commands and subcommands, by name."""
    with tempfile.TemporaryDirectory() as directory:
        output_of(program, "man", directory)
        pages = sorted(page.stem.removeprefix("multibeam-") for page in Path(directory).glob("multibeam-*.1"))
    commands = []
    for page in pages:
        # A dash in the name of a man page is a space only if a command stands before it.
        parent, _, child = page.partition("-")
        words = [parent, child] if child and parent in pages else [page]
        # `run --help` has shortened texts.
        arguments = ["help", "run"] if page == "run" else [*words, "--help"]
        commands.append(parse(" ".join(words), output_of(program, *arguments)))
    return commands
