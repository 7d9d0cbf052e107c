"""The `Destination` that pushes a branch and opens its pull request. No main branch moves, here or there."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, UsageError
from synapse_git.landing import branches, combine, forges, pushed_commits, remarks
from synapse_git.landing.branches import Branch
from synapse_git.landing.combine import Method
from synapse_git.landing.destination import Candidate
from synapse_git.landing.invocation import Invocation
from synapse_git.landing.network import Network
from synapse_git.landing.outcome import NotLanded, Outcome, Reason, Status
from synapse_git.landing.steps import Done, Steps, without_location
from synapse_git.merging import merged_branches
from synapse_git.repo import checkout, git, remotes
from synapse_git.repo.remotes import RemoteBranch

_WANTS_LOGIN = re.compile(r"terminal prompts disabled|Permission denied \(|Host key verification|/dev/tty")
_MAX_NAME_WORDS = 6
_MAX_TITLE_CHARACTERS = 250
_MAX_BODY_CHARACTERS = 20_000
# An upstream that the user has chosen stays. That of main comes from `git worktree add -b NAME origin/main`.
_TRACK = """
git update-ref -m "update by push" "$tracking" "$commit"
case $(git config "branch.$name.merge") in
"" | "refs/heads/$main")
    git config "branch.$name.remote" "$remote" && git config "branch.$name.merge" "refs/heads/$name"
