"""Whose entry of the stash a command takes. The stash is one for all worktrees."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules import file_lookups
from synapse_hub.guard.rules.facts import INHERITED, OWN, PERSON, Fact, File, Stash
from synapse_hub.guard.rules.scene import Scene, listed_paths
from synapse_hub.guard.shell.effects import UNKNOWN_PATHSPEC, Discards, Step, TakesStash, Writes

_NUMBERED = re.compile(r"stash@\{(\d{1,6})\}")


def taken(scene: Scene, here: Checkout, effect: TakesStash) -> Iterator[Fact]:
    pushes, gone = _earlier_changes(scene, here)
    real = [step for step, push in pushes if _puts_aside(scene, here, step, push)]
    certain = [step for step in real if scene.has_succeeded(step)]
    name = effect.entry
    numbered = _NUMBERED.fullmatch(name) if effect.verb != "clear" else None
    deletes = effect.verb in ("drop", "clear") and not _has_applied(scene, here)
    if deletes:
        # The last push of the line is the top entry.
        newest_first = [(step, push) for step, push in reversed(pushes) if step in real]
        for number, (step, push) in enumerate(newest_first):
            if effect.verb == "clear" or name == f"stash@{{{number}}}":
                states = file_lookups.doomed(scene, here, step.directory, push)
                yield Stash(effect, frozenset(), files=file_lookups.at_stake(scene, here, states))
    if numbered:
        if int(numbered[1]) < len(certain):
            return  # the line has made that entry itself
        name = f"stash@{{{int(numbered[1]) - len(certain) + gone}}}"
    entries = refs.stash(here.common_dir)
    owners = {entry: scene.maker(here, "stash", entry) for entry in entries}
    chosen = entries if effect.verb == "clear" else [one for one in [git.commit_id(here.root, name)] if one]
    own = next((f"stash@{{{at}}}" for at, entry in enumerate(entries) if owners[entry] in (OWN, INHERITED)), "")
    yield Stash(
        effect,
        frozenset(owners[entry] for entry in chosen if entry in owners),
        own,
        _title(here, chosen[0]) if len(chosen) == 1 else "",
        by_mistake=numbered is not None and int(numbered[1]) < len(pushes),
        push_may_fail=len(certain) < len(real),
        files=_work_in(scene, here, [entry for entry in chosen if deletes and owners.get(entry) == OWN]),
    )
    for entry in chosen:
        paths = stashed_files(here, entry)
        if effect.verb in ("pop", "apply"):
            scene.touch(here, paths)
        if owners.get(entry) == PERSON:  # it may be the work of somebody without hooks, whose claims tell
            for there in scene.checkouts.worktrees(here):
                claims = scene.hub.claims_in(there.tree())
                if any(not scene.sessions.has_hooks(claim.owner) for claim in claims):
                    scene.touch(there, paths)


def stashed_files(here: Checkout, entry: str) -> list[str]:
    commit = git.commit_id(here.root, entry)
    if commit not in refs.stash(here.common_dir):
        return []
    return listed_paths(here.root, "stash", "show", "--include-untracked", "--name-only", "-z", commit)


def _has_applied(scene: Scene, here: Checkout) -> bool:
    effects = (effect for _, effect in scene.earlier_effects(here))
    return any(isinstance(effect, TakesStash) and effect.verb == "apply" for effect in effects)


def _work_in(scene: Scene, here: Checkout, entries: Collection[str]) -> tuple[File, ...]:
    """What went from ``here`` into these stash entries, and has not come back."""
    if not entries:
        return ()
    recorder = scene.work.checkout(here).recorder
    files = []
    for stored in recorder.store.stashed_removals(recorder.id):
        if stored.entry.stash in entries:
            writers = {writer for hunk in stored.entry.stashed for writer in hunk.owners}
            files.append(File(stored.path, scene.owners(writers)))
    return tuple(files)


def _title(here: Checkout, entry: str) -> str:
    """Its message, without the branch that Git puts before one that was typed."""
    subject = git.output(here.root, "log", "-1", "--format=%s", "--no-show-signature", entry, "--")
    return subject.partition(": ")[2] if subject.startswith("On ") else subject


def _earlier_changes(scene: Scene, here: Checkout) -> tuple[list[tuple[Step, Discards]], int]:
    """The line's earlier pushes whose entries are still there, and how many older entries it has taken off the top."""
    pushes: list[tuple[Step, Discards]] = []
    gone = 0
    for step, effect in scene.earlier_effects(here):
        match effect:
            case Discards(source="stash") if step.name.startswith("git stash"):
                pushes.append((step, effect))
            case TakesStash("stash@{0}", "pop" | "drop") if pushes:
                pushes.pop()
            case TakesStash("stash@{0}", "pop" | "drop"):
                gone += 1
    return pushes, gone


def _puts_aside(scene: Scene, here: Checkout, step: Step, effect: Discards) -> bool:
    """Will there be something to stash? Steps before it that are not Git's may write it."""
    before = scene.earlier[: scene.earlier.index(step)]
    writes = any(isinstance(one, Writes) for earlier in before for one in earlier.effects)
    return (
        writes or UNKNOWN_PATHSPEC in effect.pathspecs or bool(file_lookups.doomed(scene, here, step.directory, effect))
    )
