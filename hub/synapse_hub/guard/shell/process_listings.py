"""The output of the programs that give ``kill`` its PIDs: ``pgrep``, ``pidof``, ``lsof``, ``fuser``, ``ps``, ``cat``.

The programs are not run. In a table, only the columns by which people pick a process are real.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress

import psutil

from synapse_git.base import files, process_table
from synapse_git.base.process_table import Entry
from synapse_hub.guard.shell import process_search, programs
from synapse_hub.guard.shell.command import Command, Word, joined
from synapse_hub.guard.shell.process_search import known_arguments
from synapse_hub.guard.shell.regex import Unsupported

_MAX_ROW_CHARACTERS = 1000
_MAX_PID_FILE_BYTES = 256
_PS_COLUMNS = {
    "aux": "user,pid,-,-,-,-,-,-,-,-,args",
    "ef": "user,pid,ppid,-,-,-,-,args",
    "ax": "pid,-,-,-,args",
    "x": "pid,-,-,-,args",
    "e": "pid,-,-,comm",
    "A": "pid,-,-,comm",
}
_LSOF_ADDRESS = re.compile(r"(?P<protocol>tcp|udp)?:(?P<ports>\d{1,5}(,\d{1,5})*)")


def output_of(command: Command, earlier: Sequence[Command]) -> Word:
    """What ``command`` prints after the ``earlier`` ones of its line; None if that is unknown.

    An empty listing is unknown too, since the line may start the process first.
    """
    try:
        rows = _rows(command, earlier)
    except (Unsupported, OSError):
        return None
    return "".join(f"{row}\n" for row in rows) or None


def _rows(command: Command, earlier: Sequence[Command]) -> list[str]:
    match command.program, command.words[1:]:
        case "pgrep", words:
            return _table(process_search.by_pattern(process_search.pgrep_arguments(words, "")), "pid")
        case "pidof", words:
            newest_first = reversed(process_search.by_name(known_arguments(words, "x")))
            pids = _table(newest_first, "pid")
            return [" ".join(pids)] if pids else []
        case "fuser", words:
            return _table(process_search.by_use(known_arguments(words, "", "n"), command.directory), "pid")
        case "lsof", words:
            return _lsof(words)
        case "ps", [str(form)] if columns := _PS_COLUMNS.get(form.lstrip("-").rstrip("w")):
            return ["HEADER", *_table(process_table.entries(), columns)]
        case "ps", ["-eo" | "-Ao" | "axo" | "-axo", str(columns)]:
            header = [] if columns.endswith("=") else ["HEADER"]
            return [*header, *_table(process_table.entries(), columns.replace("=", ""))]
        case "cat", [str(name)] if all(map(programs.only_reads, earlier)):
            return _pid_file(joined(command.directory, name))
    return []


def _table(listed: Iterable[Entry], columns: str) -> list[str]:
    rows = []
    for process in listed:
        with suppress(psutil.Error, OSError):
            row = " ".join(_cell(process, column) for column in columns.split(","))
            rows.append(row.replace("\n", " ")[:_MAX_ROW_CHARACTERS])
    return rows


def _cell(process: Entry, column: str) -> str:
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


def _lsof(words: Sequence[Word]) -> list[str]:
    """List the processes at either end of a connection on the ports of ``-i``."""
    given = known_arguments(words, "t n P w", "i s")
    address = _LSOF_ADDRESS.fullmatch((given.value("i") or "").lower())
    if not address or given.operands:
        raise Unsupported
    ports = set(map(int, address["ports"].split(",")))
    wanted_state = str(given.value("s")).upper().removeprefix("TCP:")
    rows = []
    for process in process_table.entries():
        with suppress(psutil.Error, OSError):
            for state in process_search.socket_states(process, address["protocol"] or "inet", ports, remote=True):
                if wanted_state in ("", state):
                    rows.append(str(process.pid) if given.has("t") else f"{process.name()} {process.pid} ({state})")
    if rows and not given.has("t"):
        rows.insert(0, "COMMAND PID NAME")
    return list(dict.fromkeys(rows))


def _pid_file(path: str) -> list[str]:
    if not os.path.isabs(path) or not os.path.isfile(path) or not 0 < os.path.getsize(path) < _MAX_PID_FILE_BYTES:
        return []
    lines = os.fsdecode(files.read(path, _MAX_PID_FILE_BYTES)).splitlines()
    return lines if all(map(str.isdecimal, lines)) else []
