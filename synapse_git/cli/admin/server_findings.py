"""What `doctor` says in a Git server's bare repository, whose hook runs ``check --pre-receive``."""

import os
from collections.abc import Iterator
from pathlib import Path

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.admin.finding import Diagnosis
from synapse_git.cli.common.context import Context
from synapse_git.repo import git

_HOW_TO_TRY = "to try it, push a change of somebody else's claimed file to main, with --no-verify"


def find(context: Context) -> Iterator[Diagnosis]:
    """Describe each hook that checks the pushes to the current repository. Yield nothing outside of a repository."""
    for hook in _pre_receive_hooks(context):
        shown = texts.shell(str(hook))
        if os.access(hook, os.X_OK):
            yield Diagnosis(None, f"pushes are checked by {shown}, which doctor has not run", _HOW_TO_TRY)
        else:
            yield Diagnosis(False, f"pushes are not checked, since {shown} is not executable", f"chmod +x {shown}")


def _pre_receive_hooks(context: Context) -> list[Path]:
    try:
        repository = git.Access(context.env, ("-C", context.directory))
        folder = Path(git.output(repository, "rev-parse", "--path-format=absolute", "--git-path", "hooks"))
    except CheckoutError:
        return []
    # Gitea's own hook runs each file in `pre-receive.d`.
    candidates = [folder / "pre-receive", *sorted(folder.glob("pre-receive.d/*"))]
    readable = [path for path in candidates if path.is_file() and os.access(path, os.R_OK)]
    return [path for path in readable if b"--pre-receive" in path.read_bytes()]
