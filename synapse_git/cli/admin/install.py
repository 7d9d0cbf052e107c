"""Install our Git hooks in a repository, and register it with the hub (the ``install`` command).

The "hub" is the background server that grants claims on files. The hooks, also called the "guard", ask it before a
commit.
"""

import calendar
import os
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import click

from synapse_git.agents import agent_names, running_calls
from synapse_git.base import files, hub_process, repo_paths, texts
from synapse_git.base.constants import AUTOMATIC_INSTALL
from synapse_git.base.errors import AnotherHub, CheckoutError, SynapseError, UsageError
from synapse_git.cli.common import agent_setup, output, work_access, worktree_setup
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.history.storage.own_directories import JJ
from synapse_git.repo import checkout, checkout_ids, setup_scope, trusted_repositories, withheld_drivers
from synapse_git.repo.checkout import Checkout
from synapse_hooks.git import install as git_hooks

_MOST_BYTES = 4 * 1024 * 1024
_REFERENCE_HOOKS = ("update", "reference-transaction")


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
    if withheld := withheld_drivers.warning(here.outer.root, context.hub):
        lines.append(f"note: {withheld}")
    if name:
        lines.append(f"the default agent name in this worktree is {name}")
    lines.append(agent_setup.next_step(here.root, context.env))
    identifiers = {"worktree": here.tree(), "namespace": here.namespace(), "root": here.root, "agent": name}
    context.answer(report | identifiers, "\n".join(lines))


def guard_repository(context: Context, here: Checkout, *, strict: bool = False, agent: str = "") -> dict[str, Any]:
    """Install the Git hooks and register the worktrees. Returns the installer's report. Raises: SynapseError."""
    report = in_submodules_too(context, here, partial(git_hooks.install, strict=strict))
    # Delete any stored reason for `setup` to leave this repository alone, such as an earlier `uninstall`.
    setup_scope.mark(context.env, here.outer.common_dir, None)
    _choose_hub(context, here)
    _trust(context, here)
    worktree_setup.remember_git_config(context, here)
    worktree_setup.ensure_listed(context, here)
    if agent:
        agent_names.set_default_agent(here.outer.git_dir, agent)
    worktree_setup.tell_hub_of_all(context, here)
    _record_overrides(context, here)
    return report


def check_it_stays(env: Mapping[str, str]) -> None:
    """Raise UsageError if this program runs from a temporary cache. Hooks would break when the cache is cleared."""
    install_command = install_advice()
    # The demo is exempt. Its home is a temporary directory, which is deleted before the cache is.
    if install_command and not hub_process.home(env).startswith(tempfile.gettempdir()):
        raise UsageError(
            "this copy of synapse-git is in a temporary cache, and the hooks would break when that is cleared. "
            f"Install it first: {install_command}"
        )


def install_advice() -> str:
    """Return the command that installs this program permanently, if `uvx` or `pipx run` fetched it; else ''."""
    cache = os.path.dirname(sys.prefix)
    if os.path.basename(cache).startswith("archive-v"):
        return "uv tool install synapse-git"
    fetched = all(map(os.path.exists, (f"{cache}/CACHEDIR.TAG", f"{sys.prefix}/pipx_metadata.json")))
    return "pipx install synapse-git" if fetched else ""


def in_submodules_too(context: Context, here: Checkout, act: Callable[..., dict[str, Any]]) -> dict[str, Any]:
    """Call ``act`` for this checkout and each submodule. Return the checkout's report, with the submodules listed.

    A file that is claimed in this checkout may be committed in a submodule, so the submodules need the hooks too.

    Raises: SynapseError.
    """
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
    """Return the roots of the repository's worktrees as an ordered set, starting with ``here``."""
    # After `git init --separate-git-dir`, Git lists the Git directory instead of its worktree.
    listed = [root for root in checkout.all_of(here.root, context.env) if root != here.common_dir]
    return dict.fromkeys([here.root, *listed])


def places(here: Checkout, report: dict[str, Any]) -> str:
    """Name the checkout and the submodules in ``report``, for a message."""
    inner = report["submodules"]
    return here.root + (f" and its submodules {output.listed(inner)}" if inner else "")


