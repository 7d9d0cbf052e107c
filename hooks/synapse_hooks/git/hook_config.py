"""Manage the ``[include]`` in a repository's Git configuration that leads to hooks in the user's data directory.

The included file is one of two kinds. The file of the repository's `stand_ins` sets ``core.hooksPath`` to a directory
of our hooks. The other file declares the "configured" hooks in ``[hook]`` sections. Git 2.54 and newer runs such hooks
whatever ``core.hooksPath`` says. Git's global and system configuration files are never written.

A repository may be shared between a host and a container. Each is a "side" with its own installation and include.
"""

import os
import re
import time
from collections.abc import Callable, Mapping, Sequence

from synapse_git.base import files, hub_process, layout
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import git
from synapse_hooks.git import hook_files

KEY = "core.hooksPath"
_CONFIGURED_HOOKS_SINCE = (2, 54)
_ROOTS_HOME = "/root/"
_CONTAINER_MARKS = ("/.dockerenv", "/run/.containerenv")
_NOTE = b"# synapse-git 1: its guard. `synapse-git uninstall` takes these lines out."
# Added to the note if the file did not end with a newline and we had to add one. Uninstalling then removes that newline
# too.
_JOINED = b" (And the end of the line before.)"
# One of our includes. The groups: a newline before it, the note's line, `_JOINED`, the heading, and the `path` line.
_BLOCK = re.compile(
    rb"(\n?)(" + re.escape(_NOTE) + rb"(" + re.escape(_JOINED) + rb")?\n)(\[include.*\]\n)(\tpath = [^\n]*\n)"
)
# Matches if the section has another setting, perhaps after blank lines and comments.
_ANOTHER_SETTING = re.compile(rb"(?:[ \t]*(?:[#;][^\n]*)?\n)*[ \t]*[^\[\s#;]")


def configured_directory(env: Mapping[str, str]) -> str:
    """Return the directory of the hooks that Git's configuration names. They run our check, and no other hook."""
    return hub_process.data_dir(env) + "/configured"


def configured_config(env: Mapping[str, str]) -> str:
    """Return the file that a repository includes if ``core.hooksPath`` is not set."""
    return hub_process.data_dir(env) + "/configured.gitconfig"


def git_reads_hooks(env: Mapping[str, str]) -> bool:
    """Return true if the Git on this PATH is new enough to run hooks that its configuration names."""
    printed = git.run(["version"], git.scrubbed(env)).decode("ascii", "replace")
    numbers = printed.removeprefix("git version ").split(".")[:2]
    return len(numbers) == 2 and all(map(str.isdigit, numbers)) and tuple(map(int, numbers)) >= _CONFIGURED_HOOKS_SINCE


def write_configured(env: Mapping[str, str]) -> list[str]:
    """Write the configured hooks and the file that declares them. Return the names of those that changed.

    Raises: CheckoutError, if they cannot be written.
    """
    directory = configured_directory(env)
    # Git may run the command through a shell. `exec` replaces that shell, because the hook assumes that its parent
    # process is Git.
    settings = b"".join(
        b'[hook "synapse-git-%s"]\n\tevent = %s\n\tcommand = %s\n'
        % (name.encode(), name.encode(), value(b'exec %s "$@"' % hook_files.quoted(f"{directory}/{name}")))
        for name in hook_files.DECISIVE
    )
    text, config = hook_files.text(env), configured_config(env)
    try:
        os.makedirs(directory, mode=0o755, exist_ok=True)
        names = [name for name in hook_files.DECISIVE if files.write(f"{directory}/{name}", text, 0o755)]
        return names + ([config] if files.write(config, settings, 0o644) else [])
    except OSError as error:
        raise CheckoutError(f"cannot write {error.filename or directory}: {error.strerror}") from error


def leading_to(directory: str, env: Mapping[str, str]) -> bytes:
    """Return a configuration file that makes Git run the hooks in ``directory``, and also the configured hooks."""
    hooks_path = b"[core]\n\thooksPath = " + value(os.fsencode(directory)) + b"\n"
    return hooks_path + b"[include]\n" + _line(configured_config(env))


def switch_on(path: str, included: str, keep: Sequence[str] = ()) -> bool:
    """Make the configuration file ``path`` end with an include of ``included``. Return true if the file changed.

    Our other includes are removed, except those of the files in ``keep``.
    """
    section = _heading(path, included) + _line(included)
    return edit(path, lambda content: _appended(_with_only_includes(content, keep), section))


def switch_off(path: str, keep: Sequence[str] = ()) -> bool:
    """Remove exactly the bytes that `switch_on` has added to ``path``. Return true if the file changed.

    The includes of the files in ``keep`` stay.
    """
    if _all_included(path) == list(keep):
        return False
    return edit(path, lambda content: _with_only_includes(content, keep))


def included(path: str) -> str:
    """Return the file that `switch_on` has made ``path`` include, or '' if there is none.

    Of several, prefer the last one whose data directory exists on this side.
    """
    return max(reversed(_all_included(path)), key=lambda file: os.path.isdir(_data_dir_of(file)), default="")


