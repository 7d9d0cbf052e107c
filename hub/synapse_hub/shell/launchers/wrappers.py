"""Programs that start another one: wrappers such as ``env`` and ``uv run``, shells, and ``xargs``."""

from __future__ import annotations

import re
import shlex
from collections import deque
from enum import Enum, auto
from itertools import takewhile
from typing import NamedTuple

from synapse_hub.shell.launchers.new_worktrees import IntoWorktree
from synapse_hub.shell.model.command import Word, program_of
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS, Limit
from synapse_hub.shell.model.options import Arguments, all_values, arguments

SHELLS = ("sh", "bash", "dash", "zsh", "ksh", "ash")
ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=")
# After ``NAME=``, a value that only the shell knows. No real word has a NUL.
UNKNOWN_VALUE = "\0"
# In a script that `xargs` or `find` starts, this variable stands for an item that is not known.
UNKNOWN_ITEM = "_item_"


class _Wrapper(NamedTuple):
    """``valued``: its options that take a value; ``own``: operands before the program; ``chdir``: options that move."""

    valued: str = ""
    own: int = 0
    chdir: tuple[str, ...] = ()


_UV = (
    "p w python with with-editable with-requirements project directory package extra group only-group no-group "
    "env-file index index-url default-index extra-index-url from config-file cache-dir color"
)
_CONDA = _Wrapper("n p name prefix cwd", chdir=("cwd",))
_WRAPPERS = {
    **dict.fromkeys(("builtin", "busybox", "chronic", "command", "nocorrect", "noglob", "nohup"), _Wrapper()),
    **dict.fromkeys(("setsid", "unbuffer", "rtk", "rtk proxy", "rtk err", "rtk summary", "rtk test"), _Wrapper()),
    **dict.fromkeys(("poetry run", "pipenv run", "pdm run", "hatch run", "rye run", "bundle exec"), _Wrapper()),
    **dict.fromkeys(("pnpm exec", "pnpm dlx", "yarn exec", "yarn dlx", "pipx run", "asdf exec"), _Wrapper()),
    **dict.fromkeys(("npx", "bunx", "npm exec"), _Wrapper("p package")),
    **dict.fromkeys(("conda run", "mamba run", "micromamba run"), _CONDA),
    **dict.fromkeys(("timeout", "gtimeout"), _Wrapper("k s kill-after signal", own=1)),
    **dict.fromkeys(("uv run", "uvx"), _Wrapper(_UV, chdir=("directory",))),
    "caffeinate": _Wrapper("t w"),
    "chrt": _Wrapper(own=1),
    "cross-env": _Wrapper(),
    "direnv exec": _Wrapper(own=1),
    "doas": _Wrapper("u C"),
    "env": _Wrapper("u C S P unset chdir split-string", chdir=("C", "chdir")),
    "exec": _Wrapper("a"),
    "flock": _Wrapper("w E timeout wait conflict-exit-code", own=1),
    "ionice": _Wrapper("c n class classdata"),
    "nice": _Wrapper("n adjustment"),
    "pixi run": _Wrapper("e environment manifest-path"),
    "shx": _Wrapper(),
    "stdbuf": _Wrapper("i o e input output error"),
    "sudo": _Wrapper("u g p C D h R T U user group prompt chdir host", chdir=("D", "chdir")),
    "taskset": _Wrapper(own=1),
    "time": _Wrapper("f o format output"),
    "watch": _Wrapper("n interval"),
    "xvfb-run": _Wrapper("e f n p s w server-args"),
}
# These run what follows ``--``.
_AFTER_DASHES = ("mise exec", "mise x", "dotenv", "dotenvx run", "op run", "doppler run")
_OUR_STARTERS = frozenset(("alone", "new", "run", "with", "session"))
_OUR_VALUED = "C agent of from at slots wait t task ttl note"


class DirectoryChange(Enum):
    """A change of directory that no word names."""

    INTO_PRIVATE_COPY = auto()


class Unwrapped(NamedTuple):
    """``words``: from the real program on; ``moves``: the directories that wrappers change to, in order."""

    words: list[Word]
    moves: list[Word | DirectoryChange | IntoWorktree]
    env: dict[str, Word]


class Script(NamedTuple):
    """What a shell runs. ``text``: None if unknown; ``from_input``: it reads its standard input instead."""

    text: Word
    parameters: list[Word]
    from_input: bool = False


