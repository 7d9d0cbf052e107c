"""Tell an agent when its checkout or branch is no longer the one that it believes it is in.

Say Ana starts on the branch ``cart``, and the user then switches the checkout to ``main``. Unless Ana is told, her next
commit goes to the wrong branch. So each hook compares the checkout and branch with those that the agent last knew, or
started in. The comparison does not run Git. Start at `Whereabouts.check`.

The known branch is kept with the agent's notices. A closed session loses its agent name, and with it the notices, but
may be resumed later. So the edit history also stores the branch, under the session's id.
"""

import hashlib
import os
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import takewhile

from synapse_git.base import repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage.store import HistoryError
from synapse_git.repo import checkout, git, reflogs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import read_intent
from synapse_hub.guard.claims.lifetime import move_notices
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.line_authors.git_operation import rebase_key
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.rules.commands import own_commands, resolve
from synapse_hub.guard.sessions.notice_kinds import BranchSwitched, Notice
from synapse_hub.guard.sessions.notices import Notices, NoticeText
from synapse_hub.service.services import Services
from synapse_hub.shell.model.effects import (
    Cleans,
    Discards,
    Effect,
    GivesUp,
    Lands,
    Merges,
    MovesHead,
    Pushes,
    Removes,
    Rewinds,
    Stages,
    Step,
    TakesStash,
    Unstages,
)
from synapse_hub.shell.parser import TooComplex

_MAX_STORED = 10_000
_KIND = "session-branch-1"
_MAY_CHANGE_DIRECTORY = re.compile(r"\b(cd|pushd|popd)\b")
# A command line without one of these words cannot switch, commit or push, so it is not parsed.
_MAY_USE_GIT = re.compile(r"\b(git|gh|glab)\b")
# Matches a refspec that pushes the current branch, such as `HEAD:main` or `+@`. The parser writes "?" for a word whose
# value only the shell knows. In a push, such a word is often the current branch's name.
_FROM_HEAD = re.compile(r"\+?(HEAD|@|\?)($|[:~^])")
_CHECKOUT_CHANGES = (MovesHead, Rewinds, Merges, GivesUp, Discards, Cleans, Stages, Unstages, TakesStash)


