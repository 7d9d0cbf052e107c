"""Track the state of one simulated shell: its working directory, variables and functions.

The builtins that change this state, such as ``cd`` and ``shift``, are simulated here too. A value is None if it cannot
be known before the command line runs.
"""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from tree_sitter import Node

from synapse_hub.shell.model.command import Word, joined
from synapse_hub.shell.model.disk import Disk
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS, Limit
from synapse_hub.shell.model.options import arguments

# The positional parameters (`$1`, `$2`, …) are stored as an array variable of this name.
_PARAMETERS = "@"


@dataclass
class ShellScope:
    """The state of a shell at one point in a command line.

    Attributes:
        directory: the working directory, or '' if it is unknown.
        variables: the elements of each known variable. A variable that is not an array has one element.
        pushed: the directory stack of ``pushd``.
        on_exit: the script of the EXIT trap, or '' if there is none.
        dotglob: true if wildcards match hidden files.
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
        """Limit the number of variables and functions, because each subshell copies the scope. Raises: TooComplex."""
        Limit.NAMES.check(max(len(self.variables), len(self.exported)) + len(self.functions))

    def child(self, directory: str, env: Mapping[str, Word], parameters: Sequence[Word]) -> ShellScope:
        """Return the scope of a new shell process that this shell starts."""
        variables = {"HOME": self.variables.get("HOME", (None,)), **{name: (text,) for name, text in env.items()}}
        return ShellScope(directory, {**variables, _PARAMETERS: tuple(parameters)}, frozenset(env), self.functions)

    def merge(self, other: ShellScope) -> None:
        """Forget the values on which this scope and ``other`` disagree.

        Call this after a branch, when either of the two scopes could be the real one.
        """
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
        # An unknown parameter may expand to any number of words, so the positions of the later ones are unknown too.
        if parameters is None or not number or None in parameters[:number]:
            return None
        return parameters[number - 1 : number]

    def environment(self) -> dict[str, Word]:
        return {name: self._text(name) for name in self.exported}

    def change_directory(self, words: list[Word], disk: Disk) -> bool | None:
        """Simulate ``cd``, ``pushd`` or ``popd``. Return whether it succeeds, or None if that is unknown."""
        program = words[0]
        given = arguments(words[1:], "")
        default_target = self._text("HOME") if program == "cd" else None
        target = given.operands[0] if given.operands else default_target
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
        # A missing directory is a certain failure only if no earlier command may have created it.
        if path and not exists and not disk.uncertain:
            return False
        if program == "pushd":
            self.pushed += (self.directory,)
        self.variables["OLDPWD"] = (self.directory or None,)
        self.directory = os.path.realpath(path) if path and given.has("P") else path
        return exists or None

    def run_builtin(self, words: list[Word]) -> None:
        """Simulate builtins such as ``shift``, ``set`` and ``trap``, which change the scope. Ignore other commands."""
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
