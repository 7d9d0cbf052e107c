"""Find the command that really runs when one program starts another.

To check ``sudo env A=1 git reset --hard``, the guard must see the ``git reset``. `unwrapped` strips wrappers such as
``env`` and ``uv run``. `script_of` finds the script that a shell runs, and `xargs_commands` lists the commands that
``xargs`` runs.

Nothing is executed, so some words are unknown. Such a `Word` is None.
"""

import re
import shlex
from collections import deque
from enum import Enum, auto
from itertools import batched, takewhile
from typing import NamedTuple

from synapse_hub.shell.launchers.new_worktrees import IntoWorktree
from synapse_hub.shell.model.command import Word, program_of
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS, Limit
from synapse_hub.shell.model.options import Arguments, arguments

SHELLS = ("sh", "bash", "dash", "zsh", "ksh", "ash")
ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=")
# Follows ``NAME=`` in a word if the assigned value is unknown. No real word contains a NUL.
UNKNOWN_VALUE = "\0"
# The shell variable that `for_each` writes into a script in place of an unknown item from `xargs` or `find`.
UNKNOWN_ITEM = "_item_"


class _Wrapper(NamedTuple):
    """The command-line syntax of a wrapper program.

    Attributes:
        valued: the options that take a value, separated by spaces.
        own: how many operands come before the wrapped command, such as 1 for ``timeout 5 make``.
        chdir: the options that change the working directory.
    """

    valued: str = ""
    own: int = 0
    chdir: tuple[str, ...] = ()


