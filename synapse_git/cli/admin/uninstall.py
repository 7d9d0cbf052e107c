"""Remove our hooks from one repository, or from all repositories and agents (the ``uninstall`` command).

The "guard" is the set of hooks that check commits and agents' tool calls. The "hub" is the background server that
grants claims on files.
"""

import os
import shutil
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import click

from synapse_git.agents import agent_names, waiting_hooks
from synapse_git.base import files, hub_process, repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, HubUnreachable, Refused, SynapseError
from synapse_git.cli.admin import help_files
from synapse_git.cli.admin.install import in_submodules_too, other_sides, places, stranded_hooks
from synapse_git.cli.common import other_hosts, output, worktree_setup
from synapse_git.cli.common.command import command, run_program
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.history.storage import location
from synapse_git.isolation.alone import places as private_copies
from synapse_git.isolation.prepare import prepared_state
from synapse_git.landing.model import state as landing_state
from synapse_git.merging import merged_cache, taken_sides
from synapse_git.repo import (
    checkout,
    checkout_ids,
    fork_points,
    git,
    lfs,
    prefetches,
    push_marks,
    ref_lists,
    setup_scope,
)
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.setup_scope import LeftAlone
from synapse_hooks.agents import install as agent_hooks
from synapse_hooks.agents.agent_settings import PLUGIN
from synapse_hooks.git import install as git_hooks

_IDS = ("worktree", "repository", checkout_ids.HUB, checkout_ids.LATER_HUBS)
# The folders of the state directory that contain text from the user's prompts.
_PROMPT_FOLDERS = ("tasks", "keys", "notices")
_SCRATCH_FILES = (
    checkout_ids.TEAM,
    "watching",
    "index-behind",
    prepared_state.NAME,
    merged_cache.NAME,
    fork_points.NAME,
    taken_sides.NAME,
)


class _KeptFiles(NamedTuple):
    """Our files that stay in a repository's Git directories.

    Attributes:
        why: the reason, or '' if only copies of unfinished work stay.
        for_claims: true if the reason is that something is still claimed there.
    """

    paths: Sequence[str] = ()
    why: str = ""
    for_claims: bool = False


class _Removal(NamedTuple):
    """The result of uninstalling in one repository.

    Attributes:
        report: the JSON document.
        places: names the checkout and its submodules.
        notes: lines about other tools' hooks and running commands.
    """

    report: dict[str, Any]
    places: str
    kept: _KeptFiles
    notes: list[str]


@command()
@click.option("--all", "everywhere", is_flag=True, help="From all repositories, and from your agents' settings.")
def uninstall(context: Context, everywhere: bool) -> int:
    """Remove the guard from this repository, or from all of them.

    Earlier hooks and settings are restored, byte for byte. Claims stay until they are released or expire. `setup`
    leaves this repository alone from then on, until you run `install` here. --all also deletes the stored prompts.
    """
    if everywhere:
        return _uninstall_everywhere(context)
    setup_scope.mark(context.env, context.checkout.outer.common_dir, LeftAlone.UNINSTALLED)
    removal = _uninstall_here(context)
    context.answer(removal.report, "\n".join(_describe_one(removal)))
    return 0


def _uninstall_everywhere(context: Context) -> int:
    """Remove our hooks from all agents and repositories, and return the exit status. A failure does not stop the rest.

    The agents' hooks are removed first, because they could install the guard in a repository again.
    """
    # Turn off the automatic installation of the guard in repositories.
    setup_scope.switch(context.env, on=False)
    roots, hub_failure = _guarded_roots(context)
    agents, failed = agent_hooks.uninstall_everywhere(roots, context.env)
    if hub_failure:
        failed.append(f"the guard in other repositories, which only the hub can list: {hub_failure}")
    waiting_hooks.dismiss(context.hub)
    removals = []
    for root in roots:
        repo_context = Context(context.env)
        repo_context.directory_option = root
        try:
            removal = _uninstall_here(repo_context)
        except (SynapseError, OSError) as error:
            failed.append(f"{repo_paths.show(root)}: {error}")
            continue
        # The worktrees of a repository share their hooks, so only the first of them reports a change.
        if removal.report["changed"]:
            removals.append(removal)
    lines = [*_describe_agents(agents, roots), *_describe_all(removals, context.env)]
    try:
        if help_files.uninstall(context.env):
            lines.append("removed the manual page and completion")
    except OSError as error:
        failed.append(f"{error.filename}: {error.strerror}")
    try:
        if _delete_prompts(context.env):
            lines.append("deleted your stored prompts. Only their first words stay, in the edit history")
    except OSError as error:
        failed.append(f"{error.filename}: {error.strerror}")
    lines += [f"NOT removed: {failure}" for failure in failed]
    plugin = PLUGIN if agent_hooks.leaves_plugin(context.env) else ""
    if plugin:
        lines.append(f"Only Claude Code can remove our plugin. If you installed it: claude plugin uninstall {plugin}")
    repositories = [removal.report for removal in removals]
    document = {"agents": agents, "repositories": repositories, "failed": failed, "plugin": plugin}
    context.answer(document, "\n".join(lines) or "there were no hooks of ours: nothing to do")
    if hub_failure:
        return hub_failure.exit_status
    if not context.json:
        output.message("note: the hub still runs, with its claims and teams. To stop it: synapse-git hub stop")
        with suppress(SynapseError):  # not essential, since the note above already mentions teams
            _warn_of_teams(context)
    return EXIT_REFUSED if failed else 0


