"""Guess from a command's words whether it is meant to write source files.

If a source file changes during `make generate`, the command has probably written it. During `make test`, the user may
have saved it. An unknown program is assumed not to write source files.
"""

import os
import re
from collections.abc import Iterator

from synapse_git.base import texts
from synapse_git.history.attribution import words
from synapse_git.history.attribution.writing_steps import JobRole, Purpose
from synapse_hub.shell.files import installers, programs
from synapse_hub.shell.model.command import ShellCommand, joined
from synapse_hub.shell.model.options import arguments

_WRITING_WORDS = (b"gen", b"fmt", b"format", b"fix", b"write", b"update", b"migrate")
# Formatters and hook runners whose names are not caught by `_WRITING_WORDS`.
_FORMATTER = re.compile(
    r"\w+fmt|autoflake|autopep8|black|csharpier|docformatter|dos2unix|gofumpt|goimports|isort|lefthook|lint-staged"
    r"|perltidy|phpcbf|pint|pre[-_]commit|prek|prettier|pyupgrade|spotless:?[aA]pply|stylua|swiftformat|unix2dos|yapf"
)
# To classify a background job, only whole words count: `fixture_server.py` fixes nothing.
_GENERATOR_WORD = re.compile(rb"(re|code|type)?gen(erate|erator)?|fmt|format(ter)?|fix|write|update|migrate")
_SERVER_WORD = re.compile(rb"dev|start|watch|preview|(run)?server?|vite|nodemon|storybook|uvicorn|gunicorn|flask")
# These programs write files through Git.
_GIT_FRONT_ENDS = ("git", "gh", "glab", "gt", "jj")
# These Git subcommands write text that Git has not stored.
_EDITING_VERBS = ("clang-format", "merge-file", "mergetool", "rerere", "submodule")
# The synapse-git subcommands that record the time span in which they write, each with its purpose.
_ANNOUNCING = {"commit": Purpose.COMMITS, "land": Purpose.CHECKS_OUT}
_PLAIN_TASK = re.compile(r"[a-z][a-z:-]{0,19}")
_MAX_NAME_CHARACTERS = 40
_MAX_WORDS = 100


def of(command: ShellCommand) -> Purpose:
    """Return the purpose of a command that may write any file and is not a script."""
    if command.program == "synapse-git":
        return _of_own_command(command)
    verb = programs.git_verb(command)
    if verb == "commit":
        return Purpose.COMMITS
    if verb in _EDITING_VERBS or command.program in ("source", "."):
        return Purpose.WRITES
    if programs.only_starts_branch(command):
        return Purpose.RUNS
    if command.program in _GIT_FRONT_ENDS:
        return Purpose.CHECKS_OUT
    if programs.is_fixing_checker(command) or any(map(_says_it_writes, _descriptive_words(command))):
        return Purpose.WRITES
    return Purpose.RUNS


def role_of(command: ShellCommand, script: str) -> JobRole:
    """Guess whether the command is a server or a generator, in case it keeps running in the background.

    ``script`` is the file that the command runs, or '' if there is none.
    """
    if command.program in _GIT_FRONT_ENDS or installers.is_install(command):
        # The operands are branches and packages, whose names (such as `dev` or `vite`) would be misleading.
        return JobRole.UNKNOWN
    descriptive_words = [os.path.basename(script), *_descriptive_words(command)]
    names = [word for word in descriptive_words if not word.startswith("-")]
    if any(map(_says_it_generates, names)):
        return JobRole.GENERATOR
    if any(map(_SERVER_WORD.fullmatch, words.split(" ".join(names).encode(errors="replace")))):
        return JobRole.SERVER
    # Options count last: `webpack serve --write-to-disk` is a server.
    if programs.is_fixing_checker(command) or any(map(_says_it_generates, descriptive_words)):
        return JobRole.GENERATOR
    return JobRole.UNKNOWN


def _says_it_generates(name: str) -> bool:
    parts = words.split(name.encode(errors="replace"))
    if parts[-1:] == [b"check"]:
        return False
    return bool(_FORMATTER.fullmatch(name)) or any(map(_GENERATOR_WORD.fullmatch, parts))


def name_of(command: ShellCommand) -> str:
    """Return a short name for the command, such as ``go build``.

    Arguments may contain secrets, so only the task or subcommand of a known program is included.
    """
    if command.program == "git":
        return f"git {texts.safe(programs.git_verb(command), most=_MAX_NAME_CHARACTERS) or '…'}"
    name = [command.program or "a command"]
    if command.program in (*programs.TASK_RUNNERS, "mise", "synapse-git"):
        for word in command.words[1:3]:
            if word and _PLAIN_TASK.fullmatch(word):
                name.append(word)
            if word != "run":
                break
    return texts.safe(" ".join(name), most=_MAX_NAME_CHARACTERS)


def announcing_subcommand(command: ShellCommand) -> str:
    """Return the synapse-git subcommand if it records the time span in which it writes, or else ''.

    See `command_spans`.
    """
    if command.program != "synapse-git":
        return ""
    operands = arguments(command.words[1:], "C agent", leading=True).operands
    return next((name for name in _ANNOUNCING if operands[:1] == [name]), "")


def _of_own_command(command: ShellCommand) -> Purpose:
    if subcommand := announcing_subcommand(command):
        return _ANNOUNCING[subcommand]
    # `undo` and `split` do not count as writing, because the hub makes and records those changes itself.
    return Purpose.RUNS if {"recover", "set-aside"}.isdisjoint(command.words[:4]) else Purpose.WRITES


def _descriptive_words(command: ShellCommand) -> Iterator[str]:
    """Yield the program's name, its tasks, and its options without their values. Paths are left out."""
    yield command.program.partition("@")[0]
    previous, has_task = "", False
    for word in filter(None, command.words[1:_MAX_WORDS]):
        if word.startswith("-"):
            if not word.startswith("--no-"):
                yield word.partition("=")[0]
        elif has_task and previous.startswith("-"):
            pass  # an option's value, as in `docker build -t fix-login`
        elif _is_task(command, word, previous):
            has_task = has_task or not (word == "run" or previous.startswith("-"))
            yield word
        previous = word


def _is_task(command: ShellCommand, word: str, previous: str) -> bool:
    """Return true if ``word`` names a task, a subcommand or a Python module, and not a path."""
    if previous == "-m" and command.program.startswith("python"):
        return True
    if re.search(r"[/.=\s]", word):
        return False
    # `make generate` names a task, even if a directory has that name too.
    if command.program in programs.TASK_RUNNERS and previous in ("", "run"):
        return True
    return not os.path.lexists(joined(command.directory, word))


def _says_it_writes(name: str) -> bool:
    if _FORMATTER.fullmatch(name):
        return True
    parts = words.split(name.encode(errors="replace"))
    only_checks = parts[-1:] == [b"check"]  # such as `format:check`
    return not only_checks and any(part.startswith(_WRITING_WORDS) for part in parts)
