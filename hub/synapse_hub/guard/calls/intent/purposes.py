"""Tell from a command's words whether it is meant to write source. A program that we do not know is not."""

from __future__ import annotations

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
# Formatters and hook runners that have none of those words in their names.
_FORMATTER = re.compile(
    r"\w+fmt|autoflake|autopep8|black|csharpier|docformatter|dos2unix|gofumpt|goimports|isort|lefthook|lint-staged"
    r"|perltidy|phpcbf|pint|pre[-_]commit|prek|prettier|pyupgrade|spotless:?[aA]pply|stylua|swiftformat|unix2dos|yapf"
)
# For background jobs only whole words count: `fixture_server.py` fixes nothing.
_GENERATOR_WORD = re.compile(rb"(re|code|type)?gen(erate|erator)?|fmt|format(ter)?|fix|write|update|migrate")
_SERVER_WORD = re.compile(rb"dev|start|watch|preview|(run)?server?|vite|nodemon|storybook|uvicorn|gunicorn|flask")
# These have Git write the files.
_GIT_FRONT_ENDS = ("git", "gh", "glab", "gt", "jj")
# These of Git's verbs write a text that Git has not stored.
_EDITING_VERBS = ("clang-format", "merge-file", "mergetool", "rerere", "submodule")
_ANNOUNCING = {"commit": Purpose.COMMITS, "land": Purpose.CHECKS_OUT}
_PLAIN_TASK = re.compile(r"[a-z][a-z:-]{0,19}")
_MAX_NAME_CHARACTERS = 40
_MAX_WORDS = 100


def of(command: ShellCommand) -> Purpose:
    """For a command that may write anything, and is no script."""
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
    if programs.is_fixing_checker(command) or any(map(_says_it_writes, _telling_words(command))):
        return Purpose.WRITES
    return Purpose.RUNS


def role_of(command: ShellCommand, script: str) -> JobRole:
    """``script``: the file that it runs, or ''."""
    if command.program in _GIT_FRONT_ENDS or installers.is_install(command):
        return JobRole.UNKNOWN  # their operands are branches and packages, such as `dev` and `vite`
    telling = [os.path.basename(script), *_telling_words(command)]
    names = [word for word in telling if not word.startswith("-")]
    if any(map(_says_it_generates, names)):
        return JobRole.GENERATOR
    if any(map(_SERVER_WORD.fullmatch, words.split(" ".join(names).encode(errors="replace")))):
        return JobRole.SERVER
    # Options count last: `webpack serve --write-to-disk` is a server.
    if programs.is_fixing_checker(command) or any(map(_says_it_generates, telling)):
        return JobRole.GENERATOR
    return JobRole.UNKNOWN


def _says_it_generates(name: str) -> bool:
    parts = words.split(name.encode(errors="replace"))
    if parts[-1:] == [b"check"]:
        return False
    return bool(_FORMATTER.fullmatch(name)) or any(map(_GENERATOR_WORD.fullmatch, parts))


def name_of(command: ShellCommand) -> str:
    """Such as ``go build``. Arguments may hold secrets, so only a known runner's task is kept."""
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
    """Return our subcommand if it announces when it writes, or else ''. See `command_spans`."""
    if command.program != "synapse-git":
        return ""
    operands = arguments(command.words[1:], "C agent", leading=True).operands
    return next((name for name in _ANNOUNCING if operands[:1] == [name]), "")


def _of_own_command(command: ShellCommand) -> Purpose:
    if subcommand := announcing_subcommand(command):
        return _ANNOUNCING[subcommand]
    # The hub records by itself what it writes for `undo` and `split`.
    return Purpose.WRITES if "recover" in command.words[:4] else Purpose.RUNS


def _telling_words(command: ShellCommand) -> Iterator[str]:
    """The program's name, its tasks, and its options without their values. Paths are left out."""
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
