"""Run a short scripted demonstration of the installed programs in temporary home directories (``demo``)."""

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
    another until the claimed file is merged. Nothing of yours is touched, and nothing is left behind.
    """
    set_up = two_machines.set_up if team else one_checkout.set_up
    with self_test.scratch_directory("demo") as directory, ExitStack() as hubs:
        script = set_up(context.env, directory, hubs)
        outcomes = stage.play(script, quiet=context.json)
    passed = all(scene["as_expected"] for scene in outcomes)
    if context.json:
        output.structure({"passed": passed, "scenes": outcomes})
    elif passed:
        output.result("")
        if install_command := install_advice():
            output.result(f"To keep it:                        {install_command}")
        output.result(script.next_step)
    else:
        output.result("\nThis went wrong. See: synapse-git doctor")
    return 0 if passed else EXIT_REFUSED