def stranded_hooks(report: Mapping[str, Any]) -> list[str]:
    """Return a note for each hook of another tool that could not be moved out of one of our directories."""
    return [
        f"note: another tool's hook no longer runs. Install it again, or move it: {repo_paths.show(path)}"
        for path in report["stranded"]
    ]


def unchecked_tools(here: Checkout) -> list[str]:
    """Return a note for each program that shares this checkout, and commits without running Git's hooks."""
    if not os.path.isdir(f"{here.outer.root}/{JJ}"):
        return []
    return ["jj's commits are not checked: it runs no Git hooks, and takes everybody's uncommitted work"]


def other_sides(here: Checkout) -> list[str]:
    """Return a note for each other installation that guards this checkout too, such as one in a container.

    Raises: CheckoutError.
    """
    # A "binding" records a hub that grants this repository's claims. `own` is this installation's binding.
    own = checkout_ids.read(here.outer.common_dir)
    others = [bound.state or bound.socket for bound in checkout_ids.bindings(here.outer.common_dir) if bound != own]
    return [
        f"another installation has guarded this checkout too, as from a container or its host ({place}). "
        "The two do not share claims, and each takes the edits of the other's agents for yours"
        for place in map(repo_paths.show, dict.fromkeys(others))
    ]


def _choose_hub(context: Context, here: Checkout) -> None:
    """Record which hub grants claims in this repository.

    Keep the previous hub if it can be reached. Otherwise, switch to the hub that the current environment selects.
    """
    common_dir = here.outer.common_dir
    try:
        # `context.hub` is the environment that selects the hub on record for this repository.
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
        if isinstance(error, CheckoutError):  # the record of the previous hub is damaged
            checkout_ids.drop(common_dir, checkout_ids.HUB)
        checkout_ids.bind(hub, common_dir, hub_id)
    checkout_ids.confirm(hub, common_dir, hub_id)


def _trust(context: Context, here: Checkout) -> None:
    """Let the hub run the repository's filters, if the user runs this command or has approved the agent's call.

    Raises: SynapseError.
    """
    common_dir = here.outer.common_dir
    if AUTOMATIC_INSTALL.keys() <= context.env.keys():
        return
    if agent := work_access.acting_agent(context):
        call = running_calls.latest(context.hub, agent)
        if not call or not any(trusted_repositories.approval_id(common_dir) in item.ids for item in call.stakes):
            return
    try:
        trusted_repositories.add(context.hub, common_dir)
    except OSError as error:
        output.message(f"note: the hub was not told to run Git's filters here: {error}. Is this a sandbox?")


def _record_overrides(context: Context, here: Checkout) -> None:
    """Report to the hub the overrides that were used while this program was missing.

    With an override, the Git hooks let an operation through although they cannot run the program. They log each such
    operation in the file ``unchecked``.
    """
    for root in _roots(context, here):
        worktree = here if root == here.root else checkout.find(root, context.env)
        path = f"{worktree.git_dir}/{checkout_ids.FOLDER}/unchecked"
        if not os.path.isfile(path):
            continue
        for line in files.read(path, _MOST_BYTES).decode("utf-8", "replace").splitlines():
            at, hook, head, agent, reason = line.split("\t")
            other_action = "ref" if hook in _REFERENCE_HOOKS else "commit"
            body = {
                "agent": agent or agent_names.who(None, {}, worktree.git_dir),
                "namespace": worktree.namespace(create=True),
                "worktree": worktree.tree(create=True),
                "paths": [],
                "action": "push" if hook == "pre-push" else other_action,
                "reason_text": f"{reason} (after {head[:12]})",
                "spooled_at": calendar.timegm(time.strptime(at, "%Y-%m-%dT%H:%M:%SZ")),
            }
            hub_client.command(context.hub, "/v2/overrides", body)
        kept = f"{path}.{time.time_ns()}"
        os.rename(path, kept)
        output.message(f"overrides made without a hub are now recorded: see synapse-git log. Kept: {kept}")
