"""Commands, options and JSON keys of the first release. Scripts depend on them; ``--help`` does not list them."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import MAX_BODY_BYTES
from synapse_git.base.errors import HubUnreachable, UsageError
from synapse_git.cli.common import worktree_setup
from synapse_git.cli.common.command import command, complete_files, path, text
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client

# ---- checkpoint --file ----

checkpoint_file_option = click.option(
    "--file",
    metavar="FILE",
    type=path,
    shell_complete=complete_files,
    hidden=True,
    help="Save the JSON in FILE; - is standard input.",
)


def checkpoint_file(context: Context, name: str) -> bytes:
    """Read the file ``name``, which may be a pipe, or ``-`` for standard input. Raises: UsageError."""
    try:
        if name == "-":
            content = sys.stdin.buffer.read(MAX_BODY_BYTES + 1)
        else:
            with open(os.path.join(context.directory, name), "rb") as file:
                content = file.read(MAX_BODY_BYTES + 1)
    except OSError as error:
        raise UsageError(f"cannot read {texts.safe(name)}: {error.strerror}") from None
    if len(content) > MAX_BODY_BYTES:
        raise UsageError(f"{texts.safe(name)} is too large for a checkpoint. Save the file's name instead")
    return content


# ---- inbox --sent, inbox --all ----

sent_option = click.option(
    "--sent", is_flag=True, hidden=True, help="Show the messages that you have sent and that are still unread."
)
all_option = click.option(
    "--all", "everybody", is_flag=True, hidden=True, help="Instead, show all unread messages between agents."
)


def unread_letters(context: Context, sender: str) -> tuple[list[dict[str, Any]], float]:
    """Return the unacknowledged messages from ``sender`` ('' for anybody), and the hub's current time."""
    messages: list[dict[str, Any]] = []
    while True:
        since = str(messages[-1]["seq"]) if messages else ""
        page = context.query("/v2/letters", sender=sender, since_seq=since).document
        if not page["letters"]:
            return messages, page["now"]
        messages += page["letters"]


# ---- resource withdraw, hub metrics ----


@command(hidden=True)
@click.argument("name", metavar="NAME", type=text)
def withdraw(context: Context, name: str) -> None:
    """Take an offer of yours off the list before it expires."""
    here = context.checkout_if_any
    body = {"agent": context.agent, "name": name, "namespace": here.namespace() if here else ""}
    reply = context.command("/v2/resources/withdraw", body)
    context.answer(reply.body, f"{texts.safe(name)} is not offered any more")


@command(hidden=True)
def metrics(context: Context) -> None:
    """Print counters and gauges in the text format of Prometheus. This does not start the hub."""
    answer = hub_client.ask_running(context.env, "/v2/metrics")
    if answer is None:
        raise HubUnreachable("no hub is running. Start it: synapse-git hub start")
    page = answer.body.decode()
    context.answer({"metrics": page}, page.rstrip("\n"))


# ---- completion ----

COMPLETE_OTHER_NAMES = {
    "bash": """
complete -o nosort -F _synapse_git_completion git-synapse
_git_synapse() {
    local typed=("${COMP_WORDS[@]}") at=${__git_cmd_idx:-1}
    local COMP_WORDS=(synapse-git "${typed[@]:at + 1}") COMP_CWORD=$((COMP_CWORD - at))
    _synapse_git_completion synapse-git
}""",
    "zsh": """
compdef _synapse_git_completion git-synapse
_git-synapse() { _synapse_git_completion }""",
    "fish": """
complete --no-files --command git-synapse --arguments "(_synapse_git_completion)";""",
}
"""For each shell, the script that completes ``git-synapse`` too. Git's completion finds the function by its name."""


# ---- status --json ----


def worktree_keys(worktree: Mapping[str, Any], env: Mapping[str, str]) -> dict[str, Any]:
    """Return two legacy keys for a worktree in ``status --json``.

    ``silenced`` maps each coding agent whose installed hooks do not run to the setting that turns them off.
    ``unguarded`` lists the submodules that lack our Git hooks, if the worktree itself has them.
    """
    from synapse_hooks.agents.install import run_verb  # slow to import, and only `status` needs it

    root = repo_paths.from_wire(worktree["root"])
    guarded = worktree_setup.GUARD in worktree["layers"]
    silenced = {}
    # `displaced` is set if another tool has displaced our Git hooks.
    if guarded or worktree["displaced"]:
        reports = [report for scope in ("checkout", "user") for report in run_verb("status", (), scope, root, env)]
        silenced = {report["name"]: report["detail"] for report in reports if report["state"] == "off"}
    submodules = worktree_setup.submodules([root], env) if guarded else []
    unguarded = [os.path.relpath(module, root) for module in submodules if not worktree_setup.hooks(module, env).active]
    return {"silenced": silenced, "unguarded": repo_paths.paths_to_wire(unguarded)}