def of_other_sides(path: str, env: Mapping[str, str]) -> list[str]:
    """Return the files that ``path`` includes for a container or a host that shares the repository.

    They do no harm here, since Git skips an include that it cannot find.
    """
    own = hub_process.data_dir(env)
    return [file for file in _all_included(path) if _data_dir_of(file) != own and not os.path.isdir(_data_dir_of(file))]


def _data_dir_of(included: str) -> str:
    """Return the data directory that holds the file ``included``, directly or in a repository's own folder."""
    return re.sub(r"/repositories/[0-9a-f]+$", "", os.path.dirname(included))


def _all_included(path: str) -> list[str]:
    content, _ = _read(path)
    return list(map(_file_of, _BLOCK.finditer(content)))


def _file_of(block: re.Match[bytes]) -> str:
    quoted = block[5].removeprefix(b"\tpath = ").strip()
    return os.fsdecode(re.sub(rb'\\(.)|"', rb"\1", quoted))


def _heading(path: str, included: str) -> bytes:
    """Return the section heading for an include of ``included`` in the configuration file ``path``."""
    # Say root installs in a container, so the included file is under /root. The host has a /root too, which its user
    # may not enter, so every Git command on the host would fail on this include. Limit the include to repositories
    # below the container's mount point.
    if included.startswith(_ROOTS_HOME) and any(map(os.path.exists, _CONTAINER_MARKS)):
        mount = next(filter(os.path.ismount, layout.upwards(os.path.realpath(path).partition("/.git/")[0])))
        if mount != "/":
            pattern = re.sub(rb"[*?[\\]", rb"\\\g<0>", os.fsencode(mount))
            return b"[includeIf %s]\n" % value(b"gitdir:%s/" % pattern)
    return b"[include]\n"


def _with_only_includes(content: bytes, keep: Sequence[str]) -> bytes:
    """Return ``content`` without our includes, except those of the files in ``keep``, which move to the end."""
    result = _without_our_includes(content)
    for block in _BLOCK.finditer(content):
        if _file_of(block) in keep:
            result = _appended(result, block[4] + block[5])
    return result


def _appended(content: bytes, section: bytes) -> bytes:
    if content and not content.endswith(b"\n"):
        return content + b"\n" + _NOTE + _JOINED + b"\n" + section
    return content + _NOTE + b"\n" + section


def _without_our_includes(content: bytes) -> bytes:
    while found := _BLOCK.search(content):
        newline, _, joined, section, _ = found.groups()
        rest = content[found.end() :]
        # If Git or the user has since added a setting to our section, keep the section's heading for it.
        kept = (b"" if joined else newline) + (section if _ANOTHER_SETTING.match(rest) else b"")
        content = content[: found.start()] + kept + rest
    return content


def _line(included: str) -> bytes:
    return b"\tpath = " + value(os.fsencode(included)) + b"\n"


# ---- what core.hooksPath says ----


def settings(cwd: str, env: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return a (scope, directory) pair for each value of ``core.hooksPath`` in ``cwd``. Git uses the last one.

    A scope is a word such as ``local``. Raises: CheckoutError, if Git cannot read its configuration.
    """
    fields = _ask(["-C", cwd, "config", "--show-scope", "--type=path", "-z", "--get-all", KEY], env)
    return list(zip(fields[::2], fields[1::2], strict=True))


def in_file(path: str, env: Mapping[str, str]) -> list[str]:
    """Return all values of ``core.hooksPath`` in the configuration file ``path`` and in the files that it includes."""
    if not os.path.exists(path):
        return []
    return _ask(["config", "--file", path, "--includes", "--type=path", "-z", "--get-all", KEY], env)


def _ask(arguments: Sequence[str], env: Mapping[str, str]) -> list[str]:
    status, output, complaint = git.ask(arguments, git.scrubbed(env))
    if status > 1:
        raise CheckoutError(f"git cannot read its configuration: {complaint.removeprefix('fatal: ')}")
    return [os.fsdecode(field) for field in output.split(b"\0")[:-1]]


# ---- change a configuration file as Git does: lock it, replace it atomically, and keep its mode ----

_PATIENCE_S = 2.0
_POLL_S = 0.02


def edit(path: str, change: Callable[[bytes], bytes]) -> bool:
    """Replace the content of ``path`` by ``change(content)``, and return true if that differs.

    A missing file counts as empty. Raises: CheckoutError, if the file cannot be written or somebody else keeps it
    locked.
    """
    # Like Git, write to a symbolic link's target, so that the link is not replaced.
    target = os.path.realpath(path)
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
    """Quote ``text`` as a value in a Git configuration file."""
    return b'"' + text.replace(b"\\", b"\\\\").replace(b'"', b'\\"') + b'"'


def _locked(path: str) -> int:
    """Create Git's lock file ``path``, and return its descriptor. The lock file later replaces the locked file."""
    deadline = time.monotonic() + _PATIENCE_S
    while True:
        try:
            return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        except FileExistsError:
            if time.monotonic() > deadline:
                raise CheckoutError(f"{path} exists: another git command is at work. If none is, remove it") from None
            time.sleep(_POLL_S)


def _read(path: str) -> tuple[bytes, int]:
    try:
        with open(path, "rb") as file:
            return file.read(), os.fstat(file.fileno()).st_mode & 0o7777
    except FileNotFoundError:
        return b"", 0o644
