"""``status`` and ``web``: who works on what, until when, and whether commits are checked."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import click

from synapse_git.agents import agent_names
from synapse_git.base import hub_process, repo_paths, texts
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.errors import CheckoutError
from synapse_git.cli import legacy, log, status_agents, status_warnings, team
from synapse_git.cli.common import agent_setup, output, path_display, worktree_setup
from synapse_git.cli.common.command import command, complete_tasks, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.output import refused
from synapse_git.cli.common.own_claims import claim_on
from synapse_git.client import hub_client
from synapse_git.repo import checkout, checkout_ids
from synapse_git.repo.checkout import Checkout

TOOLS = "tools"
WATCHER = "watcher"
Worktree = Mapping[str, Any]


@command()
@click.argument("task", metavar="[TASK]", type=text, required=False, shell_complete=complete_tasks)
@click.option("--all", "everywhere", is_flag=True, help="All repositories on this machine.")
@click.option("--all-hosts", is_flag=True, help="Also what is claimed on the other machines of the team.")
@click.option("--watch", is_flag=True, help="Go on as things happen, on a terminal with keys.")
def status(context: Context, task: str | None, everywhere: bool, all_hosts: bool, watch: bool) -> None:
    """Show who works on what here, and until when.

    With TASK, all about that one: who works on it, every path, notes. It shows this repository;
    outside of any, this machine.

    \b
      synapse-git status          # in this repository
      synapse-git status login    # all about one task
      synapse-git status --all    # on this machine
      synapse-git status --watch  # and again whenever something happens
      synapse-git status --json   # for programs
    """
    if task:
        _show_task(context, task)
        return
    if watch and not context.json and output.on_terminal(sys.stdout, context.env) and sys.stdin.isatty():
        from synapse_git.cli import live_status

        here = None if everywhere else context.checkout_if_any
        live_status.watch(context, {*_trees(here), here.namespace()} if here else None)
        return
    seq = _show(context, everywhere, all_hosts)
    for event in log.follow(context, str(seq)) if watch else ():
        if int(event["id"].rpartition(":")[2]) > seq:
            seq = _show(context, everywhere, all_hosts)


class Overview(NamedTuple):
    """What is shown, and its ``seq``: the newest event that is in it. ``tree``, ``namespace``: where it was asked."""

    claims: list[dict[str, Any]]
    worktrees: list[dict[str, Any]]
    machines: list[dict[str, Any]] | None
    tree: str
    namespace: str
    now: float
    seq: int


def _show(context: Context, everywhere: bool, all_hosts: bool) -> int:
    """Print it; the number of the newest event that is in it."""
    around = context.checkout_if_any
    here = None if everywhere else around
    tree, namespace, ids = "", "", set[str]()
    try:
        if around:
            tree, namespace = around.tree(), around.namespace()
            ids = _trees(around)
        _ = context.agent
    except CheckoutError as error:  # what is claimed is shown all the same
        output.message(f"note: {error}")
        here = None
    if here and "core.hookspath" not in here.settings:  # whoever set that may have meant it
        worktree_setup.restore_guard(context, here)
    if around and tree:
        worktree_setup.ensure_listed(context, around)
    reply = context.query("/v2/worktrees").document
    claims, known = hub_client.claims(context.hub), reply["worktrees"]
    if here:
        known = [item for item in known if item["worktree"] in ids]
        shared = [(namespace, ""), (namespace, NAMES_TREE)]
        claims = [one for one in claims if one["worktree"] in ids or (one["namespace"], one["worktree"]) in shared]
    deleted = {item["worktree"] for item in known if _is_deleted(item)}
    claims = [one for one in claims if one["worktree"] not in deleted]
    machines = team.other_machines(context) if all_hosts else None
    found = Overview(claims, _as_they_stand(context, known), machines, tree, namespace, reply["now"], reply["seq"])
    writers = status_agents.find(context, found.worktrees)
    warnings = status_warnings.find(here, context.env)
    warnings += {f"lost work cannot be recovered: {why}" for one in found.worktrees if (why := _why_no_copies(one))}
    if context.json:
        worktrees = [item | legacy.worktree_keys(item, context.env) for item in found.worktrees]
        document = {"agents": writers, "claims": found.claims, "warnings": warnings, "worktrees": worktrees}
        output.structure(document | ({} if machines is None else {"hosts": machines}))
    else:
        status_agents.show(writers, {item["worktree"]: output.place(item["root"], context.env) for item in known})
        _print(context, found, here, writers)
        for warning in warnings:
            output.result(f"\nwarning: {warning}")
    output.flush()
    return found.seq


def _why_no_copies(item: Worktree) -> str:
    return "" if item["gone"] else str(item["watch"]["copies"])


def _trees(here: Checkout) -> set[str]:
    return {f"wt:{checkout_ids.lookup(one, 'worktree')}" for one in checkout.every(here.outer.common_dir)}


def _print(context: Context, found: Overview, here: Checkout | None, writers: Sequence[status_agents.Row]) -> None:
    for items in (found.claims, found.worktrees):
        items.sort(key=lambda one: (one["worktree"] != found.tree, one["namespace"] != found.namespace))
    shared = found.machines is None and _is_shared(context, here)
    if found.claims:
        places = {item["worktree"]: output.place(item["root"], context.env) for item in found.worktrees}
        output.claims_table(
            found.claims,
            lambda one: places.get(one["worktree"], one["worktree"]) or f"shared: {one['namespace']}",
            found.now,
            lambda one: status_agents.task_of(one, writers),
        )
    elif not any(machine["claims"] for machine in found.machines or ()):
        by = " by agents of this machine" if shared else ""
        output.result(f"nothing is claimed{by}. Agents claim files by editing them")
    if found.machines is not None:
        team.show_other_machines(found.machines, found.now)
    elif shared:
        output.message("note: what is claimed on other machines: synapse-git status --all-hosts")
    claimed = {found.tree, *(one["worktree"] for one in found.claims)}
    if shown := [item for item in found.worktrees if item["worktree"] in claimed or _matters(item)]:
        _print_worktrees(context, shown, found.tree)
        for edit in (one for item in shown for one in item["foreign_edits"]):
            output.result(f"\n{texts.span(found.now - edit['at'])} ago {log.foreign_edit(edit)}")
        _print_conflicts(found.worktrees)
        if (
            here
            and not found.claims
            and any(_lacks_agent_hooks(item) for item in shown if item["worktree"] == found.tree)
        ):
            output.result(f"\n{agent_setup.next_step(here.root, context.env)}")
    elif here and not here.installed():
        output.result("commits are not checked here yet: synapse-git install")
    for one in context.query("/v2/resources", namespace=found.namespace if here else "").document["resources"]:
        output.result(f"\n{output.offer(one)}")
    if here:
        _warn_of_no_owner(here)


def _lacks_agent_hooks(item: Worktree) -> bool:
    return worktree_setup.GUARD in item["layers"] and not item["tools"]


def _is_shared(context: Context, here: Checkout | None) -> bool:
    """Do agents of other machines claim things in a project around that this machine's hub is not asked about?"""
    if here:
        return here.owned_elsewhere()
    return any(entry.owner for entry in checkout.read_projects(hub_process.state_dir(context.env)))