esac"""


class PullRequest:
    by_pr = True

    def __init__(self, invocation: Invocation, local_main: str) -> None:
        """``local_main``: the name of the branch to merge into. Raises: UsageError, CheckoutError."""
        self._invocation = invocation
        self._here = invocation.checkout
        self._env = without_location(invocation.caller.env)
        self.local_name = local_main
        base = remotes.counterpart(self._here.common_dir, local_main)
        if base is None:
            raise UsageError(_no_remote(self._here.common_dir, local_main))
        self._base = base
        self.name = base.short

    def main(self) -> Branch:
        """The local main stands in until the remote's has been fetched."""
        commit = git.commit_id(self._here.common_dir, self._base.ref)
        if not commit:
            commit = git.commit_id(self._here.common_dir, f"refs/heads/{self.local_name}")
        if not commit:
            raise CheckoutError(f"there is no branch {repo_paths.show(self.name)}. See: git fetch && git branch --all")
        return Branch(self.name, commit, "", "", self._base.ref)

    def fetch(self, branch: Branch, steps: Steps) -> None:
        self._invocation.reporter.message(f"fetching {repo_paths.show(self.name)}")
        network = Network(steps.env, attended=self._invocation.attended)
        self._check_fetched(network.fetch(self._here.root, self._base), self._base)
        if not branch.is_detached:
            target = self._target(branch.name)
            self._check_fetched(network.fetch_if_present(self._here.root, target), target)

    def has(self, branch: Branch, main: Branch) -> bool:
        return merged_branches.has_changes_of(self._here.common_dir, main.commit, branch.commit)

    def check_branch(self, branch: Branch) -> None:
        if branch.is_detached:
            return
        target = self._target(branch.name)
        default = remotes.default_branch(self._here.common_dir, target.remote)
        if branch.name in (self.local_name, self._base.name, default, *branches.USUAL_MAINS):
            fix = f"Put its commits on another branch: git branch NEW_NAME {texts.shell(branch.name)}"
            raise NotLanded(Reason.REMOTE, "it is a main branch, and land never pushes one", fix)
        pushed_commits.check_replaceable(self._here, branch, self.main(), target, self._env)

    def method(self, branch: Branch, main: Branch, wanted: Method, notes: list[str]) -> Method:
        if wanted is Method.MERGE:
            return Method.MERGE_MAIN
        tip = "" if branch.is_detached else git.commit_id(self._here.common_dir, self._target(branch.name).ref)
        if tip and pushed_commits.by_others(self._here, self._env, f"{main.commit}..{tip}"):
            if wanted is Method.SQUASH or branches.count(self._here, f"{branch.commit}..{main.commit}"):
                notes.append("somebody else has pushed to it, so its commits are not rewritten")
            return Method.MERGE_MAIN
        return wanted

    def check_paths(self, main: Branch, paths: Sequence[str], people: Sequence[str]) -> None:
        """No checkout of main changes."""

    def deliver(self, candidate: Candidate, steps: Steps, outcome: Outcome) -> bool:  # noqa: ARG002
        branch, own_steps = candidate.branch, candidate.own_steps
        name = self._unused_name(candidate) if branch.is_detached else branch.name
        target = self._target(name)
        pushed = self._push(candidate, target)
        outcome.status, outcome.commit, outcome.pushed_to = Status.PUSHED, candidate.commit, target.short
        with suppress(CheckoutError):  # it is pushed, whatever fails now
            outcome.notes += remarks.on_pushed(self._invocation, candidate, self.local_name, outcome)
        if branch.is_detached and combine.create_branch(own_steps, branch.root, name):
            outcome.notes.append(f"it had no branch, and is now on {name}")
            outcome.branch = name
        given = {"tracking": target.ref, "commit": candidate.commit, "remote": target.remote, "main": self._base.name}
        own_steps.run(self._here.common_dir, _TRACK, **given, name=name)
        answer = forges.propose(self._proposal(candidate, target), branch.root, own_steps.env)
        outcome.pull_request, outcome.opened = answer.url, answer.is_new
        # What the remote says is a link for opening a pull request. Hooks may have warned, too.
        said = [line for line in pushed.errors if line.removeprefix("remote:").strip()]
        outcome.notes += [f"| {line}" for line in said if not (answer.url and line.startswith("remote:"))]
        if not answer.url:
            outcome.notes.append(f"no pull request was opened: {answer.problem}")
        return True

    def _push(self, candidate: Candidate, target: RemoteBranch) -> Done:
        """Raises: NotLanded."""
        # Another fetch may have moved the remote-tracking ref during the tests, so the lease is checked again.
        expected = git.commit_id(self._here.common_dir, target.ref)
        self.check_branch(candidate.branch)
        self._invocation.reporter.message(f"pushing {repo_paths.show(target.short)}")
        network = Network(candidate.own_steps.env, attended=self._invocation.attended)
        done = network.push(candidate.branch.root, candidate.commit, target, expected)
        if done.ok:
            return done
        shown = repo_paths.show(target.short)
        if any("(stale info)" in line for line in done.errors):
            raise NotLanded(Reason.REMOTE, f"somebody has pushed to {shown} meanwhile", "Land again")
        raise self._failure(done, f"Git could not push it to {shown}", "Mend that, then land again")

    def _check_fetched(self, done: Done, branch: RemoteBranch) -> None:
        if not done.ok:
            fix = f"Land again once this works: git fetch {texts.shell(branch.remote)}"
            raise self._failure(done, f"Git could not fetch {repo_paths.show(branch.short)}", fix)

    def _failure(self, done: Done, detail: str, fix: str) -> NotLanded:
        if not self._invocation.attended and any(map(_WANTS_LOGIN.search, done.errors)):
            fix = "Git cannot ask for a password here. Land in a terminal, or use a credential helper or ssh-agent"
        return NotLanded(Reason.REMOTE, detail, fix, output=done.errors)

    def _target(self, name: str) -> RemoteBranch:
        return remotes.push_target(self._here.common_dir, name, self._base)

    def _unused_name(self, candidate: Candidate) -> str:
        """From the first commit's subject, since Codex names each worktree after the repository."""
        subject = self._messages(candidate)[0].partition("\n")[0]
        stem = "-".join(re.findall(r"[a-z0-9]+", subject.lower())[:_MAX_NAME_WORDS])[:60] or "change"
        # The commit's id makes it unique, also among branches that were never fetched.
        return f"{stem}-{candidate.commit[:7]}"

    def _proposal(self, candidate: Candidate, target: RemoteBranch) -> forges.Proposal:
        messages = self._messages(candidate)
        title, _, body = messages[0].partition("\n")
        if len(messages) > 1:
            body = "\n".join("- " + message.replace("\n", "\n  ") for message in messages)
        return forges.Proposal(
            head=target.name,
            base=self._base.name,
            title=title[:_MAX_TITLE_CHARACTERS] or target.name,
            body=body.strip()[:_MAX_BODY_CHARACTERS],
            repository=self._repository(self._base.remote),
            head_repository=self._repository(target.remote),
            has_several_remotes=len(remotes.names(self._here.common_dir)) > 1,
        )

    def _messages(self, candidate: Candidate) -> list[str]:
        """Those of the commits to merge, oldest first. At least one."""
        options = ("--reverse", "--no-merges", "--no-show-signature", "-z", "--format=%B")
        listed = git.output(
            self._here.common_dir, "log", *options, f"{candidate.main.commit}..{candidate.commit}", "--"
        )
        return [message.strip() for message in listed.split("\0")[:-1]] or [""]

    def _repository(self, remote: str) -> str:
        return checkout.canonical(git.output(self._here.common_dir, "remote", "get-url", "--", remote))


def _no_remote(common_dir: str, main: str) -> str:
    if known := remotes.names(common_dir):
        command = f"git branch --set-upstream-to={texts.shell(f'{known[0]}/{main}')} {texts.shell(main)}"
        return f"there are several remotes, and none is origin. Say which one gets pull requests: {command}"
    return "a pull request needs a remote. Add one: git remote add origin URL    Or land here: synapse-git land --no-pr"
