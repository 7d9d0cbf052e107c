"""The include in a repository's configuration that leads Git to hooks in the user's data directory.

It names either the file of the repository's `stand_ins`, which sets ``core.hooksPath``, or that of the ``configured``
hooks, which Git 2.54 and newer runs wherever ``core.hooksPath`` leads. Global and system files are never written.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Mapping, Sequence

from synapse_git.base import files, hub_process, layout
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import git
from synapse_hooks.git import hook_files

KEY = "core.hooksPath"
_SINCE = (2, 54)
_ROOTS_HOME = "/root/"
_CONTAINER_MARKS = ("/.dockerenv", "/run/.containerenv")
_NOTE = b"# synapse-git 1: its guard. `synapse-git uninstall` takes these lines out."
# Said of a block that had to end the line before it first.
_JOINED = b" (And the end of the line before.)"
_BLOCK = re.compile(
    rb"(\n?)(" + re.escape(_NOTE) + rb"(" + re.escape(_JOINED) + rb")?\n)(\[include.*\]\n)(\tpath = [^\n]*\n)"
)
# The next thing that Git would read in the section: anything but blank lines, comments and the end.
_MORE = re.compile(rb"(?:[ \t]*(?:[#;][^\n]*)?\n)*[ \t]*[^\[\s#;]")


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
    text, config = hook_files.text(env), configured_config(env)
    try:
        os.makedirs(here, mode=0o755, exist_ok=True)
        names = [name for name in hook_files.DECISIVE if files.write(f"{here}/{name}", text, 0o755)]
        return names + ([config] if files.write(config, settings, 0o644) else [])
    except OSError as error:
        raise CheckoutError(f"cannot write {error.filename or here}: {error.strerror}") from error


def leading_to(directory: str, env: Mapping[str, str]) -> bytes:
    """The text of a configuration file that has Git run the hooks in ``directory``, and the configured ones."""
    hooks_path = b"[core]\n\thooksPath = " + value(os.fsencode(directory)) + b"\n"
    return hooks_path + b"[include]\n" + _line(configured_config(env))


def switch_on(path: str, included: str, keep: Sequence[str] = ()) -> bool:
    """Have the config file ``path`` end with an include of the file ``included``; was that a change?

    It replaces our other includes there, except those of the files ``keep``.
    """
    section = _heading(path, included) + _line(included)
    return edit(path, lambda content: _appended(_only(content, keep), section))


def switch_off(path: str, keep: Sequence[str] = ()) -> bool:
    """Take exactly those bytes out of ``path`` that `switch_on` added, but the includes ``keep``; were there any?"""
    if _all_included(path) == list(keep):
        return False
    return edit(path, lambda content: _only(content, keep))


def included(path: str) -> str:
    """The file that `switch_on` has made ``path`` include, of several that of this side; '' if there is none."""
    return max(reversed(_all_included(path)), key=lambda file: os.path.isdir(_data_dir_of(file)), default="")


def of_other_sides(path: str, env: Mapping[str, str]) -> list[str]:
    """The includes of a container or a host that shares the repository. Git skips an include that it cannot find."""
    own = hub_process.data_dir(env)
    return [file for file in _all_included(path) if _data_dir_of(file) != own and not os.path.isdir(_data_dir_of(file))]


def _data_dir_of(included: str) -> str:
    return re.sub(r"/repositories/[0-9a-f]+$", "", os.path.dirname(included))


def _all_included(path: str) -> list[str]:
    try:
        with open(path, "rb") as file:
            blocks = _BLOCK.finditer(file.read())
    except FileNotFoundError:
        return []
    return list(map(_file_of, blocks))


def _file_of(block: re.Match[bytes]) -> str:
    quoted = block[5].removeprefix(b"\tpath = ").strip()
    return os.fsdecode(re.sub(rb'\\(.)|"', rb"\1", quoted))


def _heading(path: str, included: str) -> bytes:
    """The section for an include in ``path``. That of a container's root applies only below its mount point.

    The host has a /root too, and every Git command there would fail on an include that it may not look for.
    """
    if included.startswith(_ROOTS_HOME) and any(map(os.path.exists, _CONTAINER_MARKS)):
        mount = next(filter(os.path.ismount, layout.upwards(os.path.realpath(path).partition("/.git/")[0])))
        if mount != "/":
            pattern = re.sub(rb"[*?[\\]", rb"\\\g<0>", os.fsencode(mount))
            return b"[includeIf %s]\n" % value(b"gitdir:%s/" % pattern)
    return b"[include]\n"


def _only(content: bytes, keep: Sequence[str]) -> bytes:
    """``content`` with no other includes of ours than ``keep``."""
    result = _cut(content)
    for block in _BLOCK.finditer(content):
        if _file_of(block) in keep:
            result = _appended(result, block[4] + block[5])
    return result


def _appended(content: bytes, section: bytes) -> bytes:
    if content and not content.endswith(b"\n"):
        return content + b"\n" + _NOTE + _JOINED + b"\n" + section
    return content + _NOTE + b"\n" + section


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
