"""Refuse to merge ("land") a branch into the local main if it belongs on another long-lived branch.

For example, landing a branch of ``develop`` on main would bring the commits of ``develop`` along. The long-lived branch
that a branch belongs on is called its "base".
"""

from synapse_git.base import repo_paths, texts
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.repo import bases
from synapse_git.repo.bases import BaseReason
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.mainlines import Mainline

_MAX_NAMED = 3


def check(common_dir: str, branch: Branch, main: str) -> None:
    """Refuse the branch unless its base is ``main``, the local branch to be moved. Raises: NotLanded, CheckoutError."""
    known = bases.read(common_dir)
    base = known.of(branch.ref, branch.commit)
    # `base.lines` has the long-lived branches that could be the base. Accept the branch if `main` is the only one. If
    # `main` is not long-lived, the repository's main branch stands in for it.
    if base.lines == (known.mainlines.of_ref(LOCAL + main) or known.mainlines.main,):
        return
    if base.why is BaseReason.ITSELF:
        fix = f"To land it all the same: {_land_command(main, branch)}"
        raise NotLanded(Reason.BASE, "it is a long-lived branch, and nobody has said that it goes into another", fix)
    commands = "    Or: ".join(_command_to_land_on(mainline, branch) for mainline in base.lines[:_MAX_NAMED])
    names = texts.few([repo_paths.show(mainline.name) for mainline in base.lines])
    if not base.is_clear:
        detail = f"its base is not clear: it forks from a commit of {names}"
        raise NotLanded(Reason.BASE, detail, f"Name the branch to land on: {commands}")
    detail = f"its base is {names} and not {repo_paths.show(main)}, since {base.why}"
    raise NotLanded(Reason.BASE, detail, f"To land it there: {commands}")


def _command_to_land_on(mainline: Mainline, branch: Branch) -> str:
    """Return the command that lands ``branch`` on ``mainline``. It first creates ``mainline`` locally if necessary."""
    if mainline.local:
        return _land_command(mainline.local.short, branch)
    create = f"git branch {texts.shell(mainline.name)} {texts.shell(mainline.published.short)}"
    return f"{create} && {_land_command(mainline.name, branch)}"


def _land_command(name: str, branch: Branch) -> str:
    return f"synapse-git land --no-pr --into {texts.shell(name)} {texts.shell_operand(branch.name)}"
