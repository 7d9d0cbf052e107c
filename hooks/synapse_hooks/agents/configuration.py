"""An agent's configuration file: our entries in it, put there and taken out without touching what else it holds."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any

from synapse_git.agents.own_hooks import LAUNCHER, SCRIPT_START
from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import digests, files, hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format
from synapse_hooks.agents import newer_events
from synapse_hooks.agents.json_hooks import JsonHooks
from synapse_hooks.git import hook_files

# A record holds a settings file's text before and after the installation. Releases 0.1.0 and 0.2.0 wrote no marker,
# and ignore it.
RECORD = Format(version=1, max_bytes=256 << 20)
_MODE = 0o644


def content(harness: str, left_out: Collection[str] = ()) -> JsonHooks | Script:
    """What is ours in the configuration of ``harness``. ``left_out``: events that get no entry."""
    return Script(harness) if PROGRAMS[harness].script else JsonHooks(harness, left_out)


def fitting_content(harness: str, env: Mapping[str, str]) -> JsonHooks | Script:
    """The `content` for the version of the agent that is on this machine. This may start its program."""
    return content(harness, newer_events.unknown_to(PROGRAMS[harness], env))


def launcher(env: Mapping[str, str]) -> str:
    """The file that every agent starts: the same script as for Git's hooks. Raises: CheckoutError."""
    return f"{folder(env)}/{LAUNCHER}"


def folder(env: Mapping[str, str]) -> str:
    """Spelled alike in the configuration of every machine, and the same for every process. Raises: CheckoutError."""
    base = env.get("XDG_DATA_HOME") or hub_process.home(env).rstrip("/") + "/.local/share"
    if not os.path.isabs(base):
        raise CheckoutError(f"XDG_DATA_HOME={base} is relative. Set it to an absolute path, or unset it")
    return f"{base.rstrip('/')}/{hub_process.APP}"


def install_launcher(env: Mapping[str, str]) -> bool:
    """Put it in place; was that a change? Raises: OSError, and as `launcher`."""
    os.makedirs(folder(env), exist_ok=True)
    return files.write(launcher(env), hook_files.text(env), 0o755)


def launcher_works(env: Mapping[str, str]) -> bool:
    """Is it there, and does it start this installation?"""
    return hook_files.holds(launcher(env), hook_files.text(env))


def records(env: Mapping[str, str]) -> list[str]:
    """The paths of all records, one for each file that we have put hooks into."""
    return sorted(glob.glob(f"{glob.escape(folder(env))}/agents/*.record"))


