"""Find the processes that ``kill``, ``pkill``, ``killall`` and ``fuser`` select. The programs are not run."""

import os
import re
import signal
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

import psutil

from synapse_git.base import process_table, processes
from synapse_git.base.process_table import SafeProcess
from synapse_hub.shell.model.command import Word, joined
from synapse_hub.shell.model.effects import Signals
from synapse_hub.shell.model.options import Arguments, arguments
from synapse_hub.shell.model.regex import Regex, Unsupported

_MAX_CPU_S = 1.0
_MAX_MATCHED_CHARACTERS = 4096
_SIGNAL_OPTIONS = {"kill": ("--signal", "-s", "-n"), "killall": ("--signal", "-s"), "pkill": ("--signal",)}
_HARMLESS_SIGNALS = ("0", "CONT", "WINCH")


def targets(effect: Signals, directory: str) -> list[SafeProcess]:
    """Return the processes that the command would send a harmful signal to.

    Return [] if the command cannot be interpreted with certainty.
    """
    signal_name, words = _split_signal(effect)
    if signal_name is None or signal_name.upper().removeprefix("SIG") in _HARMLESS_SIGNALS:
        return []
    with suppress(Unsupported):
        match effect.program:
            case "kill":
                return _by_number(words)
            case "pkill":
                return by_pattern(pgrep_arguments(words, "e echo c count"))
            case "killall":
                return by_name(known_arguments(words, "q quiet v verbose w wait e exact r regexp m", "u user"))
            case "fuser":
                given = known_arguments(words, "k kill s silent v verbose u user", "n namespace")
                return by_use(given, directory) if given.has("k", "kill") else []
    return []


def _split_signal(effect: Signals) -> tuple[Word, list[Word]]:
    """Return the signal's name or number, and the remaining arguments."""
    words = list(effect.arguments)
    options = _SIGNAL_OPTIONS.get(effect.program, ())
    # For `kill`, only the first argument can be the signal. A later negative number is a process group.
    for index, word in enumerate(words[:1] if effect.program == "kill" else words):
        if not word or not word.startswith("-"):
            continue
        if word in options and index + 1 < len(words):
            return words[index + 1], words[:index] + words[index + 2 :]
        name = word.removeprefix("--signal=").removeprefix("-")
        if name.isdecimal() or "SIG" + name.upper().removeprefix("SIG") in signal.Signals.__members__:
            return name, words[:index] + words[index + 1 :]
    return "TERM", words


def known_arguments(words: Sequence[Word], flags: str, valued: str = "") -> Arguments:
    """Parse ``words``, accepting only the options in ``flags`` (without a value) and ``valued`` (with a value).

    Raises:
        Unsupported: for an unknown operand, or for any other option. Ignoring the option could select too many
            processes.
    """
    given = arguments(words, valued)
    if None in given.operands or not given.options <= {*flags.split(), *valued.split()}:
        raise Unsupported
    return given


def pgrep_arguments(words: Sequence[Word], more_flags: str) -> Arguments:
    """Parse the options that ``pgrep`` and ``pkill`` share, and ``more_flags``. Raises: Unsupported."""
    flags = f"f full x exact i ignore-case n newest o oldest {more_flags}"
    return known_arguments(words, flags, "u U euid uid P parent g pgroup")


def select(is_wanted: Callable[[SafeProcess], object]) -> list[SafeProcess]:
    """Return the processes for which ``is_wanted`` is true, in order of PID.

    A process is left out if it exits during the search, or if inspecting it is not permitted.
    """
    selected = []
    for process in process_table.entries():
        with suppress(psutil.Error, OSError):
            if is_wanted(process):
                selected.append(process)
    return selected


def _by_number(words: Sequence[Word]) -> list[SafeProcess]:
    """Return the processes that ``kill`` selects. A negative number is a process group, and -1 is every process."""
    numbers = set()
    for word in filter(None, words):
        if re.fullmatch(r"-?\d{1,9}", word):
            numbers.add(int(word))
        elif word.startswith("-") and word != "--":  # such as -l
            raise Unsupported
    # 0 means the process group of the shell that runs the command, and that shell has not started yet.
    numbers.discard(0)
    if any(number < 0 for number in numbers):
        return select(lambda process: not numbers.isdisjoint((process.pid, -os.getpgid(process.pid), -1)))
    selected = []
    for pid in numbers:
        with suppress(psutil.Error, OSError):
            selected.append(SafeProcess(pid))
    return selected


