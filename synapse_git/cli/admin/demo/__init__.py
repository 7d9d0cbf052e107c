"""``demo``: play a short story with the installed programs, in scratch accounts."""

from __future__ import annotations

from contextlib import ExitStack

import click

from synapse_git.base.errors import EXIT_REFUSED
from synapse_git.cli.admin import self_test
from synapse_git.cli.admin.demo import one_checkout, stage, two_machines
from synapse_git.cli.admin.install import install_advice
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context


@command()
@click.option("--team", is_flag=True, help="Simulate a team of two machines. They listen only on 127.0.0.1.")
def demo(context: Context, team: bool) -> int:
    """See it work in a scratch repository.

    Two agents share a checkout. One claims a file, and the other's commit of that file is refused. Then you undo an
    agent's turn, and your own edit of the same file stays. With --team, a claim on one machine blocks a commit on
    another, and an agent is warned of a conflict. Nothing of yours is touched, and nothing is left behind.
    """
    set_up = two_machines.set_up if team else one_checkout.set_up
    with self_test.scratch_directory("demo") as place, ExitStack() as hubs:
        story = set_up(context.env, place, hubs)
        played = stage.play(story, quiet=context.json)
    passed = all(scene["as_expected"] for scene in played)
    if context.json:
        output.structure({"passed": passed, "scenes": played})
    elif passed:
        output.result("")
        if typed := install_advice():
            output.result(f"To keep it:                        {typed}")
        output.result(story.next_step)
    else:
        output.result("\nThis went wrong. See: synapse-git doctor")
    return 0 if passed else EXIT_REFUSED
