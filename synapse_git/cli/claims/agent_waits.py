"""The claims for which a refused agent waits, and what it reads before and after the wait."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress

import click

from synapse_git.agents import agent_tasks, background_waits, ended_holders
from synapse_git.base import texts
from synapse_git.base.errors import Refused
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import claiming
from synapse_git.client.hub_client import Answer

_POLL_S = 2.0


def reserve(context: Context, take: Callable[[], Answer], paths: Sequence[str], *, waits: bool) -> None:
    """Run `claim --for-edit`. ``take`` asks the hub for ``paths``. Raises: Refused, HubUnreachable."""
    has_hooks = agent_tasks.of(context.hub, context.agent) is not None
    is_waiter = waits and has_hooks and not ended_holders.has_ended(context.hub, context.agent)
    reply = _await_grant(context, take, paths) if is_waiter else with_advice(context, take)
    granted = reply.document
    context.answer(reply.body, f"reserved {output.paths(granted)} for {granted['owner']} until it is committed")
    if not is_waiter:
        return
    if ended_holders.has_ended(context.hub, context.agent):
        task = {"agent": context.agent, "namespace": granted["namespace"], "task_id": granted["task_id"]}
        context.command("/v2/release", task)
        output.message(f"released again, since the session {texts.said(context.agent)} has ended")
    else:
        remind(context, output.paths(granted))


def with_advice(context: Context, take: Callable[[], Answer]) -> Answer:
    """Take a claim. A refusal tells an agent that will be woken how to wait for it in the background."""
    try:
        return take()
    except Refused as refused:
        may_pass = refused.reason in claiming.HELD_BY_ANOTHER and not ended_holders.advice(context.hub, refused.problem)
        if may_pass and background_waits.is_woken(context.hub, context.agent):
            refused.problem["fix"] = f"Nothing was claimed. {background_waits.advice(_repeated_with_wait(context))}"
        raise


def remind(context: Context, files: str) -> None:
    """Print the last line of a wait. Its reader may have lost the refusal from its context."""
    if not context.json:
        output.message(
            f"Your wait for {files} is over. You waited because somebody else's work there blocked your edit or "
            "commit. Read it again, since it may have changed. Then retry what was refused, and finish your task."
        )


def _await_grant(context: Context, take: Callable[[], Answer], paths: Sequence[str]) -> Answer:
    """Wait for the grant, or until only idle agents' lines are left: nobody may ever commit those.

    The request stays open in a thread, so that it keeps its place in the queue. It ends with this process.
    """
    from concurrent.futures import Future

    from synapse_git.cli.common import holder_waits  # slow to load

    grant = Future[Answer]()

    def ask() -> None:
        try:
            grant.set_result(take())
        except Exception as error:  # noqa: BLE001 - the main thread raises it
            grant.set_exception(error)

    # If that is so from the start, the file cannot be shared, or the agent would not have been refused.
    needs_whole_file = bool(holder_waits.refusal_by_idle_lines(context, paths))
    threading.Thread(target=ask, daemon=True).start()
    try:
        while True:
            with suppress(TimeoutError):
                return grant.result(_POLL_S)
            if not needs_whole_file and (refusal := holder_waits.refusal_by_idle_lines(context, paths)):
                raise refusal
    except Refused as refused:
        if refused.reason in claiming.HELD_BY_ANOTHER:
            refused.problem["fix"] = (
                "Your wait is over, and nothing was reserved. Read the file again, retry the edit or commit for which "
                "you waited, and finish your task. If that is still refused, the refusal says what to do."
            )
        raise


def _repeated_with_wait(context: Context) -> str:
    """The running `claim` as a command that waits long, from any directory."""
    given = click.get_current_context().params
    words = ["--agent", context.agent, "-C", context.directory]
    for option, value in given.items():
        if option in ("paths", "wait") or not value:
            continue
        words.append("--" + option.replace("_", "-"))
        if value is not True:
            words.append(str(value))
    typed = [*map(texts.shell, words), *map(texts.shell_path, given["paths"])]
    return f"synapse-git claim {background_waits.WAIT} {' '.join(typed)}"