def by_pattern(given: Arguments) -> list[SafeProcess]:
    """Return the processes that ``pgrep`` selects with these arguments. Raises: Unsupported."""
    parents, groups = given.value("P", "parent"), given.value("g", "pgroup")
    users = given.value("u", "U", "euid", "uid")
    # An option's value is '' if the option is absent, and None if only the running shell knows the value.
    if parents is None or groups is None or len(given.operands) > 1:
        raise Unsupported
    if not (given.operands or parents or groups or users):
        raise Unsupported
    pattern = str(given.operands[0]) if given.operands else ""
    if given.has("x", "exact"):
        pattern = f"^({pattern})$"
    matches = _matcher(pattern, ignore_case=given.has("i", "ignore-case"))

    def is_wanted(process: SafeProcess) -> bool:
        if parents and str(process.ppid()) not in parents.split(","):
            return False
        if groups and str(os.getpgid(process.pid)) not in groups.split(","):
            return False
        if not _belongs_to(process, users):
            return False
        if given.has("f", "full"):
            return matches(" ".join(process.cmdline()))
        # Linux truncates a process name, and pgrep matches the truncated name. psutil would restore the full name.
        kernel_entry = processes.look_up(process.pid)
        return kernel_entry is not None and matches(kernel_entry.program)

    selected = select(is_wanted)
    if given.has("n", "newest"):
        return sorted(selected, key=_started_at)[-1:]
    if given.has("o", "oldest"):
        return sorted(selected, key=_started_at)[:1]
    return selected


def by_name(given: Arguments) -> list[SafeProcess]:
    """Return the processes that ``killall`` or ``pidof`` selects with these arguments. Raises: Unsupported."""
    names, users = list(map(str, given.operands)), given.value("u", "user")
    if not names and not users:
        raise Unsupported
    if given.has("r", "regexp", "m") or not names:
        matches = _matcher("|".join(names), ignore_case=False)
        return select(lambda process: _belongs_to(process, users) and matches(process.name()))
    return select(lambda process: _belongs_to(process, users) and (process.name() in names or process.exe() in names))


def by_use(given: Arguments, directory: str) -> list[SafeProcess]:
    """Return the processes that ``fuser`` selects: those that use one of the given local ports or files."""
    namespace = given.value("n", "namespace")
    ports, paths = [], set()
    for operand in map(str, given.operands):
        if port := re.fullmatch(r"(\d{1,5})/(tcp|udp)", f"{operand}/{namespace}" if namespace else operand):
            ports.append((int(port[1]), port[2]))
        elif os.path.isabs(path := joined(directory, operand)):
            paths.add(os.path.realpath(path))

    def is_wanted(process: SafeProcess) -> bool:
        if any(_has_port(process, protocol, number) for number, protocol in ports):
            return True
        return bool(paths) and not paths.isdisjoint(used_files(process))

    return select(is_wanted)


def used_files(process: SafeProcess) -> list[str]:
    """Return the process's working directory, its executable, and its open files."""
    return [process.cwd(), process.exe(), *(file.path for file in process.open_files())]


def _has_port(process: SafeProcess, protocol: str, port: int) -> bool:
    return any(one.laddr and one.laddr.port == port for one in process.net_connections(protocol))


def _belongs_to(process: SafeProcess, users: Word) -> bool:
    """Return true if the process belongs to one of ``users``, a comma-separated list of names or ids.

    Also return true if ``users`` is empty, or None (unknown). An unknown name is nearly always ``$USER``.
    """
    return not users or not {process.username(), str(process.uids().real)}.isdisjoint(users.split(","))


def _started_at(process: SafeProcess) -> float:
    try:
        return process.create_time()
    except psutil.Error, OSError:
        raise Unsupported from None


def _matcher(pattern: str, *, ignore_case: bool) -> Callable[[str], bool]:
    """Return a function that searches a text for ``pattern``. Once its CPU time is used up, it raises Unsupported."""
    deadline = time.thread_time() + _MAX_CPU_S

    def check_time() -> None:
        if time.thread_time() > deadline:
            raise Unsupported

    fold: Callable[[str], str] = str.lower if ignore_case else str
    regex = Regex(fold(pattern), check_time, extended=True)
    return lambda text: regex.occurs_in(fold(text[:_MAX_MATCHED_CHARACTERS]))