class Configuration:
    """The file at ``path``, which may be missing, of ``harness``."""

    def __init__(self, harness: str, path: str, env: Mapping[str, str]) -> None:
        self.path = path
        self._harness = harness
        self._content = content(harness)
        self._target = os.path.realpath(path)  # a link stays a link
        self._env = env
        mark = digests.of("sha256", os.fsencode(self._target)).hex()[:16]
        self._record = f"{folder(env)}/agents/{mark}.record"
        # Where the file is as it was before the last change, '' if there was none.
        self.copy = ""

    def state(self) -> tuple[str, str]:
        """How it stands: ``installed``, ``outdated``, ``missing`` or ``broken``, and what is amiss, in words.

        The hooks count as installed with or without the agent's newer events, so that no program has to be started.
        """
        try:
            found = self._understood(self._content.state, self._read() or "")
            if found == "outdated" and self.missing_newer_events():
                found = "installed"
        except CheckoutError as error:
            return "broken", str(error)
        if found == "installed" and not launcher_works(self._env):
            return "outdated", f"{launcher(self._env)} is missing or of another installation"
        return found, "it is of another version" if found == "outdated" else ""

    @cached_property
    def wanted(self) -> JsonHooks | Script:
        """What `install` puts there."""
        return fitting_content(self._harness, self._env)

    def missing_newer_events(self) -> list[str]:
        """List the events that it lacks, if it has exactly the hooks for an older version. Raises: CheckoutError."""
        newer = PROGRAMS[self._harness].newer_events
        for first in newer.values():
            missing = [event for event in newer if newer[event].since >= first.since]
            if self._holds(content(self._harness, missing)):
                return missing
        return []

    def fits_version(self) -> bool:
        """Does it have exactly the hooks for the agent's version on this machine? Raises: CheckoutError."""
        return self._holds(self.wanted)

    def _holds(self, hooks: JsonHooks | Script) -> bool:
        return self._understood(hooks.state, self._read() or "") == "installed"

    @property
    def was_installed(self) -> bool:
        """Did we put hooks there, and never take them out?"""
        return os.path.exists(self._record)

    def only_lacks(self) -> bool:
        """Would `install` only add entries to a file that is outdated? Raises: CheckoutError."""
        return isinstance(self.wanted, JsonHooks) and self.wanted.only_lacks(self._read() or "")

    def install(self) -> bool:
        """Have our entries in it; was that a change?

        Raises: CheckoutError, where the file is no JSON or cannot be written, or its record has a newer format.
        Nothing was changed then.
        """
        self._check_writable()
        with hook_files.locked(os.path.dirname(self._record)):
            made = RECORD.read(self._record)
            launched = install_launcher(self._env)
            if self.state()[0] == "installed" and self.fits_version():
                self._remember(made)
                return launched
            text = self._read()
            before = self._without(text, made)
            # Codex trusts each entry by its text and position, the user's own too, and skips changed ones silently.
            keeps_entries = self._understood(self._content.state, text or "") == "outdated" and self.only_lacks()
            after = self._understood(self.wanted.put, (text if keeps_entries else before) or "")
            self._remember({"before": before, "after": after})
            os.makedirs(os.path.dirname(self._target), exist_ok=True)
            self._write(text, after)
            return True

    def uninstall(self) -> bool:
        """Have it as if we had never been there, and gone if we made it; was that a change? Raises as `install`."""
        self._check_writable()
        with hook_files.locked(os.path.dirname(self._record)):
            made = RECORD.read(self._record)
            text = self._read()
            changed = self._understood(self._content.state, text or "") != "missing"
            if changed:
                self._write(text, self._without(text, made))
            files.remove(self._target + files.DRAFT)
            if made and not os.path.lexists(self._target):
                with suppress(OSError):  # as far as they are empty
                    os.removedirs(os.path.dirname(self._target))
            self.forget()
            return changed

    def forget(self) -> None:
        """Delete the file's record, and with the last record the launcher. Raises: OSError."""
        files.remove(self._record)
        if not records(self._env) and not os.path.isdir(f"{folder(self._env)}/claude-plugin"):
            files.remove(launcher(self._env))

    def _without(self, text: str | None, made: Mapping[str, Any]) -> str | None:
        """``text`` as it would be without us: to the byte as it was, if nobody wrote into it since."""
        if text is None or self._understood(self._content.state, text) == "missing":
            return text
        before: str | None = made.get("before")
        if text == made.get("after"):
            return before
        if before is not None:  # the file is the user's, however little is left in it
            return self._understood(self._content.cut, text)
        return self._understood(self._content.take, text) or None

    def _understood(self, read: Callable[..., str], *arguments: Any) -> str:
        """What ``read`` makes of the content. Raises: CheckoutError, naming the file."""
        try:
            return read(*arguments)
        except CheckoutError as error:
            raise CheckoutError(f"{self.path}: {error}. Fix it; nothing was changed") from None

    def _read(self) -> str | None:
        try:
            with open(self._target, "rb") as file:
                raw = file.read()
        except FileNotFoundError:
            return None
        except OSError as error:
            raise CheckoutError(f"cannot read {self.path}: {error.strerror}. Make it readable") from error
        try:
            return raw.decode()
        except UnicodeDecodeError as error:
            line = raw.count(b"\n", 0, error.start) + 1
            raise CheckoutError(
                f"{self.path} is not UTF-8, line {line}. Save it as UTF-8; nothing was changed"
            ) from None

    def _check_writable(self) -> None:
        """Raises: CheckoutError. Whoever made it read-only meant it, also where a rename would go past that."""
        for path in (self._target, os.path.dirname(self._target)):
            while not os.path.lexists(path):
                path = os.path.dirname(path)
            if not os.access(path, os.W_OK):
                raise CheckoutError(f"cannot write {path}: it is read-only. Make it writable; nothing was changed")

    def _write(self, before: str | None, after: str | None) -> None:
        """Replace the content, where None is no file."""
        if self._read() != before:
            raise CheckoutError(f"{self.path} was changed by somebody else just now. Try again")
        if before:
            kept = digests.of("sha256", before.encode()).hex()[:8]
            self.copy = f"{os.path.dirname(self._record)}/{kept}-{os.path.basename(self._target)}"
            files.write(self.copy, before.encode(), 0o600)
        if after is not None:
            mode = _MODE if before is None else os.stat(self._target).st_mode & 0o7777
            files.write(self._target, after.encode(), mode)
        elif before is not None:
            os.unlink(self._target)

    def _remember(self, made: Mapping[str, Any]) -> None:
        RECORD.write(self._record, {**made, "file": os.fsencode(self._target).decode("utf-8", "replace")})


class Script:
    """The plugin for ``harness``, which is a file of its own. Same methods as `JsonHooks`."""

    def __init__(self, harness: str) -> None:
        self._harness = harness
        with open(f"{os.path.dirname(os.path.abspath(__file__))}/{PROGRAMS[harness].script}", encoding="utf-8") as file:
            self._wanted = file.read()

    def text(self) -> str:
        return self._wanted

    def state(self, text: str) -> str:
        text = text.removeprefix("\ufeff").replace("\r\n", "\n")  # as an editor or Git's autocrlf may leave it
        if text.strip() and not text.startswith(SCRIPT_START):
            raise CheckoutError("it is not ours")
        # An upgrade tries each agent on each recorded file, and must not replace one agent's plugin with another's.
        if text.strip() and not re.search(rf"\b{self._harness}\b", text):
            raise CheckoutError("it is our plugin for another coding agent")
        return "installed" if text == self._wanted else "outdated" if text.strip() else "missing"

    def put(self, _text: str) -> str:
        return self._wanted

    def cut(self, _text: str) -> str:
        return ""

    def take(self, _text: str) -> str:
        return ""
