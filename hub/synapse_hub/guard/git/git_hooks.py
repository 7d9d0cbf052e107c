"""What Git's hooks ask: may this commit, merge, push or move of a branch go on?"""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.base import processes, repo_paths
from synapse_git.base.bounded import trim
from synapse_git.base.errors import AnotherHub, SynapseError
from synapse_git.repo import checkout, git, guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths, stale_index
from synapse_hub.checkouts.changed_paths import Changed, in_tree
from synapse_hub.guard.claims.after_commit import AfterCommit
from synapse_hub.guard.claims.judge import Author, Change, overriding
from synapse_hub.guard.git import refusal_text
from synapse_hub.guard.git.refusal_text import Refused
from synapse_hub.guard.rules import commit_lookups, ref_lookups
from synapse_hub.guard.rules.decision import Allow, Ask, Deny, Verdict, decide, kept_out
from synapse_hub.guard.rules.facts import PERSON, Commit, DroppedCommits, Fact, Finding, Place, StaleIndex
from synapse_hub.guard.rules.scene import Scenes
from synapse_hub.guard.shell.command import Command, Word
from synapse_hub.guard.shell.effects import ForcePushes, MovesBranch, Step
from synapse_hub.guard.shell.git_command import git_step
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.guard.verdicts import Objection
from synapse_hub.guard.work import git_operation
from synapse_hub.guard.work.call_recording import CallRecording

# Maximum Git processes for which the overridden paths are remembered, so that each override is logged once.
_MOST_OVERRIDDEN = 256
_NOTHING = Commit(())