def _describe_one(removal: _Removal) -> list[str]:
    """Return the lines that `uninstall` prints for a single repository."""
    report, kept = removal.report, removal.kept
    if report["changed"]:
        lines = [f"uninstalled in {removal.places}. To undo this: synapse-git install"]
    else:
        lines = [f"there were no hooks of ours in {report['root']}: nothing to do"]
    lines += removal.notes
    if kept.paths:
        lines.append(f"kept: {', '.join(map(repo_paths.show, kept.paths))}")
        lines.append(kept.why or "copies of unfinished work are in it: synapse-git recover. Remove it if you need none")
    if report["history"]:
        erase = f"rm -r {texts.shell(report['history'])}"
        lines.append(f"The edit history stays for `synapse-git recover`. To erase it: {erase}")
    return lines


def _describe_agents(reports: Sequence[Mapping[str, Any]], roots: Sequence[str]) -> list[str]:
    """Say from which settings the agents' hooks were removed. Files in the checkouts ``roots`` are only counted."""
    lines, in_checkouts = [], Counter[str]()
    prefixes = tuple(f"{root}/" for root in roots)
    for report in reports:
        if report["file"].startswith(prefixes):
            in_checkouts[report["name"]] += 1
        else:
            lines.append(f"{report['name']}: hooks removed from {repo_paths.show(report['file'])}")
    for name, number in in_checkouts.items():
        lines.append(f"{name}: hooks removed from {texts.count(number, 'settings file')} in your repositories")
    return lines


def _describe_all(removals: Sequence[_Removal], env: Mapping[str, str]) -> list[str]:
    """Return a line for each repository, and then say once what stays."""
    lines, with_claims, with_copies = [], [], []
    for removal in removals:
        lines += [f"uninstalled in {removal.places}", *removal.notes]
        kept, root = removal.kept, removal.report["root"]
        if not kept.paths:
            continue
        if kept.for_claims:
            with_claims.append(root)
        elif kept.why:
            lines.append(f"  kept our files in its Git directory: {kept.why}")
        else:
            with_copies.append(root)
    if with_claims:
        lines.append(
            f"Claims remain in {output.listed(with_claims, most=len(with_claims))}, so some of our files stay there. "
            "To remove them once the claims end, run this in each: synapse-git uninstall"
        )
    if with_copies:
        lines.append(
            f"Copies of unfinished work stay in {output.listed(with_copies, most=len(with_copies))}. "
            "To list them, run this in each: synapse-git recover"
        )
    if any(removal.report["history"] for removal in removals):
        erase = f"rm -r {texts.shell(location.base_folder(env))}"
        lines.append(f"The edit history stays for `synapse-git recover`. To erase it for all repositories: {erase}")
    return lines


def _warn_of_teams(context: Context) -> None:
    """Explain what happens to this machine's teams once its hub is stopped. Raises: SynapseError."""
    status = other_hosts.team_status(context)
    for team in status.namespaces:
        if team.owner != status.id:
            leave = f"synapse-git team leave {texts.shell_operand(team.namespace)}"
            output.message(f"note: this machine is still in the team {team.namespace}. To end its claims: {leave}")
        elif team.members:
            output.message(
                f"warning: this machine owns the team {team.namespace}. While its hub is stopped, these members get "
                f"no claims: {output.listed(team.members)}. To choose another owner: synapse-git team transfer --help"
            )


def _delete_prompts(env: Mapping[str, str]) -> bool:
    """Delete the prompts that were kept for `status`, and for agents that take over another agent's task.

    Return true if there were any. Raises: OSError.
    """
    folders = [f"{hub_process.state_dir(env)}/{name}" for name in _PROMPT_FOLDERS]
    existing = list(filter(os.path.isdir, folders))
    for folder in existing:
        shutil.rmtree(folder)
    return bool(existing)


def _guarded_roots(context: Context) -> tuple[list[str], SynapseError | None]:
    """Return the roots of the guarded checkouts, and the error if the hub does not answer.

    The roots are those that the hub knows, plus that of the current checkout.
    """
    known, failure = [], None
    try:
        known = hub_client.query(context.env, "/v2/worktrees").document["worktrees"]
    except SynapseError as error:
        failure = error
    roots = [repo_paths.from_wire(entry["root"]) for entry in known if worktree_setup.GUARD in entry["layers"]]
    here = context.checkout_if_any
    roots += [here.outer.root] if here and here.outer.installed() else []
    return [root for root in dict.fromkeys(roots) if os.path.lexists(f"{root}/.git")], failure


