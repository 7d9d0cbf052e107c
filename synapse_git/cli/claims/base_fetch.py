"""Fetch the base branch, such as main, in the two cases in which the command line does so unasked.

One is a wait for a claim that ends with a merge (`while_waiting`), since the hub learns of the merge only from a fetch.
The other is a team's claim of a file that Git cannot merge (`for_unmergeable`), since work on an old version is lost.
Neither moves a remote-tracking branch; see `prefetches`.
"""

import contextvars
import os
import re
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

from synapse_git.agents import agent_names
from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output, path_display
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.repo import git, git_config, no_hooks
lazy from synapse_git.base import content_kinds
lazy from synapse_git.client import base_versions
lazy from synapse_git.landing.destinations import network
lazy from synapse_git.landing.model import steps
lazy from synapse_git.repo import mainlines, prefetches, ref_lists, uncommitted

_TIMEOUT_S = 5.0
_WAITING_TIMEOUT_S = 60.0
_FIRST_LOOK_S = 1.0
_INTERVAL_S = 60.0
_MAX_FAILURES = 3
_MAX_EXAMINED_FILES = 200
_SNIFFED_BYTES = 8000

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

    A wait's fetch keeps nobody waiting, so it gets more time. It is stopped when ``wait_is_over`` is set.
    """
    here = context.checkout.outer
    base = base_versions.find(here)
    if not base or not base.remote:
        return True
    # The name comes from another machine, and Git would expand a star in it.
    branch = base.remote._replace(name=name) if name and "*" not in name else base.remote
    # An agent may run a wait without approval, outside its sandbox. So start no program or hook that it could choose.
    settings = git_config.read(here.root, context.env).entries
    own_settings = [entry for entry in settings if entry.scope in ("local", "worktree")]
    if any(map(_names_program, own_settings)):
        why = "this repository's settings name a program for fetching"
    else:
        env = steps.without_location(context.env) | _NO_DIALOGS
        program = [git.program(env), *no_hooks.OPTIONS, "-c", "core.fsmonitor="]
        ref = prefetches.current_ref(mainlines.read(here.common_dir), branch)
        earlier_refs = ref_lists.tips(here.common_dir, prefetches.folder(branch)).keys() - {ref}
        # `--prefetch` puts `prefetch/` into the name again.
        refspec = f"+refs/heads/{branch.name}:{ref.replace('prefetch/', '', 1)}"
        words = [*program, "fetch", *_OPTIONS, *_ONLY_ONE_REF, "--", branch.remote, refspec]
        done = network.run(words, here.root, env, _WAITING_TIMEOUT_S if wait_is_over else _TIMEOUT_S, wait_is_over)
        if done.ok:
            # The earlier refs were kept until now, so that Git had to download only what is new.
            for earlier in earlier_refs:
                network.run([*program, "update-ref", "--no-deref", "-d", earlier], here.root, env, _TIMEOUT_S)
        if done.ok or (wait_is_over and wait_is_over.is_set()):
            return True
        why = done.errors[0].removeprefix("fatal: ") if done.errors else "Git has failed"
    command = f"git fetch {texts.shell(branch.remote)}"
    output.message(f"note: {texts.safe(branch.short)} was not fetched ({why}). To see what is new there: {command}")
    return False


def _names_program(entry: git_config.ConfigEntry) -> bool:
    """Return true if a fetch may start a program that this setting chooses."""
    section, _, rest = entry.key.partition(".")
    subsection, _, name = rest.rpartition(".")
    if section == "url":
        return bool(re.match(_HELPER_URL, subsection))
    if section == "remote":
        return name in ("uploadpack", "vcs") or (name == "url" and bool(re.match(_HELPER_URL, entry.value)))
    return bool(entry.value and re.fullmatch(_COMMAND_KEYS, entry.key))


@contextmanager
def while_waiting(context: Context, paths: Sequence[str], wait_s: float | None) -> Iterator[None]:
    """During the block, fetch once a minute if a claim that ends with a merge holds one of ``paths``.

    If such a claim has ended by the end of the block, the caller gets the command that pulls its work.
    """
    if not wait_s or context.is_embedded:
        yield
        return
    paths, is_over, has_waited = paths or [repo_paths.ROOT], threading.Event(), threading.Event()
    # The copied context carries `git.unconfined` into the thread.
    arguments = (context, paths, is_over, has_waited)
    thread = threading.Thread(target=_keep_fetching, args=arguments, context=contextvars.copy_context())
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
    if has_waited.is_set() and not context.json and context.checkout.project():
        _advise_pull(context, paths)


def _advise_pull(context: Context, paths: Sequence[str]) -> None:
    """Print the command that pulls, since another machine may have seen the merge before any fetch here."""
    with suppress(SynapseError):
        base = base_versions.find(context.checkout.outer)
        # If a fetch has brought the merge, `newer_versions` names the files and the command.
        if base and not _awaited_bases(context, paths) and not base_versions.note(context.checkout, paths):
            # An agent is told how to update when its wait ends, which needs the base as it is now.
            if agent_names.by_agent(context.env):
                fetch(context)
            else:
                output.message(f"note: the holder's work may be merged by now. Get it before you edit: {base.command}")


def _awaited_bases(context: Context, paths: Sequence[str]) -> set[str]:
    """Return the base of each claim that holds one of ``paths`` until a merge. '' stands for an unknown base."""
    here = context.checkout
    verdict = hub_client.judge(context.hub, context.agent, here.namespace(), here.tree(), paths)
    return {claim.get("base", "") for claim in verdict.document["conflicts"] if claim.get("until_merged")}


def _keep_fetching(
    context: Context, paths: Sequence[str], is_over: threading.Event, has_waited: threading.Event
) -> None:
    pause_s, failures = _FIRST_LOOK_S, 0
    while failures < _MAX_FAILURES:
        if is_over.wait(pause_s):
            return
        pause_s = _INTERVAL_S
        with suppress(SynapseError):  # the wait itself reports a hub or a checkout that is gone
            for name in sorted(_awaited_bases(context, paths)):
                has_waited.set()
                failures = 0 if fetch(context, name, is_over) else failures + 1
    output.message("note: this wait goes on, but fetches no more. It may miss the merge until you fetch")


def for_unmergeable(context: Context, paths: Sequence[str]) -> bool:
    """In a team, fetch the base if Git cannot merge a file under the claimed ``paths``. Return true after a fetch."""
    here = context.checkout.outer
    with suppress(SynapseError):  # the claim is granted
        if not context.is_embedded and here.project() and _has_unmergeable(here.root, paths):
            return fetch(context)
    return False


def _has_unmergeable(root: str, paths: Sequence[str]) -> bool:
    """Return true if one of the first files under ``paths`` is binary, by its content or by its attributes."""
    names = path_display.spelling().all(paths)
    if any(os.path.isdir(f"{root}/{name}") for name in names):
        names = git.fields(uncommitted.ask(root, ["ls-files", "-z", "--", *uncommitted.specs(names)]))
    names = names[:_MAX_EXAMINED_FILES]
    if any(content_kinds.is_binary_to_git(files.read_or_empty(f"{root}/{name}", _SNIFFED_BYTES)) for name in names):
        return True
    # Git prints three fields for each file: the path, the attribute's name, and its value.
    printed = git.output(root, "check-attr", "-z", "merge", "--", *names) if names else ""
    return not {"unset", "binary", "lfs"}.isdisjoint(printed.split("\0")[2::3])