class Whereabouts:
    """Tracks the checkout and branch that each agent believes it is in. Methods may raise `CheckoutError`.

    ``word`` is a function that renders a notice for an agent, given the current state.
    """

    def __init__(
        self, services: Services, notices: Notices, work: WorkOwners, word: Callable[[str, Notice], NoticeText]
    ) -> None:
        self._word = word
        self._services = services
        self._work = work
        self._notices = notices
        # The branch that this hub last wrote to the edit history, by session id and checkout root.
        self._stored: dict[tuple[str, str], str] = {}

    def resume(self, run: HookRun, here: Checkout) -> None:
        """At the start of a session, restore the branch that it last knew in ``here``, if it has been here before.

        A resumed conversation still mentions that branch.
        """
        if not run.event.session or run.event.subagent:
            return
        # Drop the cached value, so that the branch is stored again. That postpones the expiry of the stored record.
        self._stored.pop((run.event.session, here.root), None)
        recorder = self._work.checkout(here).recorder
        if before := recorder.store.fact(_KIND, f"{recorder.id} {run.event.session}"):
            self._notices.set_branch(run.agent, here.root, os.fsdecode(before))

    def check(self, run: HookRun, home: Checkout) -> None:
        """Queue a notice if the checkout or branch has changed, and store the branch that the agent now knows."""
        # For a submodule, `outer` is the outermost superproject. Otherwise it is the checkout itself.
        self.compare_checkout(run, home.outer)
        self.compare_branch(run, home)
        if (waiting := self._waiting_switches(run.agent, home)) and _has_chosen_branch(run, home):
            self._notices.withdraw(run.agent, waiting)
        if run.event.session and not run.event.subagent:
            with suppress(HistoryError):  # a full disk must not hold back the other notices
                self._store(run.event.session, home, self._notices.branch(run.agent, home.root) or "")

    def expect_switch(self, run: HookRun) -> None:
        """Forget the known branch wherever an allowed call may switch branches.

        The next branch that is seen is then accepted without a notice. This is done before the call, because it is
        possible that no hook reports the call's end.
        """
        for root in _switched_roots(run):
            self._notices.forget_branch(run.agent, root)

    def compare_checkout(self, run: HookRun, here: Checkout) -> None:
        """Queue a notice if the agent is in a different checkout than it last knew.

        Subagents can share one working directory, so a ``cd`` by one subagent moves them all.
        """
        event, notices = run.event, self._notices
        # Agents that run under the same chosen name share their notices, so the key includes the session and subagent.
        prefix = f"checkout of {event.session}/{event.subagent} "
        # Skip a call whose directory is only an argument of that call, or whose true directory is not known.
        is_own_directory = not (event.names_directory or (event.hides_directory and event.subagent))
        if not is_own_directory or notices.has_told(run.agent, prefix + here.root):
            return
        earlier_keys = notices.told_keys(run.agent, prefix)
        notices.forget_key(run.agent, *earlier_keys)
        notices.remember(run.agent, [prefix + here.root])
        previous_root = earlier_keys[-1].removeprefix(prefix) if earlier_keys else ""
        description = _describe(here)
        if not previous_root:
            is_in_submodule = run.home != here
            if not is_in_submodule and _looks_like_worktree(here, event.directory):
                notices.add(run.agent, f"synapse-git: This folder is not a worktree. Git acts on {description}.")
        elif event.moment is Moment.AFTER and _MAY_CHANGE_DIRECTORY.search(event.command):
            # The agent has changed directory itself. Tell it only if it knows no branch in this checkout yet.
            if notices.branch(run.agent, here.root) is None:
                notices.add(run.agent, f"synapse-git: You are now in {description}.")
        elif os.path.lexists(f"{previous_root}/.git"):
            advice = (
                "If you did not mean to leave, check what your last call changed, and go back:  "
                f"cd {texts.shell(previous_root)}"
            )
            notices.add(run.agent, f"synapse-git: You are now in {description}. {advice}")
        else:
            notices.add(run.agent, f"synapse-git: {_describe_removal(previous_root, here)}")

    def warn_of_removed_worktree(self, run: HookRun) -> str:
        """Return a warning if the call runs Git in the folder of a removed worktree, and would change the checkout.

        Git then acts on the checkout that surrounds the folder, which is usually the user's. Return '' otherwise.

        An earlier notice does not prevent the warning, and nor does a warning about a different command. Once the agent
        has repeated a command despite the warning, it is not warned about that folder again.
        """
        for step, here in _git_steps(run):
            root = self._removed_root(step.directory, here) if here and _changes_checkout(step) else ""
            accepted_key = f"works in removed {root}"
            if not here or not root or self._notices.has_told(run.agent, accepted_key):
                continue
            command_digest = hashlib.sha256(os.fsencode(run.event.command)).hexdigest()
            if self._notices.remember_if_new(run.agent, f"warned of removed {root} {command_digest}"):
                return _describe_removal(root, here)
            self._notices.remember(run.agent, [accepted_key])
        return ""

    def _removed_root(self, directory: str, here: Checkout) -> str:
        """Return the root of a former worktree inside ``here`` that contains ``directory``, or ''."""
        if not os.path.isdir(directory):
            return ""
        root = os.path.realpath(here.root)
        # The edit history keeps a worktree's row for as long as its folder exists.
        store = self._work.checkout(here).recorder.store
        inner_folders = takewhile(lambda folder: folder != root, repo_paths.upwards(os.path.realpath(directory)))
        former_root = next(filter(store.worktree_at, inner_folders), "")
        return former_root if former_root and not _has_tracked_files(root, former_root) else ""

    def compare_branch(self, run: HookRun, here: Checkout) -> None:
        """Queue a notice if somebody else has switched or renamed the branch that the agent last knew in ``here``."""
        before, branch = self._notices.branch(run.agent, here.root), checkout.branch(here.git_dir)
        # A rebase, a bisection and `synapse-git land` detach HEAD only temporarily.
        if before == branch or rebase_key(here.git_dir) or move_notices.is_landing(self._services, here):
            return
        is_own_switch = run.event.moment is Moment.AFTER and here.root in _switched_roots(run)
        # If a notice of an earlier switch is still queued, it already names the branch that the agent knows.
        if before is not None and not is_own_switch and not self._waiting_switches(run.agent, here):
            if reflogs.was_renamed(here.common_dir, before, branch):
                text = f"The branch {texts.safe(before)} was renamed to {texts.safe(branch)}."
                self._notices.add(run.agent, f"synapse-git: {text}")
            else:
                self._notices.post(run.agent, BranchSwitched(here.root, before))
        self._notices.set_branch(run.agent, here.root, branch)

    def take_switch(self, agent: str, here: Checkout) -> tuple[BranchSwitched, str] | None:
        """Remove a queued notice of a branch switch that is still true, and return it with its text, or None."""
        for notice in self._waiting_switches(agent, here):
            if text := self._word(agent, notice).text:
                self._notices.withdraw(agent, [notice])
                return notice, text
        return None

    def _waiting_switches(self, agent: str, here: Checkout) -> list[BranchSwitched]:
        waiting = self._notices.waiting(agent)
        return [notice for notice in waiting if isinstance(notice, BranchSwitched) and notice.root == here.root]

    def _store(self, session: str, here: Checkout, branch: str) -> None:
        if self._stored.get((session, here.root)) == branch:
            return
        recorder = self._work.checkout(here).recorder
        recorder.store.put_fact(_KIND, f"{recorder.id} {session}", os.fsencode(branch))
        self._stored[session, here.root] = branch
        trim(self._stored, _MAX_STORED)


