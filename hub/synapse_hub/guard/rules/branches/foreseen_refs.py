"""What HEAD and the names of branches will mean once the earlier steps of a command line have run."""

from __future__ import annotations

from typing import NamedTuple

from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.scene import Scene
from synapse_hub.guard.shell.model.effects import Commits, MovesHead, Rewinds


class ForeseenHead(NamedTuple):
    """HEAD after the earlier steps of a command line: ``made`` new commits on top of the present ``revision``."""

    revision: str
    branch: str
    made: int = 0


def head(scene: Scene, here: Checkout) -> ForeseenHead | None:
    """Follow HEAD. None on a branch that the command line has begun, where a reset takes nothing from anybody."""
    found: ForeseenHead | None = ForeseenHead("HEAD", refs.branch(here.git_dir))
    for step, effect in scene.earlier_effects(here):
        match effect:
            case MovesHead("new branch") if scene.has_succeeded(step):
                found = None
            case MovesHead("switch", target) if git.commit_id(here.root, f"refs/heads/{target}"):
                found = ForeseenHead(f"refs/heads/{target}", target)
            case Commits() if found and not any(isinstance(other, Rewinds) for other in step.effects):
                found = found._replace(made=found.made + scene.has_succeeded(step))
    return found


def current_branch(scene: Scene, here: Checkout) -> str:
    """The branch that will be checked out; '' for none or a new one."""
    found = head(scene, here)
    return found.branch if found else ""


def present_name(scene: Scene, here: Checkout, branch: str) -> str:
    """What the branch is called now that will be called ``branch`` after the earlier renames."""
    current = refs.branch(here.git_dir)
    present_names: dict[str, str] = {}
    for _, effect in scene.earlier_effects(here):
        match effect:
            case MovesHead("switch", name) | MovesHead("new branch", name=name):
                current = name
            case MovesHead("rename", old, new):
                if old in ("HEAD", current):
                    old, current = current, new
                present_names[new] = present_names.pop(old, old)
    return present_names.get(branch, branch)
