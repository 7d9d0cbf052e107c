"""Hooks of the user's own, to which a repository's configuration leads: ``core.hooksPath`` in a file that it includes.

``hooks`` stands in where ``core.hooksPath`` is set, and runs what it displaced. ``configured`` is for Git 2.54 and
newer, which looks for hooks in its configuration too, whatever leads past the others. Neither knows a repository, so
that moving one does not switch its guard off. Files that belong to the user or the machine are never written.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Iterable, Mapping, Sequence

from synapse_git.base import files, hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import git
from synapse_hooks.git import hook_files

KEY = "core.hooksPath"
_SINCE = (2, 54)
_NOTE = b"# synapse-git 1: its guard. `synapse-git uninstall` takes these lines out."
# Said of a block that had to end the line before it first.
_JOINED = b" (And the end of the line before.)"
_BLOCK = re.compile(
    rb"(\n?)(" + re.escape(_NOTE) + rb"(" + re.escape(_JOINED) + rb")?\n)(\[include\]\n)(\tpath = [^\n]*\n)"
)
# The next thing that Git would read in the section: anything but blank lines, comments and the end.
_MORE = re.compile(rb"(?:[ \t]*(?:[#;][^\n]*)?\n)*[ \t]*[^\[\s#;]")


def directory(env: Mapping[str, str]) -> str:
    """The hooks that stand in for those of any repository of this user."""
    return hub_process.data_dir(env) + "/hooks"


def config(env: Mapping[str, str]) -> str:
    """The file to include where ``core.hooksPath`` is set."""
    return hub_process.data_dir(env) + "/hooks.gitconfig"


def configured_directory(env: Mapping[str, str]) -> str:
    """The hooks that Git's configuration names. They ask, and run nothing else."""
    return hub_process.data_dir(env) + "/configured"


def configured_config(env: Mapping[str, str]) -> str:
    """The file to include where ``core.hooksPath`` is not set."""
    return hub_process.data_dir(env) + "/configured.gitconfig"


def git_reads_hooks(env: Mapping[str, str]) -> bool:
    """Does the Git that is found here look for hooks in its configuration?"""
    said = git.run(["version"], git.scrubbed(env)).decode("ascii", "replace")
    numbers = said.removeprefix("git version ").split(".")[:2]
    return len(numbers) == 2 and all(map(str.isdigit, numbers)) and tuple(map(int, numbers)) >= _SINCE


def write_configured(env: Mapping[str, str]) -> list[str]:
    """Make the hooks that Git's configuration names, and the file to include; what was written.

    Raises: CheckoutError, where they cannot be written.
    """
    here = configured_directory(env)
    # The shell that Git may start for it must not stand between: the hook asks for its parent.
    settings = b"".join(
        b'[hook "synapse-git-%s"]\n\tevent = %s\n\tcommand = %s\n'
        % (name.encode(), name.encode(), value(b'exec %s "$@"' % hook_files.quoted(f"{here}/{name}")))
        for name in hook_files.DECISIVE
    )
    return _write(here, {name: hook_files.text(env) for name in hook_files.DECISIVE}, configured_config(env), settings)


def write_hooks(env: Mapping[str, str], names: Iterable[str]) -> list[str]:
    """Make the hooks ``names`` that stand in for others, and the file to include; what was written. Raises as above."""
    here = directory(env)
    settings = b"[core]\n\thooksPath = " + value(os.fsencode(here)) + b"\n"
    settings += b"[include]\n" + _line(configured_config(env))
    text = hook_files.text(env, here=here)
    return write_configured(env) + _write(here, dict.fromkeys(names, text), config(env), settings)


def _write(here: str, hooks: Mapping[str, bytes], included: str, settings: bytes) -> list[str]:
    try:
        os.makedirs(here, mode=0o755, exist_ok=True)
        names = [name for name, text in hooks.items() if files.write(f"{here}/{name}", text, 0o755)]
        return names + ([included] if files.write(included, settings, 0o644) else [])
    except OSError as error:
        raise CheckoutError(f"cannot write {error.filename or here}: {error.strerror}") from error


