"""Fetch the base branch, such as main, in the two cases in which the command line does so unasked.

- A command waits for a claim that ends with a merge (`while_waiting`). The hub (our background server) learns of the
  merge only from a fetch.
- A team's member claims a file that Git cannot merge (`for_unmergeable`). Work on an old version of it would be lost.

Both are "prefetches": they write below ``refs/prefetch/``, and move no remote-tracking branch.
"""

import contextvars
import os
import re
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress

from synapse_git.agents import agent_names
from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output, path_display
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.repo import git, git_config, no_hooks
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.base import content_kinds
lazy from synapse_git.client import base_versions
lazy from synapse_git.landing.destinations import network
lazy from synapse_git.landing.model import steps
lazy from synapse_git.repo import mainlines, prefetches, ref_lists, uncommitted
lazy from synapse_git.repo.remotes import RemoteBranch

_TIMEOUT_S = 5.0
_WAITING_TIMEOUT_S = 60.0
_FIRST_DELAY_S = 1.0
_INTERVAL_S = 60.0
_MAX_FAILURES = 3
_MAX_EXAMINED_FILES = 200
_SNIFFED_BYTES = 8000
# The values of a file's `merge` attribute with which Git does not merge its lines.
_NO_MERGE = frozenset(("unset", "binary", "lfs"))

_OPTIONS = ("--quiet", "--no-write-fetch-head", "--no-tags", "--no-recurse-submodules", "--no-auto-maintenance")
# Without these, the user's settings could make Git move or delete other refs.
_ONLY_ONE_REF = ("--prefetch", "--refmap=", "--no-prune")
# `network.run` prevents prompts in the terminal, and these prevent a dialog.
_NO_DIALOGS = {"GIT_ASKPASS": "", "SSH_ASKPASS_REQUIRE": "never"}
# The settings that name a program for fetching, unless their value is empty.
_COMMAND_KEYS = r"core\.(sshcommand|gitproxy|askpass|alternaterefscommand)|credential\.(.*\.)?helper"
# The start of a URL, such as `x::y`, for which Git runs a remote helper.
_HELPER_URL = r"(?!(https?|ssh|git|file)://)[\w+.-]+:(:|//)"


def fetch(context: Context, name: str = "", wait_is_over: threading.Event | None = None) -> bool:
    """Fetch the branch ``name``, or else the checkout's base. If that fails or is unsafe, say so and return false.

    Pass ``wait_is_over`` for a fetch in the background of a wait. It gets more time, and stops when the event is set.
    """
    here = context.checkout.outer  # in a submodule, the superproject
    base = base_versions.find(here)
    if not base or not base.remote:
        return True
    branch = base.remote
    # The name comes from another machine, and Git would expand a star in it.
    if name and "*" not in name:
        branch = branch._replace(name=name)
    # An agent may run a wait without approval, outside its sandbox. So start no program that the agent could choose by
    # editing the repository's settings.
    settings = git_config.read(here.root, context.env).entries
    repository_settings = [entry for entry in settings if entry.scope in ("local", "worktree")]
    if any(map(_names_program, repository_settings)):
        _report_not_fetched(branch, "this repository's settings name a program for fetching")
        return False
    result = _prefetch(here, branch, context.env, wait_is_over)
    is_no_longer_needed = wait_is_over is not None and wait_is_over.is_set()
    if result.ok or is_no_longer_needed:
        return True
    reason = result.errors[0].removeprefix("fatal: ") if result.errors else "Git has failed"
    _report_not_fetched(branch, reason)
    return False


def _prefetch(
    here: Checkout, branch: RemoteBranch, callers_env: Mapping[str, str], wait_is_over: threading.Event | None
) -> steps.Done:
    """Fetch ``branch`` into a ref below ``refs/prefetch/``, without running hooks. Return the result of Git's fetch."""
    env = steps.without_location(callers_env) | _NO_DIALOGS
    git_command = [git.program(env), *no_hooks.OPTIONS, "-c", "core.fsmonitor="]
    # The name of the ref changes after each ordinary fetch, so the branch's earlier prefetches may have other refs.
    ref = prefetches.current_ref(mainlines.read(here.common_dir), branch)
    outdated_refs = ref_lists.tips(here.common_dir, prefetches.folder(branch)).keys() - {ref}
    # With `--prefetch`, Git inserts `prefetch/` into the destination itself.
    destination = ref.replace("prefetch/", "", 1)
    refspec = f"+refs/heads/{branch.name}:{destination}"
    command = [*git_command, "fetch", *_OPTIONS, *_ONLY_ONE_REF, "--", branch.remote, refspec]
    timeout_s = _WAITING_TIMEOUT_S if wait_is_over else _TIMEOUT_S
    result = network.run(command, here.root, env, timeout_s, stop=wait_is_over)
    if result.ok:
        # The outdated refs were kept until now, so that Git had to download only what is new.
        for outdated in outdated_refs:
            network.run([*git_command, "update-ref", "--no-deref", "-d", outdated], here.root, env, _TIMEOUT_S)
    return result


def _report_not_fetched(branch: RemoteBranch, reason: str) -> None:
    command = f"git fetch {texts.shell(branch.remote)}"
    output.message(f"note: {texts.safe(branch.short)} was not fetched ({reason}). To see what is new there: {command}")