def unwrapped(words: list[Word]) -> Unwrapped:
    moves: list[Word | DirectoryChange | IntoWorktree] = []
    env: dict[str, Word] = {}
    depth = 0
    while (ours := _started_by_us(words)) or (name := _wrapper_name(words)):
        depth += 1
        Limit.WRAPPERS.check(depth)
        if ours:
            words = ours.words
            moves += ours.moves
            env |= ours.env
            continue
        rest = words[len(name.split()) :]
        if name in _AFTER_DASHES:
            words = rest[rest.index("--") + 1 :]
            continue
        wrapper = _WRAPPERS[name]
        given = arguments(rest, wrapper.valued, leading=True)
        if name == "command" and given.has("v", "V"):
            return Unwrapped(["type"], moves, env)
        moves += [given.values[option] for option in wrapper.chdir if option in given.values]
        words = _started(name, given, given.operands[wrapper.own :])
        if name == "env":
            unset = [given.value("u"), *all_values(rest[: len(rest) - len(given.operands)], "unset")]
            env |= dict.fromkeys(filter(None, unset), "")
        assignments = [*takewhile(ASSIGNMENT.match, (word or "" for word in words))]
        words = words[len(assignments) :]
        for variable, _, env_value in (assignment.partition("=") for assignment in assignments):
            env[variable] = None if env_value == UNKNOWN_VALUE else env_value
    return Unwrapped([None if word and UNKNOWN_VALUE in word else word for word in words], moves, env)


def _started_by_us(words: list[Word]) -> Unwrapped | None:
    """The command of ``alone``, ``new``, ``run``, ``with`` or ``session run``, however we are called; else None."""
    if _OUR_STARTERS.isdisjoint(words):
        return None
    program, rest = program_of(words), words[1:]
    moves: list[Word | DirectoryChange | IntoWorktree] = []
    if program == "git":
        of_git = arguments(rest, "C c", leading=True)
        if of_git.operands[:1] != ["synapse"]:
            return None
        moves, rest = [of_git.values.get("C", ".")], of_git.operands[1:]
    elif program.startswith("python") and rest[:2] == ["-m", "synapse_git"]:
        rest = rest[2:]
    elif program not in ("synapse-git", "git-synapse"):
        return None
    given = _our_arguments(rest)
    directory = given.values.get("C", ".")
    match given.operands:
        case ["alone", *command] if command:
            return Unwrapped(command, [*moves, directory, DirectoryChange.INTO_PRIVATE_COPY], {})
        case ["new", branch, *command] if command:
            worktree = IntoWorktree(
                branch, given.value("at"), "reuse" in given.options, given.values.get("from", "HEAD")
            )
            return Unwrapped(command, [*moves, directory, worktree], {})
        case ["run", *_] if "--" in rest[:-1]:
            env = {"SYNAPSE_AGENT": given.values["agent"]} if "agent" in given.values else {}
            return Unwrapped(rest[rest.index("--") + 1 :], [*moves, directory], env)
        case ["with", _, *command] if command:
            return Unwrapped(command, [*moves, "."], {})  # its -C only selects the repository of the lock
        case ["session", "run", *command] if command:
            env = {"SYNAPSE_AGENT": given.values["agent"]} if "agent" in given.values else {}
            return Unwrapped(command, [*moves, directory], env)
    return None


def _our_arguments(words: list[Word]) -> Arguments:
    """Split the words after our program. The options of ``alone`` and ``session run`` end at their command."""
    given = arguments(words, _OUR_VALUED)
    for verbs in (["alone"], ["session", "run"]):
        if given.operands[: len(verbs)] == verbs:
            rest = list(words)
            for verb in verbs:
                rest.remove(verb)
            given = arguments(rest, _OUR_VALUED, leading=True)
            return given._replace(operands=[*verbs, *given.operands])
    return given


def _wrapper_name(words: list[Word]) -> str:
    program = program_of(words)
    for name in (f"{program} {words[1]}", program) if len(words) > 1 else ():
        if name in _WRAPPERS or (name in _AFTER_DASHES and "--" in words):
            return name
    return ""


