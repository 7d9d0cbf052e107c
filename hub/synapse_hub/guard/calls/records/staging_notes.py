"""Note for Git's hook what only the command line shows: which files an agent names, and what it stages."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules import pathspecs
from synapse_hub.guard.rules.scene import Scene
from synapse_hub.guard.shell.effects import EVERYTHING, Commits, Rewinds, Stages, Step, Unstages

# The Git commands of a command line, each with its checkout.
GitSteps = Sequence[tuple[Checkout, Step]]


def note_names(scene: Scene, steps: GitSteps, *, may_not_run: bool) -> None:
    """Which files were called by name, and that the index is to go in as it is.

    ``may_not_run``: the person or Git may stop the call, so its names must not let files into a later commit.
    """
    stages = False
    for here, step in steps:
        for effect in step.effects:
            if isinstance(effect, Stages):
                stages = True
                named = [] if may_not_run else [os.path.relpath(path, here.root) for path in effect.named]
                scene.work.names(scene.agent, here, named)
            elif isinstance(effect, Commits):
                # An amend is mostly meant for the message, and takes the index along by accident.
                amends = any(isinstance(other, Rewinds) for other in step.effects)
                scene.work.staging.expect_commit(here, "" if stages or amends else scene.agent)


def note_staged(scene: Scene, steps: GitSteps) -> None:
    """Which of the person's files the agent is about to stage."""
    commits = any(isinstance(effect, Commits) for effect in steps[-1][1].effects) if steps else False
    for here, step in steps:
        for effect in step.effects:
            if isinstance(effect, Stages) and step.name != "git commit":
                persons = pathspecs.matching(here, step.directory, effect.pathspecs, scene.files_of(here, "person"))
                states = {path: scene.unfinished(here)[path] for path in persons}
                scene.work.staging.note(here, states, commits=commits)
            elif effect == Unstages(EVERYTHING):
                scene.work.staging.forget(here)
