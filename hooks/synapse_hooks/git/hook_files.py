"""The files that Git runs: their text, how they stand, and the hooks of others that they run next.

What was there keeps its inode and its name, in a directory beside that of the hooks; ours runs it next. There
``basename $0``, relative links and ways up through ``dirname $0`` are as they were, and links lead to what lies beside
the hooks. At no instant is there no hook, and a run that was interrupted is completed by the next.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from synapse_git import __version__
from synapse_git.base import files, homebrew, hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.client import hook_protocol
from synapse_git.repo import git
from synapse_hooks.git import installations
from synapse_hooks.git.installations import Installation

USUAL: tuple[str, ...] = ("prepare-commit-msg", "commit-msg", "pre-applypatch", "pre-push", "update")
"""The hooks that ask the hub. Git runs the first one for every commit, merge, pick and revert."""

STRICT = "reference-transaction"
"""Refuses plumbing as well. Git starts it for every reference that it touches, so it has to be asked for."""

FREQUENT: tuple[str, ...] = (STRICT, "post-index-change")
"""Git starts these again and again, so they stand in for others only where there are some."""

DECISIVE: tuple[str, ...] = ("prepare-commit-msg", "pre-applypatch")
"""Without any of these there is no guard."""

# The first release had these as well.
_FORMER = ("pre-commit", "pre-merge-commit", "post-commit", "post-merge", "post-checkout", "post-rewrite")
OURS: tuple[str, ...] = (*USUAL, STRICT, *_FORMER)
"""All hooks that may be ours."""

EVERY: tuple[str, ...] = (
    *OURS,
    *("applypatch-msg", "post-applypatch", "post-index-change", "post-receive", "post-update"),
    *("pre-auto-gc", "pre-rebase", "pre-receive", "proc-receive", "push-to-checkout", "sendemail-validate"),
    *("p4-changelist", "p4-post-changelist", "p4-pre-submit", "p4-prepare-changelist"),
)
"""All hooks that ``core.hooksPath`` displaces; fsmonitor-watchman is named by a setting of its own."""

_SOURCE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
_MARK = b"# synapse-git hook "
_FIRST = _MARK + b"2"
_BEFORE = b" before "
_READ = 16384
_MAX_BYTES = 16 << 20
# The last line of our script, and how it ended before release 0.5.0.
_ENDS = (re.compile(rb"\n# End of synapse-git's hook.*\n"), re.compile(rb'\n\tpush_to_checkout "\$@"\nfi\n'))


def own_installation(env: Mapping[str, str], release: str = __version__) -> Installation:
    pipes = hub_process.pipes_dir(hub_process.state_dir(env))
    starter = homebrew.stable_path(_SOURCE + "/start_hub.py")
    return Installation(pipes, interpreter(), starter, homebrew.stable_path(git.program(env)), release)


def text(
    env: Mapping[str, str], *, kept: str = "", here: str = "", wraps: str = "", sides: Sequence[Installation] = ()
) -> bytes:
    """A hook. ``kept``: the file beside it to run next; ``here``: its directory, for ``core.hooksPath``.

    ``wraps``: another tool's mark, see `Hook._text`. ``sides``: the installations to choose from, by default this one.
    """
    with open(_SOURCE + "/git_hook.sh", "rb") as file:
        template = file.read()
    first, *later = sides or [own_installation(env)]
    values = {"kept": kept, "here": here, "wraps": wraps, **first._asdict()}
    calls = b"".join(map(_call, later))
    template = template.replace(b"# ALSO\n", calls, 1)
    variables = "".join(f'\t\t${{{name}+"{name}=${name}"}} \\\n' for name in hook_protocol.VARIABLES)
    template = template.replace(b" VARIABLES ''", b" \\\n%s\t\t''" % variables.encode(), 1)
    if kept:
        template = template.replace(_FIRST, _FIRST + _BEFORE + os.fsencode(kept), 1)
    blanks = f"\n({'|'.join(values)})=''.*".encode()
    return re.sub(blanks, lambda blank: b"\n%s=%s" % (blank[1], quoted(values[blank[1].decode()])), template)


@contextmanager
def locked(folder: str) -> Iterator[None]:
    """Nobody else installs there meanwhile. Raises: CheckoutError, for whatever cannot be written in between."""
    try:
        os.makedirs(folder, mode=0o700, exist_ok=True)
        with files.locked(folder):
            yield
    except OSError as error:
        raise CheckoutError(f"cannot write {error.filename or folder}: {error.strerror}. Make it writable") from error


def interpreter() -> str:
    """What the hooks start: this interpreter, by the name that it always has, whatever it was called by now."""
    python = homebrew.stable_path(sys.executable)
    usual = os.path.dirname(python) + "/python3"
    return usual if os.path.exists(usual) and os.path.samefile(usual, python) else python


def quoted(value: str) -> bytes:
    """``value`` as one word of a shell."""
    return b"'" + os.fsencode(value).replace(b"'", b"'\\''") + b"'"


class HookFile(NamedTuple):
    """A hook of ours. ``kept``: the file beside it that it runs next, or ''; ``python``, ``ask``: what it starts.

    ``version``: of the file's format; ``release``: of the program that wrote it, '' before 0.3.0.
    ``sides``: all installations that it names. The other fields are of the one that it starts here.
    """

    kept: str
    python: str
    ask: str
    version: str = ""
    release: str = ""
    sides: tuple[Installation, ...] = ()

    @property
    def works(self) -> bool:
        """Is what it starts still there?"""
        return os.access(self.python, os.X_OK) and os.access(self.ask, os.R_OK)


def read(path: str) -> HookFile | None:
    """Ours at ``path``; None if something else is there, or nothing."""
    try:
        if os.path.islink(path):
            return None
        content = files.read(path, _READ)
    except OSError:
        return None
    lines = content.split(b"\n", 2)
    if len(lines) < 2 or not lines[1].startswith(_MARK):
        return None
    version, _, kept = lines[1].removeprefix(_MARK).partition(_BEFORE)
    sides = tuple(installations.parse(content))
    own = installations.preferred(sides)
    return HookFile(os.fsdecode(kept), own.python, own.ask, version.decode("ascii", "replace"), own.release, sides)


def additions(path: str) -> bytes:
    """What others have appended to our hook at ``path``. Empty for any other file."""
    found = read(path)
    if found is None:
        return b""
    content = files.read(path, _MAX_BYTES)
    for end in _ENDS:
        if last_line := end.search(content):
            added = content[last_line.end() :]
            return added if added.strip() else b""
    return b""


def state(path: str, wanted: bytes) -> str:
    """How the hook at ``path`` stands.

    ``current``; ``outdated``: ours and at work, but not as we would write it now; ``broken``: ours, and it cannot
    work; ``foreign``: somebody else's; ``missing``.
    """
    ours = read(path)
    if ours is None:
        return "foreign" if os.path.lexists(path) else "missing"
    if not ours.works or not os.access(path, os.X_OK):
        return "broken"
    return "current" if holds(path, wanted + additions(path)) else "outdated"


def holds(path: str, wanted: bytes) -> bool:
    """Does the hook at ``path`` have this text? It may name another Git than PATH has now, if that still runs."""
    found = read(path)
    if found is None:
        return False
    named_git = installations.preferred(found.sides).git
    if os.access(named_git, os.X_OK):
        wanted = _with_git(wanted, named_git)
    return files.holds(path, wanted, 0o755)


def _with_git(hook: bytes, program: str) -> bytes:
    """Change the Git that the text of a hook names for this installation."""
    sides = installations.parse(hook)
    own = installations.preferred(sides)
    if own == sides[0]:
        return hook.replace(b"\ngit=" + quoted(own.git), b"\ngit=" + quoted(program), 1)
    return hook.replace(_call(own), _call(own._replace(git=program)), 1)


def _call(side: Installation) -> bytes:
    """The line by which a hook names one more installation."""
    return b"also %s\n" % b" ".join(map(quoted, side))


# Behind the name of the directory of hooks.
_KEPT = ".kept-by-synapse-git"
# Names under which lefthook and pre-commit put aside what they find, which may then be ours.
_ASIDE = (".old", ".legacy")
# What these two write into their own hooks.
_SIGNATURES = (b"generated by pre-commit", b"lefthook")
# What they look for to recognise them.
_TOOL_MARK = re.compile(rb"(?<=pre-commit\.com\n# ID: )[0-9a-f]{32}|LEFTHOOK(?=_VERBOSE)")


class Hook:
    """The hook ``name`` in ``directory``. ``stands_in``: ``core.hooksPath`` leads there, in place of another."""

    def __init__(self, directory: str, name: str, env: Mapping[str, str], *, stands_in: bool = False) -> None:
        self._here = directory if stands_in else ""
        self._directory = directory
        self._env = env
        self.name = name

    @property
    def path(self) -> str:
        return f"{self._directory}/{self.name}"

    def kept(self) -> str:
        """The name of the file that our hook runs next; '' if it runs none, or there is no hook of ours."""
        ours = read(self.path)
        return ours.kept if ours and os.path.lexists(f"{self._directory}/{ours.kept}") else ""

    def chained(self) -> bool:
        """Does a hook of others run after ours? One that is not executable is passed over, as Git does."""
        kept = self.kept()
        return bool(kept) and os.access(f"{self._directory}/{kept}", os.X_OK)

    def install(self) -> bool:
        """Put ours in place, or bring it up to date; was that a change? Raises: OSError, where it cannot be written."""
        settled = self._settle_aside()
        self._drop_superseded()
        if read(self.path):
            kept = self.kept()
        elif os.path.lexists(self.path):
            kept = self._keep(self.path)
        else:
            # A run that was interrupted between two renames left the hook in the other place only.
            kept = next((kept for kept in self._places() if os.path.lexists(f"{self._directory}/{kept}")), "")
        return files.write(self.path, self._text(kept) + additions(self.path), 0o755) or settled

    def _text(self, kept: str) -> bytes:
        """A tool that is installed again moves an unknown hook aside. If that name is taken, lefthook fails, and
        pre-commit overwrites the file. So ours then bears the tool's mark, and is simply replaced.
        """
        is_taken = any(os.path.lexists(self.path + suffix) for suffix in _ASIDE)
        wraps = _tool_mark(f"{self._directory}/{kept}") if kept and is_taken else ""
        return text(self._env, kept=kept, here=self._here, wraps=wraps, sides=self.sides())

    def sides(self) -> list[Installation]:
        """The installations that ours is to name. If it was replaced, the hooks beside it still have them."""
        own = own_installation(self._env)
        if not self._here:  # each side has stand-ins of its own
            for name in (self.name, *USUAL):
                if found := read(f"{self._directory}/{name}"):
                    return installations.with_own(found.sides, own, os.path.dirname(self._directory))
        return [own]

    def _places(self) -> list[str]:
        """Where a hook may be kept, best first, seen from the directory of hooks."""
        beside = f"../{os.path.basename(self._directory)}{_KEPT}"
        return [f"{beside}{f'-{number}' if number > 1 else ''}/{self.name}" for number in range(1, 100)]

    def _keep(self, path: str) -> str:
        """Give the hook at ``path`` a second name that it keeps; that name, seen from the directory of hooks."""
        if os.path.isdir(path) and not os.path.islink(path):
            raise CheckoutError(f"{path} is a directory, where a hook should be. Move it away and try again")
        for kept in self._places():
            target = f"{self._directory}/{kept}"
            if not os.path.lexists(target):
                os.makedirs(os.path.dirname(target), exist_ok=True)
                _copy_name(path, target)
                return kept
            if _same(path, target):
                return kept
        raise CheckoutError(f"too many directories {self._directory}{_KEPT}-…; remove those that are not needed")

    def uninstall(self) -> bool:
        """Put back what was there, also where another tool has moved ours; was that a change?

        Raises: OSError, where it cannot be written.
        """
        changed = self._restore(self.path)
        changed = self._settle_aside() or changed
        self._drop_superseded()
        for leftover in self._leftovers():
            os.unlink(leftover)
        return changed

    def _settle_aside(self) -> bool:
        """Where another tool has moved ours aside, put there what it would have found without us."""
        ours = read(self.path)
        current = f"{self._directory}/{ours.kept}" if ours else self.path
        changed = False
        for suffix in _ASIDE:
            aside = read(self.path + suffix)
            kept = aside and aside.kept and f"{self._directory}/{aside.kept}"
            if aside and kept and kept != current and _of_one_tool(kept, current):
                # The tool has come twice: without us it would have replaced its own hook, not moved it aside.
                os.unlink(kept)
            elif aside and kept == current:
                os.unlink(self.path + suffix)
            changed = self._restore(self.path + suffix) or changed
        return changed

    def _drop_superseded(self) -> None:
        """A tool that took ours for its own has replaced or deleted it. It meant its hook that we keep."""
        if read(self.path):
            return
        for place in _kept_places(self._directory):
            kept = f"{place}/{self.name}"
            is_replaced = not os.path.lexists(self.path) or _of_one_tool(kept, self.path)
            if is_replaced and _tool_mark(kept) and not _same(kept, self.path):
                os.unlink(kept)

    def _leftovers(self) -> list[str]:
        """What an interrupted installation left: drafts, and second names of a hook that is in its place."""
        seconds = [f"{place}/{self.name}" for place in _kept_places(self._directory)]
        drafts = [self.path + files.DRAFT] if os.path.lexists(self.path + files.DRAFT) else []
        return drafts + [path for path in seconds if _same(self.path, path)]

    def _restore(self, path: str) -> bool:
        ours = read(path)
        if not ours:
            return False
        kept = f"{self._directory}/{ours.kept}"
        added = additions(path)
        if ours.kept and os.path.lexists(kept):
            os.rename(kept, path)
            if added:  # where they would have gone without us
                with open(path, "ab") as file:
                    file.write(b"\n" + added)
        elif added:
            files.write(path, b"#!/bin/sh\n" + added, 0o755)
        else:
            os.unlink(path)
        return True

    def state(self) -> str:
        """As `state`."""
        return state(self.path, self._text(self.kept()))


def sync_links(directory: str, names: Collection[str] = OURS) -> None:
    """Have links where hooks are kept lead to what lies beside them in ``directory``; none where none are kept.

    ``names``: the hooks there that may be ours. Raises: OSError, where it cannot be written.
    """
    back = f"../{os.path.basename(directory)}/"
    entries = os.listdir(directory) if os.path.isdir(directory) else []
    others = {entry for entry in entries if entry not in names and not entry.endswith(".sample")}
    for place in _kept_places(directory):
        links = {entry for entry in os.listdir(place) if _leads(f"{place}/{entry}", back + entry)}
        hooks = set(os.listdir(place)) - links
        # Also where there is none yet: a hook may look for such a directory of its own at any time.
        wanted = others | {f"{hook}.d" for hook in hooks}
        for entry in links if not hooks else links - wanted:
            os.unlink(f"{place}/{entry}")
        if not hooks:
            os.rmdir(place)
            continue
        for entry in wanted - links - hooks:
            os.symlink(back + entry, f"{place}/{entry}")


def _kept_places(directory: str) -> list[str]:
    parent, name = os.path.split(directory)
    return [f"{parent}/{entry}" for entry in sorted(os.listdir(parent)) if entry.startswith(name + _KEPT)]


def _leads(path: str, target: str) -> bool:
    return os.path.islink(path) and os.readlink(path) == target


def _copy_name(source: str, target: str) -> None:
    """Let ``target`` be what ``source`` is, without a moment in which ``source`` is not."""
    if os.path.islink(source):
        os.symlink(os.readlink(source), target)
        return
    try:
        os.link(source, target)
    except OSError:  # a file system without hard links
        os.rename(source, target)


def _tool_mark(path: str) -> str:
    """'' unless pre-commit or lefthook has generated the file."""
    try:
        found = _TOOL_MARK.search(files.read(path, _READ))
    except OSError:
        return ""
    return found[0].decode() if found else ""


def _of_one_tool(one: str, other: str) -> bool:
    try:
        contents = [files.read(path, _READ) for path in (one, other)]
    except OSError:
        return False
    return any(all(signature in content for content in contents) for signature in _SIGNATURES)


def _same(one: str, other: str) -> bool:
    """Are these two names of one file, or links to the same place?"""
    if os.path.islink(one) or os.path.islink(other):
        return os.path.islink(one) and os.path.islink(other) and os.readlink(one) == os.readlink(other)
    return os.path.lexists(one) and os.path.lexists(other) and os.path.samefile(one, other)
