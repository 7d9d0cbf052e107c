"""Predict the output of a few simple programs, without running them.

The rest of a shell command line may depend on that output, as with ``$(pwd)``, ``$(mktemp -d)`` or ``echo … | sh``.
"""

import os
import re
from collections.abc import Callable

from synapse_git.repo import checkout
from synapse_hub.shell.language.expansion import unescaped
from synapse_hub.shell.model.command import Word, joined, program_of
from synapse_hub.shell.model.disk import Disk
from synapse_hub.shell.model.limits import Limit
from synapse_hub.shell.model.options import arguments
from synapse_hub.shell.output import find

# A function that returns a command's output, so that the output is computed only if it is needed.
Output = Callable[[], Word]


def output_of(words: list[Word], directory: str, disk: Disk, stdin: Output) -> Word:
    """Return what the command ``words`` prints, or None if that is unknown."""
    if None in words:
        return None
    program = program_of(words)
    args = [*map(str, words[1:])]
    match program, args:
        case "cat", [] | ["-"]:
            return stdin()
        case "echo", _:
            return _echo(args)
        case "printf", [template, *values]:
            return _printf(template, values)
        case "seq", [_] | [_, _] if all(re.fullmatch("[0-9]{1,2}", word) for word in args):
            first = int(args[0]) if args[1:] else 1
            return "".join(f"{number}\n" for number in range(first, int(args[-1]) + 1))
        case "mktemp", _:
            return _mktemp(args, directory, disk)
        case "find", _:
            return _find(words, directory, disk)
    path = _path(program, args, directory, disk)
    return f"{path}\n" if path else None


def _path(program: str, args: list[str], directory: str, disk: Disk) -> str:
    """Return the path that a program such as ``pwd`` or ``dirname`` prints, or '' if it is unknown."""
    match program, args:
        case "pwd", _:
            return directory
        # If the line creates a checkout, the top directory may differ from the one that is on the disk now.
        case "git", ["rev-parse", "--show-toplevel"] if directory and not disk.new_checkouts:
            return checkout.root_around(directory)
        case "dirname", [path]:
            return os.path.dirname(path.rstrip("/")) or ("/" if path.startswith("/") else ".")
        case "basename", [path, *suffix] if not path.startswith("-"):
            return os.path.basename(path.rstrip("/")).removesuffix("".join(suffix))
        case ("realpath", [path]) | ("readlink", ["-f", path]):
            full = disk.path(directory, path)
            return full and os.path.realpath(disk.followed(full))
    return ""


def _echo(given: list[str]) -> Word:
    flags = given.pop(0) if given and re.fullmatch("-[neE]+", given[0]) else ""
    text = " ".join(given) + ("" if "n" in flags else "\n")
    return unescaped(text) if "e" in flags else text


def _printf(template: str, values: list[str]) -> Word:
    """Return the output of ``printf``, or None if the template has a conversion other than ``%s``."""
    parts = [unescaped(part) for part in template.replace("\\0", "\0").split("%s")]
    # `unescaped` returns None for an unsupported backslash escape.
    if None in parts or "%" in template.replace("%s", "") or template.startswith("-"):
        return None
    slots = len(parts) - 1
    if not slots:
        return parts[0]
    Limit.EXPANDED_CHARACTERS.check(len(template) * len(values) // slots)
    printed = []
    # printf repeats the template until all values are used. A missing value prints as nothing.
    for start in range(0, len(values) or 1, slots):
        for index, part in enumerate(parts):
            printed.append(part or "")
            if index < slots and start + index < len(values):
                printed.append(values[start + index])
    return "".join(printed)


def _mktemp(words: list[str], directory: str, disk: Disk) -> Word:
    given = arguments(words, "p suffix")
    template = given.operands[0] if given.operands else ""
    parent = given.value("p", "tmpdir") or ("." if template and not given.has("t", "tmpdir") else "/tmp")  # noqa: S108
    path = disk.path(directory, os.path.join(parent, template or "tmp.XXXXXXXXXX"))
    return f"{disk.add_temporary(path, directory=given.has('d', 'directory'))}\n" if path else None


def found_after_move(words: list[Word], directory: str, disk: Disk) -> Word:
    """Return the known part of the output of a ``find``, if it includes a file that the command line has moved.

    Otherwise return None.
    """
    if program_of(words) != "find" or not disk.moved:
        return None
    paths, end = _printed_paths(words, directory, disk)
    known = [path for path in paths if path]
    if not any(disk.is_moved(joined(directory, path)) for path in known):
        return None
    return "".join(path + end for path in known)


def _find(words: list[Word], directory: str, disk: Disk) -> Word:
    paths, end = _printed_paths(words, directory, disk)
    return None if None in paths else "".join(f"{path}{end}" for path in paths)


def _printed_paths(words: list[Word], directory: str, disk: Disk) -> tuple[list[Word], str]:
    """Return the paths that a ``find`` prints (see `find.found_by`), and the character that ends each path."""
    search = find.search(words)
    if search.actions not in ([], [["-print"]], [["-print0"]]):
        return [None], ""
    end = "\0" if search.actions == [["-print0"]] else "\n"
    return find.found_by(search, directory, disk), end