class GitHooks:
    """Answers are text: ``ok`` or ``no`` on the first line, then the message for whoever runs Git.

    An empty answer tells the hook to ask another hub, which owns the repository.
    """

    def __init__(self, scenes: Scenes, after_commit: AfterCommit, recording: CallRecording) -> None:
        self._scenes = scenes
        self._judge = scenes.judge
        self._sessions = scenes.sessions
        self._after_commit = after_commit
        self._recording = recording
        self._overridden: dict[tuple[int, object], set[str]] = {}
        self.refused = (0, "")
        self._remarked = (0, list[str]())

    def answer(self, call: HookCall) -> str:
        try:
            if call.name == "pre-push":
                told = self._push(call)
            elif call.name in ("reference-transaction", "update"):
                told = self._references(call)
            else:
                told = self._commit(call)
        except _No as no:
            said, self.refused = self.refused, (call.pid, str(no))
            # Git runs both the configured hook and the one in the hooks directory. Print the refusal only once.
            return "no" if said == self.refused and call.pid != os.getpid() else f"no\nsynapse-git: {no}"
        except AnotherHub:
            return ""
        except SynapseError as error:
            return f"no\nsynapse-git: {error}" + (f" ({error.reason})" if error.reason else "")
        if self._remarked == (call.pid, told):  # by another hook of the same command
            return "ok"
        self._remarked = call.pid, told
        return "\n".join(["ok", *(f"synapse-git: {line}" for line in told)])

    def foresee(self, author: Author, here: Checkout, index: str, prefix: str, *, hookless: bool) -> None:
        """Judge the commit of ``index`` that an agent is about to make in the directory ``prefix``.

        ``hookless``: no hook will ask again. Raises: Objection.
        """
        call = HookCall("prepare-commit-msg", (), os.getpid(), here.root, {"GIT_INDEX_FILE": index}, b"")
        try:
            _, changed = self._judge_commit(call, author, here, here.root if prefix else "")
        except _No as no:
            raise Objection(str(no)) from None
        if hookless:
            self._after_commit.expect(here, author, changed.shared)

    def _commit(self, call: HookCall) -> list[str]:
        here = self._judge.checkout(call)
        author = self._judge.author(call, here)
        root = call.directory if call.env.get("GIT_PREFIX") else ""
        self._check_index(call, here, root)
        if (
            guard_settings.of(here).unclaimed == "allow"
            and author.person
            and not self._judge.anybody_else(author, here)
        ):
            self._after_commit.expect(here, author)
            return []
        if self._knows(author):
            self._recording.running(author.name, call.pid)
        told, changed = self._judge_commit(call, author, here, root)
        self._after_commit.expect(here, author, changed.shared)
        return told

    def _judge_commit(self, call: HookCall, author: Author, here: Checkout, root: str) -> tuple[list[str], Changed]:
        """What to say of the commit, and what it changes. ``root``: see `Refused`. Raises: _No."""
        env = call.git_env()
        index = env.setdefault("GIT_INDEX_FILE", here.git_dir + "/index")
        heads = git_operation.merged_heads(here.git_dir)
        changed = changed_paths.staged(env, heads)
        action = "merge" if heads else "commit"
        change = Change(author, here, guard_settings.of(here), action, changed, bool(overriding(call.env)))
        commit = Commit(())
        if self._knows(author):
            commit = commit_lookups.committed(self._scenes.open(author, here), here, changed.paths, env)
        told = self._let_through(call, change, index, root, commit)
        if self._knows(author):
            commit_lookups.note_rebase_step(self._scenes.open(author, here), here, changed.paths)
        named = [file.path for file in commit.files if file.named and PERSON in file.owners and not file.shared]
        told += [f"{repo_paths.show(path)} was not yours; it goes in since you named it" for path in named[:3]]
        return told, changed

    def _knows(self, author: Author) -> bool:
        """Is it an agent with our tool hooks? Any other may commit whatever is unclaimed."""
        return not author.person and self._sessions.has_hooks(author.name)

    def _check_index(self, call: HookCall, here: Checkout, root: str) -> None:
        """Refuse anybody's commit that reverts another only because the index is stale. Raises: _No."""
        env = {"GIT_INDEX_FILE": f"{here.git_dir}/index"} | call.git_env()
        folder, name = os.path.split(env["GIT_INDEX_FILE"])
        if name.startswith("next-index-"):  # `git commit FILE` starts from HEAD, and leaves the index as stale as it is
            stale_index.remember(here.git_dir)
            return
        if name not in ("index", "index.lock") or os.path.realpath(folder) != os.path.realpath(here.git_dir):
            stale_index.note_private_commit(here.git_dir)
            return
        stale = stale_index.reverted(here.root, here.git_dir, env)
        if stale and not overriding(call.env) and git_operation.under_way(here.git_dir, "", call.pid).name != "revert":
            fact = StaleIndex(Place(here.root, is_current=not root), tuple(stale.behind), tuple(stale.staged))
            if isinstance(verdict := decide([Finding("this commit", fact)]), Deny):
                raise _No(f'{verdict.text}\nIf that is meant:  {refusal_text.OVERRIDE}="why" git commit …')

    def _references(self, call: HookCall) -> list[str]:
        """Check a ref update. Plumbing commands reach no other hook."""
        here = self._judge.checkout(call)
        lines = call.lines
        if call.name == "update":
            ref, old, new = call.arguments
            lines = f"{old} {new} {ref}"
        elif not overriding(call.env):
            self._check_branches(call, here)
        told: list[str] = []
        for update in changed_paths.moved_checkouts(here, lines):
            there = here
            if not os.path.samefile(update.git_dir, here.git_dir):
                there = self._judge.opened(checkout.beside(here, update.git_dir, call.git_env()))
            author = self._judge.author(call, here)
            if not there.tree() and not there.namespace():
                continue
            changed = changed_paths.brought_in(call.git_env(), here, update.ref, update.old, update.new)
            if changed.paths:
                change = Change(author, there, guard_settings.of(there), "ref", changed, bool(overriding(call.env)))
                told += self._let_through(call, change)
        return told

    def _check_branches(self, call: HookCall, here: Checkout) -> None:
        """Judge an agent's deletion or forced move of a branch, however it was typed. Raises: _No.

        The update alone does not tell: packing refs and renaming a branch look like deletions too.
        """
        step = _running(call)
        forced = [effect for effect in step.effects if isinstance(effect, MovesBranch)]
        author = self._judge.author(call, here) if forced else None
        if not author or not self._knows(author):
            return
        self._after_commit.look(here)
        scene = self._scenes.open(author, here)
        scene.current = step
        updated = {line.split(" ", 2)[-1] for line in call.lines.splitlines()}
        moves = (one for one in forced if f"refs/heads/{one.branch}" in updated)
        facts = [fact for one in moves for fact in ref_lookups.branch_moved(scene, here, one)]
        self._enforce(author, here, "ref", [Finding(step.name, fact) for fact in facts])

    def _push(self, call: HookCall) -> list[str]:
        """Check a push for dropped commits, and for claimed files as ``synapse.guard.prePush`` says."""
        here = self._judge.checkout(call)
        policy = guard_settings.of(here)
        leaving, known = _pushed(call.lines)
        if known and not overriding(call.env):
            self._check_forced(call, here)
        if policy.pre_push == "off" or not leaving or not (here.tree() or here.namespace()):
            return []
        remote = call.arguments[0] if call.arguments else ""
        paths = changed_paths.pushed(call.git_env(), leaving, known, remote)
        if not paths:
            return []
        change = Change(self._judge.author(call, here), here, policy, "push", Changed(paths, paths))
        if policy.pre_push == "refuse":
            return self._let_through(call, change._replace(overriding=bool(overriding(call.env))))
        found = self._judge.verdict(change)
        if not found.problem:
            return found.remarks
        brief = refusal_text.brief(found.problem, here)
        return [f"warning: this pushes what others are working on: {brief}", *found.remarks]

    def _check_forced(self, call: HookCall, here: Checkout) -> None:
        """Judge an agent's push by the remote's real branches, however it was typed. Raises: _No."""
        author = self._judge.author(call, here)
        if not self._knows(author):
            return
        self._after_commit.look(here)  # the same command line may have made the commits
        scene = self._scenes.open(author, here)
        remote = call.arguments[0]
        facts: list[Fact] = []
        for _, new, ref, old in (line.rsplit(" ", 3) for line in call.lines.splitlines()):
            if not ref.startswith("refs/heads/") or not old.strip("0"):
                continue
            branch = ref.removeprefix("refs/heads/")
            if git.commit_id(here.root, old):
                facts += ref_lookups.overwritten(scene, here, remote, branch, old, new if new.strip("0") else "")
            elif any(isinstance(effect, ForcePushes) for effect in _running(call).effects):
                # These commits were never fetched. Git itself rejects a push over them that is not forced.
                facts.append(DroppedCommits(branch, frozenset({PERSON}), remote))
        self._enforce(author, here, "push", [Finding("git push", fact) for fact in facts])

    def _enforce(self, author: Author, here: Checkout, action: str, findings: Sequence[Finding]) -> None:
        """Raises: _No."""
        verdict = decide(findings)
        if not isinstance(verdict, Allow) and (told := self._unless_approved(author, verdict, verdict.text)):
            self._judge.record_refusal(author, here, action, told)
            raise _No(told)

    def _unless_approved(self, author: Author, verdict: Verdict, told: str) -> str:
        """The refusal ``told``, with how to get a yes; '' if the person has said yes or will be asked."""
        if not isinstance(verdict, Ask):
            return told
        try:
            self._sessions.approvals.ask(author.name, told)
        except Objection as objection:
            return str(objection)
        return ""

    def _let_through(
        self, call: HookCall, change: Change, index: str = "", root: str = "", commit: Commit = _NOTHING
    ) -> list[str]:
        """What to say of ``change``, if it may go in. ``commit``: others' work in an agent's commit. Raises: _No."""
        if not change.changed.paths:
            return []
        others = kept_out(commit)
        reason = overriding(call.env)
        operation = call.pid, processes.look_up(call.pid) if reason else None
        if reason and self._overridden.get(operation, set()).issuperset(change.changed.paths):
            return []
        found = self._judge.verdict(change)
        problem = found.problem
        if not problem and not others:
            return found.remarks
        if reason:
            self._judge.record_override(change, reason)
            self._overridden.setdefault(operation, set()).update(change.changed.paths)
            trim(self._overridden, _MOST_OVERRIDDEN)
            why = (
                refusal_text.brief(problem, change.here)
                if problem
                else f"{repo_paths.show(next(iter(others)))} is not yours"
            )
            return [f"{why}. It goes in all the same, and your reason is recorded ({refusal_text.OVERRIDE})"]
        if not others and problem["reason"] == "OWNER_UNREACHABLE" and change.policy.owner_down == "warn":
            unjudged = f"synapse.guard.ownerDown = warn, and {problem['reason']}"
            self._judge.record_override(change, unjudged)
            return [f"{problem['detail']}. Nobody judged this change. It goes in, and that is recorded"]
        if changed_paths.overtaken(call.git_env(), change.here.root, change.changed.paths):
            raise _No("somebody else committed at the same moment, so HEAD has moved. Run the same command again")
        operation_now = git_operation.under_way(change.here.git_dir, call.name, call.pid)
        verdict = decide([Finding(f"git {operation_now.name}", commit)])
        if isinstance(verdict, Ask) and not problem and self._sessions.approvals.has_yes(change.author.name):
            return found.remarks
        refused = Refused(
            operation_now,
            change.changed.paths,
            in_tree(change.changed.paths, change.here),
            index,
            unborn=bool(index) and git.ask(["rev-parse", "--quiet", "--verify", "HEAD"], call.git_env())[0] != 0,
            root=root,
            here=change.here,
            by_agent=not change.author.person,
            others=[*others],
            objection="" if isinstance(verdict, Allow) else verdict.text,
            nameable=isinstance(verdict, Ask) and not any(file.shared for file in commit.files if file.path in others),
            new=set(git.output(change.here.root, "ls-files", "-z", "--others", "--exclude-standard").split("\0")),
            unstaged=set(git.output(change.here.root, "ls-files", "-z", "--modified").split("\0")),
            conflicted=changed_paths.conflicted(change.here.root) if others else (),
            brought=changed_paths.merged_in(call.git_env(), git_operation.taken_over(change.here.git_dir)[0]),
        )
        told = refusal_text.text(problem, refused)
        if not problem and not (told := self._unless_approved(change.author, verdict, told)):
            return found.remarks
        if not problem and call.pid != os.getpid():
            self._judge.record_refusal(change.author, change.here, change.action, told)
        raise _No(told)


class _No(Exception):
    """Git is to stop. The text says why."""


def _running(call: HookCall) -> Step:
    """The Git command that has started the hook."""
    words: list[Word] = [word for word in processes.command_line(call.pid) if word]
    return git_step(Command(words, call.directory))


def _pushed(lines: str) -> tuple[Sequence[str], Sequence[str]]:
    """Of ``LOCAL_REF LOCAL REMOTE_REF REMOTE`` lines: the commits that are sent, and those that are there already."""
    fields = [line.rsplit(" ", 3) for line in lines.splitlines()]
    return [local for _, local, _, _ in fields if local.strip("0")], [had for *_, had in fields if had.strip("0")]