def _names_program(entry: git_config.ConfigEntry) -> bool:
    """Return true if a fetch may start a program that this setting chooses."""
    section, _, rest = entry.key.partition(".")
    subsection, _, name = rest.rpartition(".")
    # `url.BASE.insteadOf` rewrites a remote's URL so that it starts with BASE.
    if section == "url":
        return _needs_remote_helper(subsection)
    if section == "remote" and name == "url":
        return _needs_remote_helper(entry.value)
    if section == "remote":
        return name in ("uploadpack", "vcs")
    return bool(entry.value and re.fullmatch(_COMMAND_KEYS, entry.key))


def _needs_remote_helper(url: str) -> bool:
    return bool(re.match(_HELPER_URL, url))


@contextmanager
def while_waiting(context: Context, paths: Sequence[str], wait_s: float | None) -> Iterator[None]:
    """During the block, fetch once a minute if a claim that ends with a merge holds one of ``paths``.

    If such a claim has ended by the end of the block, the caller gets the command that pulls its work.
    """
    # `is_embedded` means that our MCP server or our Python function has started the command.
    if not wait_s or context.is_embedded:
        yield
        return
    paths = paths or [repo_paths.ROOT]
    wait_is_over, has_awaited_merge = threading.Event(), threading.Event()
    # A context variable lets the command line's Git calls run as the user's own would. The thread needs it too.
    variables = contextvars.copy_context()
    arguments = (context, paths, wait_is_over, has_awaited_merge)
    thread = threading.Thread(target=_keep_fetching, args=arguments, context=variables)
    thread.start()
    try:
        yield
    finally:
        wait_is_over.set()
        thread.join()
    if has_awaited_merge.is_set() and not context.json and _is_in_team(context.checkout):
        with suppress(SynapseError):
            _advise_pull(context, paths)


def _keep_fetching(
    context: Context, paths: Sequence[str], wait_is_over: threading.Event, has_awaited_merge: threading.Event
) -> None:
    """Fetch until the wait is over, or until several fetches in a row have failed."""
    pause_s, failures = _FIRST_DELAY_S, 0
    while failures < _MAX_FAILURES:
        if wait_is_over.wait(pause_s):
            return
        pause_s = _INTERVAL_S
        with suppress(SynapseError):  # the wait itself reports a hub or a checkout that is gone
            for name in sorted(_awaited_bases(context, paths)):
                has_awaited_merge.set()
                has_succeeded = fetch(context, name, wait_is_over)
                failures = 0 if has_succeeded else failures + 1
    output.message("note: this wait goes on, but fetches no more. It may miss the merge until you fetch")


def _advise_pull(context: Context, paths: Sequence[str]) -> None:
    """Print the command that pulls, since another machine may have seen the merge before any fetch here."""
    base = base_versions.find(context.checkout.outer)
    if not base:
        return
    is_still_claimed = bool(_awaited_bases(context, paths))
    if is_still_claimed:
        return
    # If a fetch has already brought the merge, the module `newer_versions` names the files and the command.
    base_has_newer_files = bool(base_versions.note(context.checkout, paths))
    if base_has_newer_files:
        return
    if agent_names.by_agent(context.env):
        # An agent is told how to update when its wait ends, which needs the base as it is now.
        fetch(context)
    else:
        output.message(f"note: the holder's work may be merged by now. Get it before you edit: {base.command}")


def _awaited_bases(context: Context, paths: Sequence[str]) -> set[str]:
    """Return the base of each claim that holds one of ``paths`` until a merge. '' stands for an unknown base."""
    here = context.checkout
    verdict = hub_client.judge(context.hub, context.agent, here.namespace(), here.tree(), paths)
    return {claim.get("base", "") for claim in verdict.document["conflicts"] if claim.get("until_merged")}


def for_unmergeable(context: Context, paths: Sequence[str]) -> bool:
    """In a team, fetch the base if Git cannot merge a file under the claimed ``paths``. Return true after a fetch."""
    here = context.checkout.outer
    with suppress(SynapseError):  # the claim is already granted, so the command must not fail
        if not context.is_embedded and _is_in_team(here) and _has_unmergeable(here.root, paths):
            return fetch(context)
    return False


def _is_in_team(here: Checkout) -> bool:
    return here.project() is not None


def _has_unmergeable(root: str, paths: Sequence[str]) -> bool:
    """Return true if one of the first files under ``paths`` is binary, by its content or by its attributes."""
    names = _files_under(root, paths)[:_MAX_EXAMINED_FILES]
    if not names:
        return False
    for name in names:
        start = files.read_or_empty(f"{root}/{name}", _SNIFFED_BYTES)
        if content_kinds.is_binary_to_git(start):
            return True
    # Git prints three fields for each file: the path, the attribute's name, and its value.
    fields = git.output(root, "check-attr", "-z", "merge", "--", *names).split("\0")
    return any(value in _NO_MERGE for value in fields[2::3])


def _files_under(root: str, paths: Sequence[str]) -> list[str]:
    """Return ``paths`` as they are spelled on disk. If one is a folder, list the tracked files under them instead."""
    names = path_display.spelling().all(paths)
    if any(os.path.isdir(f"{root}/{name}") for name in names):
        return git.fields(uncommitted.ask(root, ["ls-files", "-z", "--", *uncommitted.specs(names)]))
    return names
