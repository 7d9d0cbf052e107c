"""Print the report that an agent gets after `adopt NAME --take-over`.

The report has what the agent needs to finish the other session's task: the user's requests, the changed files, the
claims and their checkpoints.
"""

import json
from collections.abc import Mapping
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client.claim_document import Claim

_MAX_FILES = 50
_MAX_UNFINISHED = 3


def show(context: Context, name: str, answer: Mapping[str, Any]) -> None:
    """Print the hub's ``answer`` to the request to take over the task of the session ``name``."""
    name, files = texts.safe(name), [repo_paths.from_wire(path) for path in answer["adopted"]]
    output.result(f"You have taken over the task of {name}.")
    if answer["requests"]:
        output.result(f"The user's requests to {name}, oldest first. Check which parts are done, and do the rest:")
        for number, request in enumerate(answer["requests"], 1):
            # Mark every line as a quotation, so that no text in a request can be mistaken for this program's own
            # output.
            quoted = "\n     > ".join(request.splitlines())
            output.result(f"  {number}. > {quoted}")
    else:
        output.result(
            "Its requests were not kept, or were undone or committed. If the task is not clear, ask the user."
        )
    if files:
        output.result(f"Its uncommitted changes are yours to edit and commit: {output.listed(files, most=_MAX_FILES)}")
        output.result(f"  To see them: {context.next_command('diff ' + texts.shell_operand(answer['to']))}")
    else:
        output.result("No further uncommitted changes have passed to you.")
    if stashed := [repo_paths.from_wire(path) for path in answer["stashed"]]:
        output.result(
            f"It has stashed work in {output.listed(stashed)}. See `git stash list`, and use `git stash apply`."
        )
    for task in answer["tasks"]:
        output.result(f"You hold task {texts.safe(task['task_id'])} ({output.paths(task)}). Release it at the end.")
        _show_checkpoint(task)
    for task in answer["freed"]:
        output.result(f"Its task {texts.safe(task['task_id'])} ({output.paths(task)}) is free for you to claim.")
        _show_checkpoint(task)
    for tasks in answer["expired"]:
        output.result(
            f"Its lease had run out on {texts.safe(tasks)}. "
            "To get that back, with any checkpoint: synapse-git claim -t TASK PATH…"
        )
    _show_unfinished(context, name, answer)


def _show_unfinished(context: Context, name: str, answer: Mapping[str, Any]) -> None:
    """If the session had no claims, list unfinished tasks that it may have worked on.

    The session may have been started by `synapse-git run`. The claim then belonged to that command and not to the
    session, and it ended when the command did.
    """
    if answer["tasks"] or answer["freed"]:
        return
    tasks = context.query("/v2/unfinished", namespace=context.checkout.namespace()).document["tasks"]
    if run_task := agent_names.record_of(name, context.hub).task:
        tasks = [task for task in tasks if task == run_task]
    if tasks:
        output.result("It may have worked on an unfinished task. To read one, with its checkpoint:")
    for task in tasks[:_MAX_UNFINISHED]:
        output.result(f"  {context.next_command('status ' + texts.shell_operand(task))}")


def _show_checkpoint(task: Claim) -> None:
    # `unconfirmed_by` names the hub that grants the team's claims, if it has not answered yet. The checkpoint is then
    # unknown.
    if owner := task.get("unconfirmed_by"):
        show = f"synapse-git checkpoint --show -t {texts.shell(task['task_id'])}"
        output.result(f"  It may have a checkpoint. Read it when {texts.safe(owner)} can be reached again: {show}")
    elif task["checkpoint"] is not None:
        output.result(f"  Its checkpoint: {_quoted(task['checkpoint'])}")


def _quoted(value: object) -> str:
    """Format another agent's text as one line of JSON, so that it cannot be mistaken for this program's output."""
    line = json.dumps(value, ensure_ascii=False)
    return line if line.isprintable() else json.dumps(value)
