"""The state of one shell: its directory, variables and functions, and the builtins that change them."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from tree_sitter import Node

from synapse_hub.shell.model.command import Word, joined
from synapse_hub.shell.model.disk import Disk
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS, Limit
from synapse_hub.shell.model.options import arguments

_PARAMETERS = "@"


@dataclass
class ShellScope:
    """``directory``: '' if unknown. ``variables``: the elements of those that are known; a plain one has one.

    ``on_exit``: the script of an EXIT trap. ``dotglob``: wildcards match hidden files.
    """

    directory: str
    variables: dict[str, tuple[Word, ...]] = field(default_factory=dict)
    exported: frozenset[str] = frozenset()
    functions: Mapping[str, Node] = field(default_factory=dict)
    pushed: tuple[str, ...] = ()
    on_exit: Word = ""
    dotglob: bool = False

    def copy(self) -> ShellScope:
        return replace(self, variables=dict(self.variables))

    def check_size(self) -> None:
        """Each subshell copies the scope. Raises: TooComplex."""
        Limit.NAMES.check(max(len(self.variables), len(self.exported)) + len(self.functions))

    def child(self, directory: str, env: Mapping[str, Word], parameters: Sequence[Word]) -> ShellScope:
        """The scope of a new shell process."""
        variables = {"HOME": self.variables.get("HOME", (None,)), **{name: (text,) for name, text in env.items()}}
        return ShellScope(directory, {**variables, _PARAMETERS: tuple(parameters)}, frozenset(env), self.functions)

    def merge(self, other: ShellScope) -> None:
        """Either this scope or ``other`` holds from here on, so forget what they disagree about."""
        if self.directory != other.directory:
            self.directory = ""
        self.variables = {name: known for name, known in self.variables.items() if other.variables.get(name) == known}
        self.exported |= other.exported

    def variable(self, name: str) -> Sequence[Word] | None:
        if name == "PWD":
            return [self.directory or None]
        if not (name.isascii() and name.isdecimal()):
            return self.variables.get(_PARAMETERS if name == "*" else name)
        parameters = self.variables.get(_PARAMETERS)
        number = int(name[:9])
        if parameters is None or not number or None in parameters[:number]:
            return None
        return parameters[number - 1 : number]

    def environment(self) -> dict[str, Word]:
        return {name: next(iter(self.variables.get(name, ())), None) for name in self.exported}

    def change_directory(self, words: list[Word], disk: Disk) -> bool | None:
        """``cd``, ``pushd`` or ``popd``. Returns whether it succeeds, None if that is not known."""
        program = words[0]
        given = arguments(words[1:], "")
        target = given.operands[0] if given.operands else self._text("HOME") if program == "cd" else None
        if program == "popd":
            target = self.pushed[-1] if self.pushed else None
            self.pushed = self.pushed[:-1]
        elif target == "-":
            target = self._text("OLDPWD")
        known = target is not None and (self.directory or target.startswith("/"))
        path = joined(self.directory, target or ".") if known else ""
        if len(path) > MAX_PATH_CHARACTERS:
            return False
        exists = bool(path) and disk.is_directory(path)
        if path and not exists and not disk.uncertain:
            return False
        if program == "pushd":
            self.pushed += (self.directory,)
        self.variables["OLDPWD"] = (self.directory or None,)
        self.directory = os.path.realpath(path) if path and given.has("P") else path
        return exists or None

    def run_builtin(self, words: list[Word]) -> None:
        """Follow the other builtins that change the scope."""
        match words:
            case ["shift", *count]:
                parameters = self.variables.pop(_PARAMETERS, (None,))
                if not count and None not in parameters:
                    self.variables[_PARAMETERS] = parameters[1:]
            case ["set", "--", *parameters_given]:
                self.variables[_PARAMETERS] = tuple(parameters_given)
            case ["read" | "mapfile" | "readarray" | "getopts", *names] | ["printf", "-v", *names]:
                for name in names:
                    self.variables.pop(name or "", None)
            case ["shopt", "-s", *names] if "dotglob" in names:
                self.dotglob = True
            case ["trap", script, *signals] if "EXIT" in signals or "0" in signals:
                self.on_exit = "" if script == "-" else script

    def _text(self, name: str) -> Word:
        return next(iter(self.variables.get(name, ())), None)
