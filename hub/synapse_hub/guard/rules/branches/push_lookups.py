"""Would an agent's push move the remote's main by accident, or in a repository that lands by pull request?

The command line is judged by the last fetch. Git's hook judges again by the real refs, so doubt here means no question.
"""

from __future__ import annotations

from collections.abc import Iterator

from synapse_git.repo import git, mainlines, refs, remotes
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.branches import foreseen_refs
from synapse_hub.guard.rules.branches.push_refspecs import HEADS, PushSettings, Update
from synapse_hub.guard.rules.commands import own_commands
from synapse_hub.guard.rules.model.facts import PushToMain
from synapse_hub.guard.rules.model.scene import Scene
from synapse_hub.guard.shell.model.effects import (
    UNKNOWN_REVISION,
    Commits,
    Configures,
    Merges,
    MovesBranch,
    MovesHead,
    Pushes,
    Replays,
    Rewinds,
    Rewrites,
    Step,
)


def foreseen(scene: Scene, here: Checkout, effect: Pushes) -> Iterator[PushToMain]:
    """Judge a push before its command line runs."""
    current = _current_branch(scene, here)
    settings = PushSettings(here.root, current, _overrides(scene, here, current))
    remote = effect.remote or settings.default_remote()
    for main in _mains(here, remote):
        for update in settings.updates(effect, remote, main):
            unnamed_from = _unnamed_source(here, effect, update, main)
            needs_approval = unnamed_from or remotes.uses_pull_requests(here.settings)
            if needs_approval and _moves(scene, here, update, f"refs/remotes/{remote}/{main}", current):
                yield PushToMain(remote, main, current, unnamed_from)


def under_way(here: Checkout, running: Step, remote: str, branch: str) -> Iterator[PushToMain]:
    """Judge a push that Git's hook reports: the command ``running`` changes ``branch`` on ``remote``."""
    push = next((effect for effect in running.effects if isinstance(effect, Pushes)), None)
    is_dry_run = running.name == "git push" and push is None
    if is_dry_run or branch not in _mains(here, remote):
        return
    current = refs.branch(here.git_dir)
    unnamed_from = ""
    if push:
        settings = PushSettings(here.root, current, _options(running))
        for update in settings.updates(push, remote, branch):
            unnamed_from = unnamed_from or _unnamed_source(here, push, update, branch)
    if unnamed_from or remotes.uses_pull_requests(here.settings):
        yield PushToMain(remote, branch, current, unnamed_from)


def _unnamed_source(here: Checkout, push: Pushes, update: Update, main: str) -> str:
    """The other branch that Git's settings send to ``main``; '' if it is main itself, or the command names main."""
    destinations = {refspec.removeprefix("+").rpartition(":")[2] for refspec in push.refspecs}
    if not destinations.isdisjoint((main, f"heads/{main}", HEADS + main)):
        return ""
    source = update.source.removeprefix(HEADS)
    if source in (main, mainlines.read(here.common_dir).local_main):
        return ""
    return source


def _mains(here: Checkout, remote: str) -> list[str]:
    """The names of main on ``remote``, which may be an address: its default branch, and the project's main."""
    if remote in ("", ".", UNKNOWN_REVISION):
        return []
    names = set()
    if remote in remotes.names(here.root):
        names.add(remotes.default_branch(here.root, remote))
    if main := mainlines.read(here.common_dir).remote_main:
        names.add(main.name)
    return sorted(names - {""})


def _current_branch(scene: Scene, here: Checkout) -> str:
    """The branch that is checked out at the push; '' if there is none, or the line goes to an unknown or new one."""
    for _, effect in scene.earlier_effects(here):
        match effect:
            case MovesHead("new branch" | "rename"):
                return ""
            case MovesHead("switch", target) if not git.commit_id(here.root, HEADS + target):
                return ""
    return foreseen_refs.current_branch(scene, here)


def _overrides(scene: Scene, here: Checkout, current: str) -> dict[str, str | None]:
    """The settings that the command line makes for the push."""
    overrides: dict[str, str | None] = {}
    if any(step.name in ("git branch", "git push") for step in scene.earlier):  # these may set another upstream
        overrides[f"branch.{current}.merge"] = None
    for _, effect in scene.earlier_effects(here):
        if isinstance(effect, Configures) and effect.scope != "command":
            overrides[effect.key] = effect.value
    return overrides | _options(scene.current)


def _options(push: Step) -> dict[str, str | None]:
    """The settings that the command makes with ``-c``."""
    return {effect.key: effect.value for effect in push.effects if isinstance(effect, Configures)}


def _moves(scene: Scene, here: Checkout, update: Update, tracking_ref: str, current: str) -> bool:
    """Would ``update`` change the remote's branch? Git itself rejects an unforced one that is no fast-forward."""
    if not update.source or _line_may_move(scene, here, update.source, current):
        return True
    old, new = git.commit_id(here.root, tracking_ref), git.commit_id(here.root, update.source)
    if not new or new == old:
        return False
    return update.forced or not old or not git.output(here.root, "rev-list", "--max-count=1", f"{new}..{old}")


def _line_may_move(scene: Scene, here: Checkout, source: str, current: str) -> bool:
    """May an earlier step of the command line give ``source`` new commits?"""
    branch = source.removeprefix(HEADS)
    is_checked_out = branch in ("HEAD", "@", current)
    for _, effect in scene.earlier_effects(here):
        match effect:
            case MovesBranch(moved) if moved == branch:
                return True
            case Commits() | Merges() | Rewinds() | Rewrites() | Replays() | MovesHead("pull" | "rebase") if (
                is_checked_out
            ):
                return True
    return is_checked_out and any(step.name == own_commands.COMMIT for step in scene.earlier)