def switch_on(path: str, included: str) -> bool:
    """Have the config file ``path`` end with an include of the file ``included``; was that a change?"""

    def append(content: bytes) -> bytes:
        content = _cut(content)
        joined = bool(content) and not content.endswith(b"\n")
        note = (b"\n" if joined else b"") + _NOTE + (_JOINED if joined else b"")
        return content + note + b"\n[include]\n" + _line(included)

    return edit(path, append)


def switched_on(path: str, included: str) -> bool:
    """Does the config file ``path`` have that include?"""
    try:
        with open(path, "rb") as file:
            return _line(included) in [line for *_, line in _BLOCK.findall(file.read())]
    except FileNotFoundError:
        return False


def switch_off(path: str) -> bool:
    """Take exactly those bytes out of ``path`` that `switch_on` added; were there any?"""
    try:
        with open(path, "rb") as file:
            if _NOTE not in file.read():
                return False
    except FileNotFoundError:
        return False
    return edit(path, _cut)


def _cut(content: bytes) -> bytes:
    while found := _BLOCK.search(content):
        newline, _, joined, section, _ = found.groups()
        rest = content[found.end() :]
        # What Git or a person has since put into this section keeps its heading.
        kept = (b"" if joined else newline) + (section if _MORE.match(rest) else b"")
        content = content[: found.start()] + kept + rest
    return content


def _line(included: str) -> bytes:
    return b"\tpath = " + value(os.fsencode(included)) + b"\n"


# ---- what core.hooksPath says ----


def settings(cwd: str, env: Mapping[str, str]) -> list[tuple[str, str]]:
    """All directories that hold in ``cwd``, weakest first, each with its scope, as ``local``; the last one counts.

    Raises: CheckoutError, where Git cannot read its configuration.
    """
    fields = _ask(["-C", cwd, "config", "--show-scope", "--type=path", "-z", "--get-all", KEY], env)
    return list(zip(fields[::2], fields[1::2], strict=True))


def in_file(path: str, env: Mapping[str, str]) -> list[str]:
    """All values that the configuration file ``path`` brings, with what it includes."""
    if not os.path.exists(path):
        return []
    return _ask(["config", "--file", path, "--includes", "--type=path", "-z", "--get-all", KEY], env)


def _ask(arguments: Sequence[str], env: Mapping[str, str]) -> list[str]:
    status, output, complaint = git.ask(arguments, git.scrubbed(env))
    if status > 1:
        raise CheckoutError(f"git cannot read its configuration: {complaint.removeprefix('fatal: ')}")
    return [os.fsdecode(field) for field in output.split(b"\0")[:-1]]


# ---- change a configuration file the way Git does: locked, whole, its mode kept ----

_PATIENCE_S = 2.0
_POLL_S = 0.02


def edit(path: str, change: Callable[[bytes], bytes]) -> bool:
    """Replace the content of ``path`` by ``change`` of it; was that a change? A missing file counts as empty.

    Raises: CheckoutError, where it cannot be written, or somebody else keeps it locked.
    """
    target = os.path.realpath(path)  # a link stays a link, as under Git
    lock = target + ".lock"
    try:
        descriptor = _locked(lock)
        try:
            with open(descriptor, "wb") as file:
                before, mode = _read(target)
                after = change(before)
                file.write(after)
                file.flush()
                os.fchmod(file.fileno(), mode)
                os.fsync(file.fileno())
        except BaseException:
            os.unlink(lock)
            raise
        if after == before:
            os.unlink(lock)
        else:
            os.rename(lock, target)
        return after != before
    except OSError as error:
        raise CheckoutError(f"cannot change {target}: {error.strerror}. Make it writable") from error


def value(text: bytes) -> bytes:
    """``text`` as the value of a key."""
    return b'"' + text.replace(b"\\", b"\\\\").replace(b'"', b'\\"') + b'"'


def _locked(path: str) -> int:
    """Take Git's own lock, the file that is to take the other's place."""
    patience = time.monotonic() + _PATIENCE_S
    while True:
        try:
            return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        except FileExistsError:
            if time.monotonic() > patience:
                raise CheckoutError(f"{path} exists: another git command is at work. If none is, remove it") from None
            time.sleep(_POLL_S)


def _read(path: str) -> tuple[bytes, int]:
    try:
        with open(path, "rb") as file:
            return file.read(), os.fstat(file.fileno()).st_mode & 0o7777
    except FileNotFoundError:
        return b"", 0o644
