"""Predict what `sed -i` will do to a file, by running the sed script on a copy of the file's content."""

import os
import subprocess
import tempfile
from collections.abc import Sequence

from synapse_git.base import trusted_programs
from synapse_hub.shell.files.file_changes import SED_VALUED
from synapse_hub.shell.model.command import FileChange, ShellCommand, Word
from synapse_hub.shell.model.options import arguments

_TIMEOUT_S = 2.0
# The options that affect sed's output, each with the spelling in which it is passed to the trial run.
_PASSED_ON = {"n": "-n", "quiet": "-n", "silent": "-n", "E": "-E", "r": "-E", "regexp-extended": "-E", "z": "-z"}
_IRRELEVANT = {"i", "in-place", "e", "expression", "s", "separate", "follow-symlinks"}
# GNU sed's --sandbox rejects scripts that read or write files or start programs. Any other sed rejects the option.
# The limits stop a script that loops: 1 GB of memory, and 32,768 blocks of output.
_SANDBOXED = 'ulimit -c 0; ulimit -v 1000000; ulimit -f 32768; exec "$0" --sandbox "$@"'


def result(commands: Sequence[ShellCommand], full: str, content: bytes) -> bytes | None:
    """Return what ``commands`` would turn ``content`` into, which is the content of the file at the path ``full``.

    Return None if anything other than sed writes the file, or if sed's result cannot be predicted.
    """
    for command in commands:
        if file_changes := [change for change in command.changes if _is_of(change, full)]:
            if command.program not in ("sed", "gsed") or any(change.kind != "edits" for change in file_changes):
                return None
            options = _options(command.words[1:])
            edited = _run(command.program, options, content) if options else None
            if edited is None:
                return None
            content = edited
    return content


def _is_of(change: FileChange, full: str) -> bool:
    return bool(change.path) and os.path.realpath(change.path) == full


def _options(words: Sequence[Word]) -> list[str]:
    """Return the sed arguments for the script and the options that affect its output, or [] if any are unknown."""
    given = arguments(words, SED_VALUED)
    # A word is None if it is unknown until the shell runs the command.
    if None in words or given.options - _PASSED_ON.keys() - _IRRELEVANT:
        return []
    scripts = _expressions(words) or [word for word in given.operands if word][:1]
    expressions = [f"--expression={script}" for script in scripts]
    return expressions and [*(_PASSED_ON[name] for name in given.options if name in _PASSED_ON), *expressions]


def _expressions(words: Sequence[Word]) -> list[Word]:
    """Return every value of ``-e``, in order. `arguments` would keep only the last one."""
    expressions = []
    rest = iter(words)
    for word in rest:
        alone = arguments([word], SED_VALUED)
        if alone.options & {"e", "expression"}:
            expressions.append(alone.value("e", "expression") or next(rest, ""))
    return expressions


def _run(program: str, options: Sequence[str], content: bytes) -> bytes | None:
    sed = trusted_programs.find(program, os.environ)
    if not sed:
        return None
    words = ["/bin/sh", "-c", _SANDBOXED, sed, *options]
    try:
        with tempfile.TemporaryFile() as output:
            subprocess.run(
                words, input=content, stdout=output, stderr=subprocess.DEVNULL, cwd="/", timeout=_TIMEOUT_S, check=True
            )
            output.seek(0)
            return output.read()
    except OSError, ValueError, subprocess.SubprocessError:
        return None
