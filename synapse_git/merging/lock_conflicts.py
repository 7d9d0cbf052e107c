"""Say how to resolve a conflict in a package manager's lock file.

A lock file that is merged by hand may name versions that do not fit together. So the advice is to start from the base
branch's version, and to let the package manager add what the merged manifest needs.
"""

import posixpath
from collections.abc import Iterable

from synapse_git.base import package_managers, repo_paths, texts


def advice(path: str, base: str, root: str = "") -> str:
    """Return a line with the command that regenerates and stages the file, or '' if ``path`` has no such command.

    Args:
        base: the revision whose version of the file to start from.
        root: the worktree in which the conflict is resolved, or '' if that is not known.
    """
    relock = package_managers.relock_command(path)
    if not relock:
        return ""
    directory, name = posixpath.split(posixpath.join(root, path))
    command = f"git checkout {texts.shell_operand(base)} -- {name} && {relock} && git add {name}"
    if directory:
        # The subshell leaves the reader's working directory as it is.
        command = f"(cd {texts.shell_operand(directory)} && {command})"
    shown, where = repo_paths.show(path), "" if root else " from the worktree's top folder"
    return f"Do not merge {shown} by hand. Resolve its manifest first, then regenerate it{where}: {command}"


def with_advice(fix: str, paths: Iterable[str], base: str, root: str = "") -> str:
    """Return the text ``fix``, followed by the `advice` for each lock file among the conflicting ``paths``."""
    lines = [advice(path, base, root) for path in paths]
    return "\n  ".join([fix, *filter(None, lines)])
