"""The part of `doctor` that checks whether the hub records the changes in each checkout.

The "hub" is the background server. It records changes so that lost work can be recovered. It may have another PATH than
this shell, so Git or a Git filter can fail in the hub although it works here.
"""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from synapse_git.base import hub_process, repo_paths, texts, trusted_programs
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.cli.admin import hub
from synapse_git.cli.admin.finding import Diagnosis
from synapse_git.cli.common import worktree_setup
from synapse_git.cli.common.context import Context
from synapse_git.history.storage import location
from synapse_git.history.storage.database import HistoryError
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout, clean_filters, git, withheld_drivers

_RESTART = "synapse-git doctor --fix"


def find(context: Context, known: Sequence[Mapping[str, Any]], near: Collection[str]) -> Iterator[Diagnosis]:
    """Check the current checkout, and every checkout that the hub should be recording now.

    Args:
        known: the worktrees that the hub knows.
        near: the roots of the current repository's worktrees. For these, the file watcher's state is reported too.
    """
    here = context.checkout_if_any
    for worktree in known:
        root, watch = repo_paths.from_wire(worktree["root"]), worktree["watch"]
        # "watch" is the state of the hub's file watcher. "layers" are the kinds of protection installed in the
        # worktree.
        is_used = worktree["agents"] or watch["reason"] or (here and here.outer.root == root)
        faults = []
        if is_used and worktree_setup.GUARD in worktree["layers"] and os.path.lexists(f"{root}/.git"):
            faults = list(_faults(context, worktree["worktree"], root))
        yield from faults
        if root in near and not faults:
            yield from _watcher(root, watch, has_agents=bool(worktree["agents"]))


def cure_if_marked_bare(root: str) -> str:
    """Return the command that unsets ``core.bare`` if it is wrongly set in this checkout; otherwise ''.

    A project's tests may leave that setting behind.
    """
    if not os.path.isfile(f"{root}/.git/index"):  # a real bare repository has no index
        return ""
    status, printed, _ = git.ask(
        ["--git-dir", f"{root}/.git", "config", "--bool", "core.bare"], git.scrubbed(os.environ)
    )
    if status or printed.strip() != b"true":
        return ""
    return f"git -C {texts.shell(root)} config core.bare false"


def _faults(context: Context, worktree: str, root: str) -> Iterator[Diagnosis]:
    try:
        checked = context.query("/v2/recording", worktree=worktree).document
    except SynapseError as error:
        yield Diagnosis(None, f"the recording of {root} was not checked: {error}", gap="a checkout was not checked")
        return
    if checked["failure"]:
        yield _not_recorded(context, root, checked["failure"])
    elif withheld := withheld_drivers.warning(root, context.hub):
        yield Diagnosis(None, withheld, gap="a filter is off")
        return
    for driver, complaint in checked["filters"].items():
        yield _failing_filter(context, root, driver, complaint)


def _not_recorded(context: Context, root: str, failure: str) -> Diagnosis:
    """Return the finding for a checkout that the hub fails to record. Repeat its steps here to choose the advice."""
    what = f"changes in {root} are not recorded, so lost work could not be recovered: {texts.safe(failure, most=None)}"
    try:
        git.output(root, "status", "--porcelain", "--untracked-files=no")
    except CheckoutError:
        cure = cure_if_marked_bare(root)
        return Diagnosis(False, what, cure or f"repair what Git complains about: git -C {texts.shell(root)} status")
    folder = location.folder(context.hub, checkout.find(root, context.env).common_dir)
    try:
        Store(folder).close()
    except HistoryError as error:  # it fails in this shell too, so a restart would not help
        # An error without a cause is not about the disk. It says that the history has a newer format, and already
        # includes its advice.
        if error.__cause__ is None:
            return Diagnosis(False, what)
        cure = f"make sure that you can write to the directory {texts.shell(folder)}, and that its disk has room"
        return Diagnosis(False, what, cure)
    return _cured_by_restart(context, what)


def _failing_filter(context: Context, root: str, driver: str, complaint: str) -> Diagnosis:
    """Return the finding for a Git filter that fails in the hub. Run the filter here to choose the advice."""
    what = (
        f"the hub cannot run the filter {texts.safe(driver)} in {root}, so its files are copied, "
        f"but cannot be compared or undone: {texts.safe(complaint)}"
    )
    # The hub omits the entries of PATH that are relative or inside a checkout.
    hubs_env = {**context.env, "PATH": trusted_programs.search_path(context.env)}
    if driver not in clean_filters.failing(root, hubs_env):
        return _cured_by_restart(context, what)
    if driver not in clean_filters.failing(root, context.env):
        return Diagnosis(False, what, f"install its program outside of any checkout, then: {_RESTART}")
    return Diagnosis(False, what, f"it fails in this shell too. Install or repair its program, then: {_RESTART}")


def _cured_by_restart(context: Context, what: str) -> Diagnosis:
    if hub_process.configured(context.hub):
        return Diagnosis(False, what, "restart the hub that SYNAPSE_HUB names, with this shell's PATH")
    return Diagnosis(False, what, _RESTART, partial(hub.restart_with_this_path, context))


def _watcher(root: str, watch: Mapping[str, Any], *, has_agents: bool) -> Iterator[Diagnosis]:
    """Report the state of the hub's file watcher in a checkout, and whether it fails to back up uncommitted changes."""
    # "copies" is the reason why the hub keeps no copies of the files, or '' if it does keep them.
    if watch["copies"]:
        what = f"unfinished work in {root} could not be recovered if it were lost: {watch['copies']}"
        yield Diagnosis(None, what, gap="some work has no copy")
    if has_agents and watch["state"] == "live":
        yield Diagnosis(True, f"the hub sees every change in {root}")
    elif has_agents and watch["state"] == "degraded":
        yield Diagnosis(None, f"the watcher in {root} may see changes late: {watch['reason']}")
    elif has_agents:
        yield Diagnosis(None, f"the watcher in {root} has not started yet")