def _git_steps(run: HookRun) -> Iterator[tuple[Step, Checkout | None]]:
    """Yield the call's steps that use Git, each with its checkout. Raises: CheckoutError, TooComplex."""
    if not _MAY_USE_GIT.search(run.event.command):
        return
    steps = [step for step in read_intent(run.event).steps if step.is_git or _commits_or_lands(step)]
    for step in resolve.definite_steps(steps):
        yield step, run.checkouts.around(step.directory) if step.directory else run.home


def _commits_or_lands(step: Step) -> bool:
    return step.name == own_commands.COMMIT or any(isinstance(effect, Lands) for effect in step.effects)


def _switched_roots(run: HookRun) -> set[str]:
    """Find the checkouts that the call itself may leave on another branch."""
    roots = set[str]()
    with suppress(CheckoutError, TooComplex):  # at worst, the agent gets a notice of its own switch
        for step, here in _git_steps(run):
            for effect in step.effects:
                if isinstance(effect, Removes):  # a later worktree at this path may be on another branch
                    roots.update(effect.paths)
                elif here and _may_change_branch(effect):
                    roots.add(here.root)
    return roots


def _may_change_branch(effect: Effect) -> bool:
    match effect:
        case MovesHead("rebase"):
            # `replays` is set for `git rebase UPSTREAM BRANCH`, which checks out BRANCH.
            return effect.replays is not None
        case MovesHead():
            return effect.how != "pull"
        case Lands():
            return not effect.rebase
    return False


def places_using_branch(run: HookRun) -> list[Checkout]:
    """Return the checkouts whose current branch the call changes or publishes.

    A checkout is left out if the call first switches to a branch of its choice there.
    """
    places, switched = [], []
    for step, here in _git_steps(run):
        if any(map(_chooses_branch, step.effects)):
            switched.append(here)
        elif here and here not in switched and _uses_current_branch(step):
            places.append(here)
    return places


def _uses_current_branch(step: Step) -> bool:
    """Return true if the step commits on, lands, rebases or pushes whichever branch is checked out."""
    for effect in step.effects:
        match effect:
            case Lands():
                # `synapse-git land` acts on the current branch with `--rebase`, or if it has neither operands nor
                # `--all`.
                return effect.rebase or not (effect.names or effect.everything)
            case Pushes():
                return not effect.refspecs or any(map(_FROM_HEAD.match, effect.refspecs))
    return step.name in ("git commit", own_commands.COMMIT)


def _changes_checkout(step: Step) -> bool:
    """Return true if the step changes the checkout's branch, index or files, or publishes that branch."""
    return _uses_current_branch(step) or any(isinstance(effect, _CHECKOUT_CHANGES) for effect in step.effects)


def _has_chosen_branch(run: HookRun, home: Checkout) -> bool:
    """Return true if the call that just ended chose a branch itself, which makes an earlier switch irrelevant."""
    if run.event.moment is Moment.AFTER and not run.event.failed:
        with suppress(CheckoutError, TooComplex):
            return any(here == home and any(map(_chooses_branch, step.effects)) for step, here in _git_steps(run))
    return False


def _chooses_branch(effect: Effect) -> bool:
    """Return true if ``effect`` goes to a branch that does not depend on which branch was checked out before."""
    match effect:
        case MovesHead("switch"):
            return True
        case MovesHead("new branch"):
            # A new branch that starts at HEAD would still be based on the wrong branch.
            return effect.target != "HEAD"
    return False


def _looks_like_worktree(here: Checkout, directory: str) -> bool:
    """Return true if ``directory`` looks like the remains of a removed worktree, not like a new project folder."""
    relative_path = os.path.relpath(directory, here.root)
    if relative_path == ".":
        return False
    may_hold_worktree = "worktree" in relative_path or git.output(
        here.root, "check-ignore", "--", f"./{relative_path}", ok=(0, 1)
    )
    return bool(may_hold_worktree) and not _has_tracked_files(here.root, directory)


def _has_tracked_files(root: str, directory: str) -> bool:
    return bool(git.output(root, "ls-files", "--", *uncommitted.specs([os.path.relpath(directory, root)])))


def _describe_removal(root: str, here: Checkout) -> str:
    return f"{repo_paths.show(root)} is no longer a worktree. Git acts on {_describe(here)}."


def _describe(here: Checkout) -> str:
    kind = "main checkout" if here.git_dir == here.common_dir else "worktree"
    branch = texts.safe(checkout.branch(here.git_dir)) or "a commit without a branch"
    return f"the {kind} {repo_paths.show(here.root)}, on {branch}"
