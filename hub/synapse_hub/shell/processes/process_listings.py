"""Predict the output of programs that supply PIDs to ``kill``, without running them.

To check ``kill $(pgrep node)``, the guard must know the PIDs. The supported programs are ``pgrep``, ``pidof``,
``lsof``, ``fuser``, ``ps``, and ``cat`` of a PID file. In a table, only the columns that are commonly used to pick a
process have real values.
"""

import os
import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress

import psutil

from synapse_git.base import files, process_table
from synapse_git.base.process_table import SafeProcess
from synapse_hub.shell.files import programs
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.regex import Unsupported
from synapse_hub.shell.processes import lsof_listing, process_search
from synapse_hub.shell.processes.process_search import known_arguments

_MAX_ROW_CHARACTERS = 1000
_MAX_PID_FILE_BYTES = 256
# The columns for each form of `ps`, such as `ps aux`. A `-` is a column that is filled with a placeholder.
_PS_COLUMNS = {
    "aux": "user,pid,-,-,-,-,-,-,-,-,args",
    "ef": "user,pid,ppid,-,-,-,-,args",
    "ax": "pid,-,-,-,args",
    "x": "pid,-,-,-,args",
    "e": "pid,-,-,comm",
    "A": "pid,-,-,comm",
}


def output_of(command: ShellCommand, earlier: Sequence[ShellCommand]) -> Word:
    """Return what ``command`` prints after the ``earlier`` commands of its command line, or None if that is unknown.

    An empty listing counts as unknown too, since an earlier command may start a process that does not exist yet.
    """
    try:
        rows = _rows(command, earlier)
    except Unsupported, OSError:
        return None
    return "".join(f"{row}\n" for row in rows) or None


def _rows(command: ShellCommand, earlier: Sequence[ShellCommand]) -> list[str]:
    match command.program, command.words[1:]:
        case "pgrep", words:
            return _pgrep(words)
        case "pidof", words:
            # `known_arguments` takes the accepted options: first those without a value, then those with one.
            newest_first = reversed(process_search.by_name(known_arguments(words, "x")))
            pids = _table(newest_first, "pid")
            return [" ".join(pids)] if pids else []
        case "fuser", words:
            return _table(process_search.by_use(known_arguments(words, "", "n"), command.directory), "pid")
        case "lsof", words:
            return lsof_listing.rows(words, command.directory)
        # In `ps auxww`, the `w` only widens the output.
        case "ps", [str(form)] if columns := _PS_COLUMNS.get(form.lstrip("-").rstrip("w")):
            return ["HEADER", *_table(process_table.entries(), columns)]
        case "ps", ["-eo" | "-Ao" | "axo" | "-axo", str(columns)]:
            header = [] if columns.endswith("=") else ["HEADER"]
            return [*header, *_table(process_table.entries(), columns.replace("=", ""))]
        # An earlier command that writes files may change the PID file.
        case "cat", [str(name)] if all(map(programs.only_reads, earlier)):
            return _pid_file(joined(command.directory, name))
    return []


def _table(listed: Iterable[SafeProcess], columns: str) -> list[str]:
    rows = []
    for process in listed:
        with suppress(psutil.Error, OSError):
            row = " ".join(_cell(process, column) for column in columns.split(","))
            rows.append(row.replace("\n", " ")[:_MAX_ROW_CHARACTERS])
    return rows


def _cell(process: SafeProcess, column: str) -> str:
    match column:
        case "pid":
            return str(process.pid)
        case "ppid":
            return str(process.ppid())
        case "user":
            return process.username()
        case "comm":
            return process.name()
        case "args" | "cmd" | "command":
            return " ".join(process.cmdline())
        case "-":
            return "-"
    raise Unsupported


def _pgrep(words: Sequence[Word]) -> list[str]:
    given = process_search.pgrep_arguments(words, "a list-full l list-name")
    if sys.platform == "darwin":  # on macOS, -a only adds the caller's ancestors to the search
        lists_arguments = given.has("l") and given.has("f")
    else:
        lists_arguments = given.has("a", "list-full")
    if lists_arguments:
        columns = "pid,args"
    elif given.has("l", "list-name"):
        columns = "pid,comm"
    else:
        columns = "pid"
    return _table(process_search.by_pattern(given), columns)


def _pid_file(path: str) -> list[str]:
    """Return the lines of a small file that contains only numbers, or [] for any other path."""
    if not os.path.isabs(path) or not os.path.isfile(path) or not 0 < os.path.getsize(path) < _MAX_PID_FILE_BYTES:
        return []
    lines = os.fsdecode(files.read(path, _MAX_PID_FILE_BYTES)).splitlines()
    return lines if all(map(str.isdecimal, lines)) else []
