"""``install``: the Git hooks of a repository, and what the hub knows about it."""

from __future__ import annotations

import calendar
import os
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import click

from synapse_git.agents import agent_names
from synapse_git.base import files, hub_process, repo_paths, texts
from synapse_git.base.errors import AnotherHub, CheckoutError, SynapseError, UsageError
from synapse_git.cli.common import agent_setup, output, worktree_setup
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.history.storage.own_directories import JJ
from synapse_git.repo import checkout, checkout_ids, setup_scope
from synapse_git.repo.checkout import Checkout
from synapse_hooks.git import install as git_hooks

_MOST_BYTES = 4 * 1024 * 1024
_OF_REFERENCES = ("update", "reference-transaction")


@command(context_settings={"allow_extra_args": True})
@click.option("--strict", is_flag=True, help="Also refuse plumbing such as git update-ref. This slows down fetches.")
def install(context: Context, strict: bool) -> None:
    """Set up the Git hooks of this repository.

    From then on, an agent cannot commit the unfinished work of others. Hooks that are there already keep running.
    It is safe to run again, and repairs broken hooks. After `setup` it is seldom needed.

    \b
      synapse-git install              # for this repository, all its worktrees and its submodules
      synapse-git install --agent ana  # and call whoever works in this worktree ana
    """
    if extra := " ".join(map(texts.shell, click.get_current_context().args)):
        raise UsageError(f"this is for the repository. For a coding agent: synapse-git agents install {extra}")
    check_it_stays(context.env)
    here, name = context.checkout, context.agent_option
    if name:
        name = agent_names.checked(name, "--agent", context.env)
    report = guard_repository(context, here, strict=strict, agent=name)
    done = "installed" if report["changed"] else "already installed"
    unchecked = unchecked_tools(here)
    commits = "Git's commits" if unchecked else "commits"
    lines = [f"{done} in {places(here, report)}: {commits} are checked against the unfinished work of others"]
    lines += [f"note: {note}" for note in unchecked]
    if chained := report.get("chained"):
        lines.append(f"hooks that were here keep running: {', '.join(map(os.path.basename, chained))}")
    lines += stranded_hooks(report)
    if name:
        lines.append(f"the default agent name in this worktree is {name}")
    lines.append(agent_setup.next_step(here.root, context.env))
    made = {"worktree": here.tree(), "namespace": here.namespace(), "root": here.root, "agent": name}
    context.answer(report | made, "\n".join(lines))


def guard_repository(context: Context, here: Checkout, *, strict: bool = False, agent: str = "") -> dict[str, Any]:
    """Install the Git hooks and register the worktrees. Returns the installer's report. Raises: SynapseError."""
    report = in_submodules_too(context, here, partial(git_hooks.install, strict=strict))
    setup_scope.mark(context.env, here.outer.common_dir, None)
    _choose_hub(context, here)
    worktree_setup.remember_git_config(context, here)
    worktree_setup.ensure_listed(context, here)
    if agent:
        agent_names.set_default_agent(here.outer.git_dir, agent)
    worktree_setup.tell_hub_of_all(context, here)
    _record_overrides(context, here)
    return report


def check_it_stays(env: Mapping[str, str]) -> None:
    """Raises: UsageError, where what is installed would start a program that is deleted one day."""
    typed = install_advice()
    if typed and not hub_process.home(env).startswith(tempfile.gettempdir()):  # the demo's is gone before
        raise UsageError(
            "this copy of synapse-git is in a temporary cache, and the hooks would break when that is cleared. "
            f"Install it first: {typed}"
        )


def install_advice() -> str:
    """What to type to have the program for good, where `uvx` or `pipx run` has fetched it; else ''."""
    cache = os.path.dirname(sys.prefix)
    if os.path.basename(cache).startswith("archive-v"):
        return "uv tool install synapse-git"
    fetched = all(map(os.path.exists, (f"{cache}/CACHEDIR.TAG", f"{sys.prefix}/pipx_metadata.json")))
    return "pipx install synapse-git" if fetched else ""


