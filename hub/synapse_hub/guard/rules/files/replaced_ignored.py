"""Find the ignored files that Git deletes without a word, to make room for the files of another commit."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from synapse_git.base import repo_paths
from synapse_git.repo import git, remotes
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.files import file_lookups, git_dir_lookups
from synapse_hub.guard.rules.model.facts import Loss
from synapse_hub.guard.rules.model.scene import Scene
from synapse_hub.guard.shell.model.effects import UNKNOWN_REVISION, Effect, Merges, MovesHead, Removes, Rewinds

_NAMES = ("--name-only", "-z", "--no-renames", "--no-relative", "--ignore-submodules")


def by(scene: Scene, here: Checkout, effect: Effect) -> Iterator[Loss]:
    """Judge them as if the command removed them. A remote's commits are known as of the last fetch."""
    if not isinstance(effect, Merges | MovesHead | Rewinds):
        return
    ignored = scene.ignored(here)
    if not ignored:
        return  # without starting Git
    added = set[str]()
    for listing in _listings(here, effect):
        added.update(git.output(here.root, *listing, "--", ok=(0, 128)).split("\0")[:-1])
    new_folders = {folder for path in added for folder in repo_paths.upwards(path)}
    gone = _removed_earlier(scene, here)
    states = {}
    for path, state in ignored.items():
        places = set(repo_paths.upwards(path))
        is_in_the_way = path in new_folders or not added.isdisjoint(places)
        if is_in_the_way and state.copy.mode and gone.isdisjoint(places):
            states[path] = state
    if states:
        removal = Removes(tuple(f"{here.root}/{path}" for path in states), by_name=False)
        files = file_lookups.at_stake(scene, here, states)
        is_uncopied = any(states[file.path].pending for file in files if file.owners)
        yield Loss(removal, scene.place(here), files, uncopied=is_uncopied, is_replaced=True)


def _listings(here: Checkout, effect: Effect) -> list[Sequence[str]]:
    """The Git commands that list the files which ``effect`` adds to the checkout."""
    match effect:
        case Merges("merge", revisions):
            return [_added(f"HEAD...{revision}") for revision in _known(*revisions)]
        case Merges(verb, revisions):
            kind = "D" if verb == "revert" else "A"
            options = ("--no-walk", "--no-show-signature", "--format=", f"--diff-filter={kind}", *_NAMES)
            return [("log", *options, "--end-of-options", revision) for revision in _known(*revisions)]
        case MovesHead("pull", target):
            return [_added(f"HEAD...{revision}") for revision in _known(target.removeprefix("./"))]
        case MovesHead("rebase", brings=target) | Rewinds(target, with_content=True):
            return [_added(f"HEAD..{revision}") for revision in _known(target)]
        case MovesHead("switch", target, checks_files=True):
            return [_added(f"HEAD..{_switched_to(here, revision)}") for revision in _known(target)]
        case MovesHead("new branch", target) if target != "HEAD":
            return [_added(f"HEAD..{revision}") for revision in _known(target)]
        case _:
            return []


def _switched_to(here: Checkout, name: str) -> str:
    """Git makes a branch that does not exist yet from the remote's."""
    return git.commit_id(here.root, name) or f"refs/remotes/{remotes.primary(here.root)}/{name}"


def _added(span: str) -> Sequence[str]:
    return ("diff", "--diff-filter=A", *_NAMES, span)


def _known(*revisions: str) -> Iterator[str]:
    for revision in revisions:
        if revision == "-":
            yield "@{-1}"
        elif revision not in ("", UNKNOWN_REVISION):
            yield revision


def _removed_earlier(scene: Scene, here: Checkout) -> set[str]:
    """What the command line has removed or moved away by now. Those steps are judged by themselves."""
    root = os.path.realpath(here.root)
    paths = set[str]()
    for step in scene.earlier:
        for effect in step.effects:
            if isinstance(effect, Removes) and scene.has_succeeded(step):
                paths.update(os.path.relpath(path, root) for path in git_dir_lookups.unlinked(effect.paths))
    return paths