def _uninstall_here(context: Context) -> _Removal:
    """Remove the guard from the current repository."""
    here = context.checkout
    report = in_submodules_too(context, here, _remove_hooks)
    with suppress(CheckoutError):
        # `other_sides` lists other installations that guard the same checkout, such as one in a container.
        if report["changed"] and other_sides(here):
            output.message(f"note: this also removes the guard for any container or host that shares {here.root}")
    agent_names.forget_default_agent(here.outer.git_dir)
    waiting_hooks.dismiss(context.hub, checkout.all_of(here.root, context.env))
    # A worktree without an ID has never had a claim.
    if here.tree():
        try:
            worktree_setup.tell_hub_of_all(context, here)
        except (HubUnreachable, Refused) as error:
            output.message(f"note: could not notify the hub: {error}")
    # Claims in a submodule use the IDs of its superproject, so uninstalling from a submodule must keep the IDs.
    kept = _forget_ids(context, here) if here.outer is here else _KeptFiles()
    notes = stranded_hooks(report)
    if in_use := private_copies.remove_all(context.env, here.common_dir):
        notes.append(f"Commands still run in these copies of `alone`, which stay: {output.listed(in_use)}")
    history = location.folder(context.env, here.outer.common_dir)
    history = history if location.exists(history) else ""
    document = report | {"root": here.root, "kept": list(kept.paths), "history": history}
    return _Removal(document, places(here, report), kept, notes)


def _remove_hooks(root: str, env: Mapping[str, str]) -> dict[str, Any]:
    """Remove our Git hooks from a repository, and return the installer's report."""
    report = git_hooks.uninstall(root, env)
    repository = git_hooks.Repository(root, env)
    # Git LFS could not install its pre-push hook while ours was there, so ours uploaded the LFS content. Let LFS
    # install its hook now, or pushes would no longer upload that content.
    if report["changed"] and lfs.has_content(repository.common_dir) and not repository.has_lfs_hook():
        run_program(["git", "lfs", "update"], git.scrubbed(env), root)
        if not repository.has_lfs_hook():
            output.message(
                f"note: check that pushes from {repo_paths.show(root)} still upload the content of Git LFS files. "
                'Its pre-push hook needs this line: git lfs pre-push "$@"'
            )
    return report


def _forget_ids(context: Context, here: Checkout) -> _KeptFiles:
    """Delete our IDs and scratch files from the repository's Git directories, unless they are still needed.

    Claims refer to a worktree or repository by these IDs, so the files stay while anything is claimed here.
    """
    git_dirs, why = checkout.all_git_dirs(here.common_dir), ""
    claims = []
    try:
        worktree_ids = {
            f"wt:{tree_id}" for git_dir in git_dirs if (tree_id := checkout_ids.lookup(git_dir, "worktree"))
        }
        project = f"local:{checkout_ids.lookup(here.common_dir, 'repository')}"
        all_claims = hub_client.claims(context.hub)
        if claims := [
            claim for claim in all_claims if claim["worktree"] in worktree_ids or claim["namespace"] == project
        ]:
            holders = output.listed(
                [f"{texts.safe(claim['owner'])} (task {claim['task_id']})" for claim in claims], most=3
            )
            why = f"these files serve the claims of {holders}. To remove them once those end: synapse-git uninstall"
    except SynapseError as error:
        why = f"the hub cannot say whether anything is claimed here: {error}"
    why = why or _remove_landing_state(here)
    shutil.rmtree(f"{here.common_dir}/{push_marks.FOLDER}", ignore_errors=True)
    for ref in ref_lists.tips(here.common_dir, prefetches.REFS, missing="empty"):
        git.output(here.common_dir, "update-ref", "--no-deref", "-d", ref)
    for git_dir in git_dirs:
        agent_names.forget_default_agent(git_dir)
        if not why:
            for name in _IDS:
                checkout_ids.drop(git_dir, name)
            for name in _SCRATCH_FILES:
                files.remove(f"{git_dir}/{checkout_ids.FOLDER}/{name}")
        with suppress(OSError):  # the folder may not be empty
            os.rmdir(f"{git_dir}/{checkout_ids.FOLDER}")
    candidates = [f"{git_dir}/{checkout_ids.FOLDER}" for git_dir in git_dirs]
    candidates += [checkout_ids.copies(git_dir, name)[1] for git_dir in git_dirs for name in _IDS]
    return _KeptFiles([path for path in candidates if os.path.lexists(path)], why, for_claims=bool(claims))


def _remove_landing_state(here: Checkout) -> str:
    """Delete the state of `land`, the command that merges branches. Return why it has to stay, or '' if it is gone."""
    folder = landing_state.folder(here)
    if not os.path.isdir(folder):
        return ""
    try:
        with files.locked(folder, patience_s=0.0):
            running = landing_state.read(here).running
            if running and os.path.isdir(running.root) and not checkout.branch(checkout.at(running.root)):
                branch = texts.shell(running.ref.removeprefix("refs/heads/"))
                next_command = f"git -C {texts.shell(running.root)} switch {branch} && synapse-git uninstall"
                return f"an interrupted landing has left a worktree off its branch. To finish: {next_command}"
            shutil.rmtree(folder)
    except CheckoutError as error:
        return str(error)
    except OSError as error:
        return f"{repo_paths.show(folder)} cannot be removed: {error.strerror}"
    return ""