def in_submodules_too(context: Context, here: Checkout, act: Callable[..., dict[str, Any]]) -> dict[str, Any]:
    """Do it here and in every submodule, since what is claimed here is committed there. Raises: SynapseError."""
    report = act(here.root, context.env)
    report["submodules"] = []
    for root in worktree_setup.submodules([*_roots(context, here)], context.env):
        try:
            act(root, context.env)
            report["submodules"].append(repo_paths.show(os.path.relpath(root, here.root)))
        except SynapseError as error:
            output.message(f"note: not installed in the submodule {repo_paths.show(root)}: {error}")
    return report


def _roots(context: Context, here: Checkout) -> dict[str, None]:
    # Git lists a separate git dir in the place of its worktree.
    listed = [root for root in checkout.all_of(here.root, context.env) if root != here.common_dir]
    return dict.fromkeys([here.root, *listed])


def places(here: Checkout, report: dict[str, Any]) -> str:
    inner = report["submodules"]
    return here.root + (f" and its submodules {output.listed(inner)}" if inner else "")


def stranded_hooks(report: Mapping[str, Any]) -> list[str]:
    """A line for each hook of another tool that could not be moved out of a directory of ours."""
    return [
        f"note: another tool's hook no longer runs. Install it again, or move it: {repo_paths.show(path)}"
        for path in report["stranded"]
    ]


def unchecked_tools(here: Checkout) -> list[str]:
    """A line for each program that shares this checkout, and commits without Git's hooks."""
    if not os.path.isdir(f"{here.outer.root}/{JJ}"):
        return []
    return ["jj's commits are not checked: it runs no Git hooks, and takes everybody's uncommitted work"]


def other_sides(here: Checkout) -> list[str]:
    """A line for each place out of sight from which the guard was installed here too. Raises: CheckoutError."""
    own = checkout_ids.read(here.outer.common_dir)
    others = [bound.state or bound.socket for bound in checkout_ids.bindings(here.outer.common_dir) if bound != own]
    return [
        f"another installation has guarded this checkout too, as from a container or its host ({place}). "
        "The two do not share claims, and each takes the edits of the other's agents for yours"
        for place in map(repo_paths.show, dict.fromkeys(others))
    ]


def _choose_hub(context: Context, here: Checkout) -> None:
    """Have one hub grant claims here: the one that did if it can be asked, else the one that can be asked now."""
    common_dir = here.outer.common_dir
    try:
        hub = context.hub
        hub_id = hub_client.query(hub, "/v2/health").document["hub_id"]
    except (AnotherHub, CheckoutError) as error:
        context.hub = hub = context.env
        hub_id = hub_client.query(hub, "/v2/health").document["hub_id"]
        chosen = hub_process.configured(hub) or hub_process.state_dir(hub)
        output.message(
            f"note: the hub that granted claims here cannot be asked. From now on it is that of {chosen}, which does "
            "not know what was claimed until now. A host and a container each keep their hub, and do not share claims"
        )
        if isinstance(error, CheckoutError):  # the record is damaged
            checkout_ids.drop(common_dir, checkout_ids.HUB)
        checkout_ids.bind(hub, common_dir, hub_id)
    checkout_ids.confirm(hub, common_dir, hub_id)


def _record_overrides(context: Context, here: Checkout) -> None:
    """Tell the hub what overrides let through while the program was gone, as the hooks wrote it down."""
    for root in _roots(context, here):
        place = here if root == here.root else checkout.find(root, context.env)
        path = f"{place.git_dir}/{checkout_ids.FOLDER}/unchecked"
        if not os.path.isfile(path):
            continue
        for line in files.read(path, _MOST_BYTES).decode("utf-8", "replace").splitlines():
            at, hook, head, agent, reason = line.split("\t")
            body = {
                "agent": agent or agent_names.who(None, {}, place.git_dir),
                "namespace": place.namespace(create=True),
                "worktree": place.tree(create=True),
                "paths": [],
                "action": "push" if hook == "pre-push" else "ref" if hook in _OF_REFERENCES else "commit",
                "reason_text": f"{reason} (after {head[:12]})",
                "spooled_at": calendar.timegm(time.strptime(at, "%Y-%m-%dT%H:%M:%SZ")),
            }
            hub_client.command(context.hub, "/v2/overrides", body)
        kept = f"{path}.{time.time_ns()}"
        os.rename(path, kept)
        output.message(f"overrides made without a hub are now recorded: see synapse-git log. Kept: {kept}")
