"""The command ``allow``: let the user approve an agent's blocked tool call.

Such a call would discard or commit the user's own uncommitted changes, or those of an idle agent.

The command does not wake the agent. Its chat may belong to a script, where nobody would see what the agent does next.
"""

import os
import time
from collections.abc import Sequence
from typing import Any

import click

from synapse_git.agents import pending_calls
from synapse_git.agents.pending_calls import PendingCall
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError
from synapse_git.cli.common import confirmation, output
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.output import refused
from synapse_git.repo import checkout

_EXPIRY_HINT = "Requests expire after ten minutes, or when their session ends"


@command()
@click.argument("which", metavar="[ID]", required=False, type=text)
@click.option("--list", "only_list", is_flag=True, help="Only list the commands that need approval.")
@click.option("-y", "--yes", is_flag=True, help="Do not ask on a terminal.")
def allow(context: Context, which: str | None, only_list: bool, yes: bool) -> int:
    """Approve an agent's blocked command, once.

    An agent needs your approval to discard or commit your work, or an idle agent's. This shows its command and
    asks you to confirm; in a script it does not ask. Then tell the agent to repeat the command within ten minutes.
    The approval covers one run of exactly that command, unless the question says that it covers more. If several
    commands are waiting, they are only listed, and you choose one by its ID. Agents cannot run this, and it cannot
    override a refusal that protects a working agent. In Codex and Gemini CLI you can type just `allow` as your next
    prompt instead.

    \b
      synapse-git allow         # review the waiting call
      synapse-git allow --list  # only list them
      synapse-git allow 3f9a1c  # one of several, by its ID or its agent's name
    """
    env = context.hub
    if not only_list:
        pending_calls.require_person(env)
    waiting = pending_calls.waiting(env)
    chosen = [call for call in waiting if which in (None, call.id, call.agent)]
    if which is None and not only_list:
        chosen = _in_this_repository(context, chosen) or chosen
    # A newer release may have stored requests in a format that this release cannot read.
    format_errors = pending_calls.refusals(env)
    if format_errors and not chosen:
        raise CheckoutError("\n".join(format_errors))
    output.notes(format_errors)
    if only_list:
        context.answer(_document(None, chosen), _describe_calls(chosen) or "no call is waiting for approval")
        return 0
    if not chosen:
        what = f"no call {texts.safe(which)} is waiting" if which else "no call is waiting"
        fix = "To list them: synapse-git allow --list" if waiting else _EXPIRY_HINT
        raise refused("NOT_HELD", f"{what} for approval", fix)
    if len(chosen) > 1:
        heading = f"{len(chosen)} calls are waiting for approval, so none was allowed. Choose one:"
        context.answer(_document(None, chosen), f"{heading}\n\n{_describe_calls(chosen)}")
        return EXIT_REFUSED
    return _decide(context, chosen[0], waiting, asks=not yes and confirmation.is_interactive())


def _decide(context: Context, call: PendingCall, waiting: Sequence[PendingCall], *, asks: bool) -> int:
    """Approve ``call``, after asking the user to confirm if ``asks`` is true. Return the exit code."""
    if asks:
        output.message(_describe_call(call))
        if not confirmation.confirm("Allow it once?"):
            context.answer(_document(None, waiting), "Not allowed.")
            return EXIT_REFUSED
    pending_calls.allow(context.hub, call)
    confirmation_text = f"Allowed once. Tell {texts.safe(call.agent)} to repeat it within ten minutes."
    others = [other for other in waiting if other is not call]
    context.answer(
        _document(call, others), confirmation_text if asks else f"{_describe_call(call)}\n{confirmation_text}"
    )
    return 0


def _in_this_repository(context: Context, calls: Sequence[PendingCall]) -> list[PendingCall]:
    here = _repository(context.directory)
    return [call for call in calls if here and _repository(call.directory) == here]


def _repository(directory: str) -> str:
    """Return the git directory that all worktrees of the repository share, or '' outside of a repository."""
    root = checkout.root_around(os.path.realpath(directory))
    return os.path.realpath(checkout.shared(checkout.at(root))) if root else ""


def _describe_calls(calls: Sequence[PendingCall]) -> str:
    return "\n\n".join(f"{_describe_call(call)}\nTo allow it: synapse-git allow {call.id}" for call in calls)


def _describe_call(call: PendingCall) -> str:
    age = texts.span(time.time() - call.at)
    heading = f"{texts.safe(call.agent)}, {age} ago, in {repo_paths.show(call.directory)}:"
    return "\n".join([heading, *call.for_person()])


def _document(allowed: PendingCall | None, waiting: Sequence[PendingCall]) -> dict[str, Any]:
    def entry(call: PendingCall) -> dict[str, Any]:
        return {name: getattr(call, name) for name in ("id", "agent", "directory", "command", "reason", "at")}

    return {"allowed": entry(allowed) if allowed else None, "waiting": [entry(call) for call in waiting]}