def _started(name: str, given: Arguments, words: list[Word]) -> list[Word]:
    """The command that a wrapper starts. ``words``: what follows its own operands."""
    if name == "env" and (line := given.value("S", "split-string")) != "":
        return ["env", *_split(line), *words]
    if name == "env" and words[:1] == ["-"]:
        return words[1:]
    if name == "flock" and words[:1] in (["-c"], ["--command"]):
        return ["sh", "-c", *words[1:]]
    if name == "watch" and not given.has("x", "exec") and None not in words:
        return ["sh", "-c", " ".join(map(str, words))]
    if name == "uv run" and given.has("m", "module"):
        return ["python", "-m", *words]
    if name == "rtk" and words[:1] == ["read"]:
        return ["cat", *words[1:]]
    return words


def _split(line: Word) -> list[Word]:
    try:
        return [None] if line is None or "$" in line or len(line) > MAX_PATH_CHARACTERS else [*shlex.split(line)]
    except ValueError:
        return [None]


def script_of(words: list[Word]) -> Script:
    """What the shell that ``words`` start will run. A script file is unknown."""
    letters = set[str]()
    remaining = deque(words[1:])
    while remaining and (option := remaining[0] or "").startswith(("-", "+")):
        remaining.popleft()
        if option in ("-", "--"):
            break
        if option.startswith("--"):
            values = int(option in ("--rcfile", "--init-file"))
        else:
            letters.update(option[1:])
            values = option.count("o") + option.count("O")
        for _ in range(min(values, len(remaining))):
            remaining.popleft()
    rest = [*remaining]
    if "n" in letters:  # only checks the syntax
        return Script("", [])
    if "c" in letters:
        return Script(rest[0] if rest else "", rest[2:])
    if "s" in letters or not rest:
        return Script(None, rest, from_input=True)
    return Script(None, rest[1:], from_input=rest[0] == "/dev/stdin")


def xargs_commands(words: list[Word], text: Word) -> list[list[Word]]:
    """The commands that ``xargs`` runs on the input ``text``."""
    valued = "I J n P d a s L E R S i= l= e= max-args max-procs delimiter arg-file max-chars max-lines"
    given = arguments(words[1:], valued, leading=True)
    command = given.operands or ["echo"]
    replaces = not given.options.isdisjoint(("I", "J", "i", "replace"))
    items = _items(given, text, by_line=replaces)
    if replaces:
        mark = given.value("I", "J", "i", "replace") or "{}"
        return for_each(command, mark, items)
    size = given.value("n", "max-args") or ""
    if size.isdecimal() and len(size) < 9 and int(size):
        Limit.EXPANDED_WORDS.check(len(command) * len(items) // int(size))
        return [[*command, *items[at : at + int(size)]] for at in range(0, len(items), int(size))]
    return [[*command, *items]] if items or not given.has("r", "no-run-if-empty") else []


def _items(given: Arguments, text: Word, *, by_line: bool) -> list[Word]:
    if text is None or given.has("a", "arg-file", "d", "delimiter", "L", "l"):
        return [None]
    if given.has("0", "null"):
        return [item for item in text.split("\0") if item]
    if "\0" in text or re.search(r"['\"\\]", text):
        return [None]
    return [line.lstrip() for line in text.split("\n") if line.strip()] if by_line else [*text.split()]


def for_each(command: list[Word], mark: str, items: list[Word]) -> list[list[Word]]:
    """``command`` for each item, which takes the place of a placeholder such as ``{}``. Raises: TooComplex."""
    Limit.EXPANDED_WORDS.check(len(command) * len(items))
    places = sum(word.count(mark) for word in command if word)
    Limit.EXPANDED_CHARACTERS.check(sum(places * len(item or "") for item in items))
    Limit.EXPANDED_CHARACTERS.check(sum(len(word or "") for word in command) * len(items))
    commands = [[_replaced(word, mark, item) for word in command] for item in items]
    script = script_of(command).text if None in items and program_of(command) in SHELLS else None
    if script and mark in script:
        # The item may be any code, so the script stays unknown. But its typed commands run too.
        typed = script.replace(f"'{mark}'", mark).replace(mark, "${" + UNKNOWN_ITEM + "}")
        commands.append([typed if word == script else _replaced(word, mark, None) for word in command])
    return commands


def _replaced(word: Word, mark: str, item: Word) -> Word:
    if word is None or mark not in word:
        return word
    return None if item is None else word.replace(mark, item)
