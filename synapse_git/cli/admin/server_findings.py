"""What `doctor` says in a Git server's bare repository, whose hook runs ``check --pre-receive``.

Each kind of server runs hooks from a place of its own, and ignores a hook in another place without a word.
"""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.admin.finding import Diagnosis
from synapse_git.cli.common.context import Context
from synapse_git.repo import git

_HOW_TO_TRY = "to try it, push a change of somebody else's claimed file to main, with --no-verify"


class _Server(NamedTuple):
    """A kind of Git server. Our hook belongs in ``file``. ``patterns`` match what it runs and plain Git does not."""

    name: str
    file: str
    patterns: tuple[str, ...]


_GIT = _Server("plain Git", "hooks/pre-receive", ())
# Gitea overwrites `hooks/pre-receive` with its own, and Forgejo ignores that file.
_GITEA = _Server("Gitea or Forgejo", "hooks/pre-receive.d/synapse", ("hooks/pre-receive.d/[!.]*",))
_GITLAB = _Server(
    "GitLab", "custom_hooks/pre-receive.d/synapse", ("custom_hooks/pre-receive", "custom_hooks/pre-receive.d/*[!~]")
)


def find(context: Context) -> Iterator[Diagnosis]:
    """Describe each hook that checks the pushes to the current repository. Yield nothing outside of a repository."""
    try:
        repository = git.Access(context.env, ("-C", context.directory))
        paths = git.output(repository, "rev-parse", "--path-format=absolute", "--git-dir", "--git-path", "hooks")
    except CheckoutError:
        return
    git_dir, hooks_folder = map(Path, git.lines(paths))
    # `core.hooksPath` can move Git's own hook out of the repository.
    places = {hooks_folder / "pre-receive": _GIT}
    for kind in (_GITEA, _GITLAB):
        places |= {path: kind for pattern in kind.patterns for path in sorted(git_dir.glob(pattern))}
    hooks = {path: kind for path, kind in places.items() if _checks_claims(path)}
    server = _recognise(git_dir)
    if server and hooks and server not in hooks.values():
        yield _misplaced(min(hooks), server, git_dir)
    for hook, kind in hooks.items():
        if server in (kind, None):
            yield _describe(hook, condition="" if server else f" if this server is {kind.name}")


def _checks_claims(hook: Path) -> bool:
    return hook.is_file() and os.access(hook, os.R_OK) and b"--pre-receive" in hook.read_bytes()


def _recognise(git_dir: Path) -> _Server | None:
    """Return the server that keeps the repository, or None if nothing shows it. Forgejo may leave no trace."""
    folders = set(git_dir.parts)
    if folders & {"@hashed", "@cluster"}:
        return _GITLAB
    if folders & {"gitea-repositories", "forgejo-repositories"} or (git_dir / "hooks/pre-receive.d/gitea").exists():
        return _GITEA
    return None


def _misplaced(hook: Path, server: _Server, git_dir: Path) -> Diagnosis:
    target = git_dir / server.file
    shown, folder, file = (texts.shell(str(path)) for path in (hook, target.parent, target))
    return Diagnosis(False, f"{shown} is the wrong place for {server.name}", f"mkdir -p {folder} && mv {shown} {file}")


def _describe(hook: Path, condition: str) -> Diagnosis:
    shown = texts.shell(str(hook))
    if not os.access(hook, os.X_OK):
        return Diagnosis(False, f"pushes are not checked, since {shown} is not executable", f"chmod +x {shown}")
    return Diagnosis(None, f"pushes are checked by {shown}{condition}. doctor has not run it", _HOW_TO_TRY)