_UV_VALUED_OPTIONS = (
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
    **dict.fromkeys(("uv run", "uvx"), _Wrapper(_UV_VALUED_OPTIONS, chdir=("directory",))),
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
# These wrappers run the command that follows ``--``.
_AFTER_DASHES = ("mise exec", "mise x", "dotenv", "dotenvx run", "op run", "doppler run")
# The subcommands of synapse-git that can start another command, and their options that take a value.
_OUR_STARTERS = frozenset(("alone", "new", "run", "with", "session"))
_OUR_VALUED = "C agent of from at slots wait t task ttl note"


class DirectoryChange(Enum):
    """A change to a directory whose path is not on the command line, such as the copy of ``synapse-git alone``."""

    INTO_PRIVATE_COPY = auto()


class Unwrapped(NamedTuple):
    """A command without its wrappers.

    Attributes:
        words: the real program and its arguments.
        moves: the directories that the wrappers change to, in order. `IntoWorktree` stands for the worktree that
            ``synapse-git new`` runs its command in.
        env: the variables that the wrappers set. None is an unknown value, and '' an unset variable.
    """

    words: list[Word]
    moves: list[Word | DirectoryChange | IntoWorktree]
    env: dict[str, Word]


class Script(NamedTuple):
    """The code that a shell runs.

    Attributes:
        text: the code, or None if it is unknown.
        parameters: the positional parameters, from ``$1`` on.
        from_input: the shell reads the code from its standard input instead.
    """

    text: Word
    parameters: list[Word]
    from_input: bool = False


def unwrapped(words: list[Word]) -> Unwrapped:
    """Strip all wrappers from a command, and collect their changes of directory and environment.

    >>> unwrapped(["sudo", "env", "-C", "src", "A=1", "git", "status"])
    Unwrapped(words=['git', 'status'], moves=['src'], env={'A': '1'})
    """
    moves: list[Word | DirectoryChange | IntoWorktree] = []
    env: dict[str, Word] = {}
    depth = 0
    while (our_command := _unwrap_synapse_git(words)) or (name := _wrapper_name(words)):
        depth += 1
        # This raises TooComplex if too many wrappers are nested.
        Limit.WRAPPERS.check(depth)
        if our_command:
            words = our_command.words
            moves += our_command.moves
            env |= our_command.env
            continue
        rest = words[len(name.split()) :]
        if name in _AFTER_DASHES:
            words = rest[rest.index("--") + 1 :]
            continue
        wrapper = _WRAPPERS[name]
        # With `leading`, the wrapper's options end at its first operand.
        parsed = arguments(rest, wrapper.valued, leading=True)
        if name == "command" and parsed.has("v", "V"):
            # `command -v NAME` only looks NAME up, as `type` does.
            return Unwrapped(["type"], moves, env)
        moves += [parsed.values[option] for option in wrapper.chdir if option in parsed.values]
        words = _wrapped_command(name, parsed, parsed.operands[wrapper.own :])
        if name == "env":
            unset = [value for option, value in parsed.every_value if option in ("u", "unset")]
            env |= dict.fromkeys(filter(None, unset), "")
        assignments = [*takewhile(ASSIGNMENT.match, (word or "" for word in words))]
        words = words[len(assignments) :]
        for variable, _, env_value in (assignment.partition("=") for assignment in assignments):
            env[variable] = None if env_value == UNKNOWN_VALUE else env_value
    return Unwrapped([None if word and UNKNOWN_VALUE in word else word for word in words], moves, env)


def _unwrap_synapse_git(words: list[Word]) -> Unwrapped | None:
    """Return the command that synapse-git starts, or None if ``words`` are not such a call.

    The subcommands that start one are ``alone``, ``new``, ``run``, ``with`` and ``session run``. The program may be
    called as ``synapse-git``, ``git-synapse``, ``git synapse`` or ``python -m synapse_git``.
    """
    if _OUR_STARTERS.isdisjoint(words):
        return None
    program, rest = program_of(words), words[1:]
    moves: list[Word | DirectoryChange | IntoWorktree] = []
    if program == "git":
        git_arguments = arguments(rest, "C c", leading=True)
        if git_arguments.operands[:1] != ["synapse"]:
            return None
        moves, rest = [git_arguments.values.get("C", ".")], git_arguments.operands[1:]
    elif program.startswith("python") and rest[:2] == ["-m", "synapse_git"]:
        rest = rest[2:]
    elif program not in ("synapse-git", "git-synapse"):
        return None
    parsed = _our_arguments(rest)
    directory = parsed.values.get("C", ".")
    agent_env = {"SYNAPSE_AGENT": parsed.values["agent"]} if "agent" in parsed.values else {}
    match parsed.operands:
        case ["alone", *command] if command:
            return Unwrapped(command, [*moves, directory, DirectoryChange.INTO_PRIVATE_COPY], {})
        case ["new", branch, *command] if command:
            worktree = IntoWorktree(
                branch, parsed.value("at"), "reuse" in parsed.options, parsed.values.get("from", "HEAD")
            )
            return Unwrapped(command, [*moves, directory, worktree], {})
        case ["run", *_] if "--" in rest[:-1]:
            return Unwrapped(rest[rest.index("--") + 1 :], [*moves, directory], agent_env)
        case ["with", _, *command] if command:
            # For `with`, -C only selects the repository of the lock. The command runs in the current directory.
            return Unwrapped(command, [*moves, "."], {})
        case ["session", "run", *command] if command:
            return Unwrapped(command, [*moves, directory], agent_env)
    return None


def _our_arguments(words: list[Word]) -> Arguments:
    """Parse synapse-git's arguments. For ``alone`` and ``session run``, options end where the command begins."""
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
    """Return the name of the wrapper that ``words`` begin with, such as ``sudo`` or ``uv run``, or '' if none."""
    program = program_of(words)
    for name in (f"{program} {words[1]}", program) if len(words) > 1 else ():
        if name in _WRAPPERS or (name in _AFTER_DASHES and "--" in words):
            return name
    return ""


def _wrapped_command(name: str, given: Arguments, words: list[Word]) -> list[Word]:
    """Return the command that the wrapper ``name`` starts. ``words`` are the words after the wrapper's own operands."""
    if name == "env" and (split_string := given.value("S", "split-string")) != "":
        return ["env", *_split(split_string), *words]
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
    """Split the value of ``env -S`` into words. Return one unknown word if that cannot be done reliably."""
    try:
        return [None] if line is None or "$" in line or len(line) > MAX_PATH_CHARACTERS else [*shlex.split(line)]
    except ValueError:
        return [None]


def script_of(words: list[Word]) -> Script:
    """Return the script that a shell command such as ``bash -c CODE`` runs. The text of a script file is unknown."""
    option_letters = set[str]()
    remaining = deque(words[1:])
    while remaining and (option := remaining[0] or "").startswith(("-", "+")):
        remaining.popleft()
        if option in ("-", "--"):
            break
        if option.startswith("--"):
            value_count = int(option in ("--rcfile", "--init-file"))
        else:
            option_letters.update(option[1:])
            value_count = option.count("o") + option.count("O")
        for _ in range(min(value_count, len(remaining))):
            remaining.popleft()
    rest = [*remaining]
    # With -n, the shell only checks the syntax.
    if "n" in option_letters:
        return Script("", [])
    if "c" in option_letters:
        # In `sh -c CODE NAME ARGUMENT…`, NAME becomes `$0`, so the parameters start after it.
        return Script(rest[0] if rest else "", rest[2:])
    if "s" in option_letters or not rest:
        return Script(None, rest, from_input=True)
    return Script(None, rest[1:], from_input=rest[0] == "/dev/stdin")


def xargs_commands(words: list[Word], text: Word) -> list[list[Word]]:
    """Return the commands that ``xargs`` runs if ``text`` is its standard input."""
    # An option that ends in `=` takes a value only if the value is attached, as in `-i{}`.
    valued = "I J n P d a s L E R S i= l= e= max-args max-procs delimiter arg-file max-chars max-lines"
    parsed = arguments(words[1:], valued, leading=True)
    command = parsed.operands or ["echo"]
    has_placeholder = not parsed.options.isdisjoint(("I", "J", "i", "replace"))
    items = _items(parsed, text, by_line=has_placeholder)
    if has_placeholder:
        placeholder = parsed.value("I", "J", "i", "replace") or "{}"
        return for_each(command, placeholder, items)
    batch_size = parsed.value("n", "max-args") or ""
    if batch_size.isdecimal() and len(batch_size) < 9 and int(batch_size):
        Limit.EXPANDED_WORDS.check(len(command) * len(items) // int(batch_size))
        return [[*command, *batch] for batch in batched(items, int(batch_size), strict=False)]
    return [[*command, *items]] if items or not parsed.has("r", "no-run-if-empty") else []


def _items(given: Arguments, text: Word, *, by_line: bool) -> list[Word]:
    """Split the input of ``xargs`` into items. Return one unknown item for input or options that are not supported."""
    if text is None or given.has("a", "arg-file", "d", "delimiter", "L", "l"):
        return [None]
    if given.has("0", "null"):
        return [item for item in text.split("\0") if item]
    if "\0" in text or re.search(r"['\"\\]", text):
        return [None]
    return [line.lstrip() for line in text.split("\n") if line.strip()] if by_line else [*text.split()]


def for_each(command: list[Word], mark: str, items: list[Word]) -> list[list[Word]]:
    """Return a copy of ``command`` for each item, with the item in place of ``mark``, a placeholder such as ``{}``.

    Raises: TooComplex.
    """
    Limit.EXPANDED_WORDS.check(len(command) * len(items))
    mark_count = sum(word.count(mark) for word in command if word)
    Limit.EXPANDED_CHARACTERS.check(sum(mark_count * len(item or "") for item in items))
    Limit.EXPANDED_CHARACTERS.check(sum(len(word or "") for word in command) * len(items))
    commands = [[_replaced(word, mark, item) for word in command] for item in items]
    script = script_of(command).text if None in items and program_of(command) in SHELLS else None
    if script and mark in script:
        # In `xargs -I{} sh -c 'git stash; cat {}'`, an unknown item could be any shell code, so the whole script counts
        # as unknown. But `git stash` runs too, and must be checked. So add one more command, whose script has a
        # variable in place of the item.
        with_variable = script.replace(f"'{mark}'", mark).replace(mark, "${" + UNKNOWN_ITEM + "}")
        commands.append([with_variable if word == script else _replaced(word, mark, None) for word in command])
    return commands


def _replaced(word: Word, mark: str, item: Word) -> Word:
    if word is None or mark not in word:
        return word
    return None if item is None else word.replace(mark, item)