def _warn_of_no_owner(here: Checkout) -> None:
    """A configured namespace in which no hub of a team grants excludes nobody on other machines. Spec: INV-MH-4"""
    shared = here.settings.get("synapse.namespace")
    if not shared or here.project() is not None:
        return
    typed = f"synapse-git team init {texts.shell(shared)}"
    if known := [entry.namespace for entry in checkout.read_projects(hub_process.state_dir(os.environ))]:
        output.message(
            f"note: no team is called {shared}, so nobody can claim in it. If you mean {output.listed(known)}: "
            f"git config synapse.namespace {texts.shell(known[0])}. Else start it: {typed}"
        )
    else:
        output.message(f"note: there is no team {shared} yet, so claims count on this machine only. Start it: {typed}")


def _matters(item: Worktree) -> bool:
    """Is anybody in the worktree, or are our hooks? What was removed or left long ago does not matter."""
    return not item["gone"] and bool(item["agents"] or item["layers"] or item["displaced"])


# ---- worktrees as they are now ----


def _as_they_stand(context: Context, known: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """What the hub was told, with hooks, tools and branch as they are now.

    ``gone``: does it stand there no more? ``displaced``: why hooks that were installed do not run. ``tools``: the
    coding agents that ask before they edit.
    """
    env = context.env
    updated = []
    for item in known:
        root = _standing(item)
        layers = [layer for layer in item["layers"] if layer not in (worktree_setup.GUARD, TOOLS)]
        now = worktree_setup.hooks(root, env) if root else worktree_setup.Hooks(False, "")
        displaced = now.wrong if root and not now.active and worktree_setup.GUARD in item["layers"] else ""
        # Without our hooks no edit is judged, whoever asks.
        asking = agent_setup.asking(root, env) if now.active or displaced else []
        layers = [worktree_setup.GUARD] * now.active + [TOOLS] * bool(asking) + layers
        updated.append(
            {
                **item,
                "agents": agent_names.at_work(item["agents"], env),
                "layers": layers,
                "branch": checkout.branch(checkout.at(root)) if root else item["branch"],
                "gone": not root,
                "displaced": displaced,
                "tools": asking,
            }
        )
    return updated


def _is_deleted(item: Worktree) -> bool:
    """Is it gone from a repository that is still there? Then the hub is about to end its claims."""
    return os.path.isdir(item["repository"]) and not os.path.lexists(repo_paths.from_wire(item["root"]))


def _standing(item: Worktree) -> str:
    """Where the worktree stands, '' if it is gone: nothing is there, or another one."""
    root = repo_paths.from_wire(item["root"])
    if not os.path.isfile(f"{checkout.at(root)}/HEAD"):
        return ""
    try:
        found = checkout_ids.lookup(checkout.at(root), "worktree")
    except CheckoutError:
        return root
    return "" if found and item["worktree"] != f"wt:{found}" else root


# ---- for people ----


def _print_worktrees(context: Context, known: Sequence[Worktree], tree: str) -> None:
    rows = [
        (
            output.place(item["root"], context.env) + (" (here)" if item["worktree"] == tree else ""),
            item["branch"],
            _checked_by(item),
            ", ".join(item["agents"]),
        )
        for item in known
    ]
    output.result("")
    output.table(("WORKTREE", "BRANCH", "CHECKED BY", "IN IT"), rows)
    for item in known:
        root = repo_paths.from_wire(item["root"])
        shown, install = repo_paths.show(root), f"synapse-git -C {texts.shell(root)} install"
        if item["gone"]:
            how = "is another checkout now" if os.path.isdir(root) else "is gone"
            output.result(f"\n{shown} {how}. Claims in the one that was there: synapse-git release -t TASK")
        if item["displaced"]:
            output.result(f"\nthe hooks in {shown} do not run: {item['displaced']}\ndo: {install}")


def _print_conflicts(known: Sequence[Worktree]) -> None:
    names = {item["worktree"]: item["branch"] or os.path.basename(repo_paths.from_wire(item["root"])) for item in known}
    lines = set()
    for tree, one in ((item["worktree"], one) for item in known for one in item["conflicts"]):
        pair = sorted((names[tree], names.get(one["with"], "the main branch")))
        files = output.listed([*map(repo_paths.from_wire, one["paths"])], most=3)
        lines.add(f"\n{' and '.join(map(repo_paths.show, pair))} conflict in {files}. See: synapse-git conflicts")
    for line in sorted(lines):
        output.result(line)


def _checked_by(item: Worktree) -> str:
    if item["gone"]:
        return ""
    watch, names = (
        item.get("watch") or {},
        {worktree_setup.GUARD: "Git hooks", TOOLS: f"tools ({', '.join(item['tools'])})"},
    )
    if watch.get("reason"):
        names[WATCHER] = f"watcher ({watch['state']}: {watch['reason']})"
    layers = [str(names.get(layer, layer)) for layer in item["layers"]]
    if not layers:
        return "nothing: displaced" if item["displaced"] else "nothing: synapse-git install"
    if WATCHER not in item["layers"] and watch.get("reason") and item["agents"]:
        layers.append(f"no watcher: {watch['reason']}")
    return ", ".join(layers)


# ---- one task ----


def _show_task(context: Context, task: str) -> None:
    claim = claim_on(context, task) or team.claim_elsewhere(context, task)
    if claim is None:
        way = "It was released, or it expired. What became of it: synapse-git log"
        if os.path.lexists(os.path.join(context.directory, task)):
            way = f"Who has the path of that name: synapse-git check {texts.shell_path(task)}"
        raise refused("NOT_HELD", f"nobody works on task {task}", way)
    board = context.query("/v2/notes", namespace=claim["namespace"], task_id=task).document
    now = board["now"]
    place = worktree_setup.root_of(context, claim["worktree"]) or claim["worktree"] or "all worktrees of the project"
    rows = [
        ("task", claim["task_id"]),
        ("agent", claim["owner"] + (f", as {claim['host']} said" if "host" in claim else "")),
        ("until", f"{output.until(claim, now)} ({texts.span(claim['lease_expires_at'] - now)} left)"),
        ("status", claim["status"]),
        ("note", claim["note"]),
        ("project", claim["namespace"]),
        ("where", place),
        ("epoch", f"{claim['epoch']}, version {claim['version']}"),
    ]
    lines = [f"{name + ':':<9} {texts.said(value, most=None)}" for name, value in rows if value]
    spelled = path_display.spelling(claim["worktree"]).all(claim["paths"])
    paths = [*map(repo_paths.show, spelled)] or [output.paths(claim)]
    lines += ["paths:", *(f"  {path}" for path in paths)]
    if board["notes"]:
        lines += ["notes:", *(f"  {log.note(one, now)}" for one in board["notes"])]
    context.answer(claim, "\n".join(lines))


@command("show", hidden=True)
@click.argument("task", metavar="TASK", type=text, shell_complete=complete_tasks)
def show(context: Context, task: str) -> None:
    """Show all about one task. `status TASK` does the same."""
    _show_task(context, task)


# ---- in a browser ----

_SCREENS = ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")


@command()
@click.option("--no-browser", is_flag=True, help="Only print the link.")
def web(context: Context, no_browser: bool) -> None:
    """Show in your browser who works on what, as it happens.

    The link works once, within ten minutes, and only for you. The page goes when it is closed.

    \b
      synapse-git web               # open the page
      synapse-git web --no-browser  # print the link
    """
    url = context.command("/v2/web", {}).document["url"]
    context.answer({"url": url}, url)
    if host := context.env.get("SSH_CONNECTION", "").split(" ")[2:3]:
        port = url.split(":")[2].partition("/")[0]
        output.message(f"From where you sit, first: ssh -L {port}:127.0.0.1:{port} {host[0]}")
    elif not no_browser and not context.json and (sys.platform == "darwin" or any(map(context.env.get, _SCREENS))):
        import webbrowser

        webbrowser.open(url)
