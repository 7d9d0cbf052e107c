"""Simulate how the steps of a command line change the refs, without running them.

In ``A && B``, the guard has to judge B against the refs that A will leave behind. Start at `RefSteps.apply`.

In ``A; B``, step B runs even if A fails, so the simulation assumes the worse case. A step that takes something away,
such as a reset or a deletion, is still applied. A step that would make a later step harmless, such as a commit, a merge
or a push, is not.

A `Tip` is an existing commit, or a future one that the command line makes. Only a future commit has a ``parent``. Its
``plan`` says how a trial merge can build it. ``refs.present`` has the real refs, from before the command line runs.
"""

from collections.abc import Callable
from dataclasses import replace

from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_hub.checkouts.planned_commits import PlannedCommit, PlannedMerge, Revision
from synapse_hub.guard.rules.model.line_refs import LineRefs
from synapse_hub.guard.rules.model.tips import UNKNOWN_FILES, UNKNOWN_TIP, Position, Tip
from synapse_hub.shell.model.effects import (
    EVERYTHING,
    OWN_COMMIT,
    UNKNOWN_REVISION,
    Commits,
    Discards,
    Effect,
    GivesUp,
    Keeps,
    Merges,
    MovesBranch,
    MovesHead,
    Pushes,
    Replays,
    Rewinds,
    Rewrites,
    Step,
    Unknown,
)


def moves_refs(step: Step) -> bool:
    """Return true if the step may move a ref in a way that can be predicted from the command line."""
    return bool(step.effects) and (step.is_git or step.name == OWN_COMMIT)


def _is_forced(step: Step) -> bool:
    return any(isinstance(effect, MovesBranch) for effect in step.effects)


class RefSteps:
    """A simulator that updates ``refs`` for the steps that run in one checkout. Methods may raise `CheckoutError`.

    ``has_succeeded`` returns true for a step that can be assumed to have succeeded.
    """

    def __init__(self, refs: LineRefs, has_succeeded: Callable[[Step], bool] = lambda _: True) -> None:
        self.refs = refs
        self._has_succeeded = has_succeeded
        self._before_bisection = UNKNOWN_REVISION
        # The changes that a soft reset or a squash merge has left for the next commit.
        self._uncommitted = UNKNOWN_TIP
        self._has_committed = False

    def apply(self, step: Step) -> None:
        kinds = set(map(type, step.effects))
        if step.name == OWN_COMMIT or (Commits in kinds and Rewrites not in kinds):
            self._commit(step, amends=Rewinds in kinds)
        elif step.is_git:
            for effect in step.effects:
                self._apply_to_named_refs(step, effect)
                self._apply_to_head(step, effect)

    def _apply_to_named_refs(self, step: Step, effect: Effect) -> None:
        refs = self.refs
        match effect:
            # The ref is deleted, but Git may refuse that, as in `git branch -d x || git branch -D x`.
            case Keeps("", ref):
                refs.set_ref(ref, refs.ref(ref), may_be_deleted=True)
            case Keeps(revision, ref) if self._creates(step, ref):
                refs.set_ref(ref, refs.find(revision))
            # A tag is replaced by a step that may fail, so the tag may or may not keep its old commit.
            case Keeps(_, ref, forced=True):
                refs.set_ref(ref, refs.ref(ref), may_be_deleted=True)
            case MovesBranch(branch, to):
                refs.set_ref(LOCAL + refs.spelled_out(branch), refs.find(to) if to else None)
            case MovesHead("rename", old, new):
                self._rename(step, refs.current if old == "HEAD" else refs.spelled_out(old), new or UNKNOWN_REVISION)
            case Pushes(remote, refspecs):
                for refspec in refspecs or ("HEAD",):
                    self._push(step, remote, refspec)

    def _apply_to_head(self, step: Step, effect: Effect) -> None:
        match effect:
            case MovesHead():
                self._move_head(step, effect)
            case Rewinds():
                self._reset(effect)
            case Merges():
                self._merge_or_pick(step, effect)
            case Discards(pathspecs, source="commit") if pathspecs == EVERYTHING:
                self._uncommitted = UNKNOWN_TIP
            case GivesUp() if step.name.startswith("git bisect"):
                self._switch(self._before_bisection)
            case Rewrites() | Replays():
                self._move_inexactly(self.refs.head, UNKNOWN_FILES)
            case GivesUp() | Unknown():
                if isinstance(effect, GivesUp):
                    self._uncommitted = UNKNOWN_TIP
                self.refs.move_head(replace(self.refs.head, files=UNKNOWN_FILES))

    def _creates(self, step: Step, ref: str) -> bool:
        """Return true if the step is sure to create the branch or tag ``ref``.

        A step that runs unconditionally can only fail if the name is already taken.
        """
        # `order.succeeded` is a bit mask of the commands that this step follows with `&&`.
        always_runs = not step.order.succeeded
        return (always_runs and self.refs.ref(ref) is None) or self._has_succeeded(step)

    def _rename(self, step: Step, old: str, new: str) -> None:
        is_free = self.refs.ref(LOCAL + new) is None
        if is_free or _is_forced(step) or self._has_succeeded(step):
            self.refs.rename(old, new)

    def _push(self, step: Step, remote: str, refspec: str) -> None:
        refs = self.refs
        source, _, destination = refspec.removeprefix("+").partition(":")
        branch = (destination or source).removeprefix(LOCAL)
        if branch in ("HEAD", "@"):
            branch = refs.current
        if not branch or "*" in branch or (source and not self._has_succeeded(step)):
            return
        if remote == ".":
            ref = LOCAL + branch
        elif remote:
            ref = f"{FETCHED}{remote}/{branch}"
        else:
            ref = refs.present.push_ref(refs.present_name(branch)) or refs.present.fetched_ref(branch)
        refs.set_ref(ref, refs.find(source) if source else None)

    # ---- switches ----

    def _move_head(self, step: Step, move: MovesHead) -> None:
        refs = self.refs
        match move.how:
            case "switch" if move.target:
                self._switch(move.target)
            case "switch":
                self._detach(refs.find(move.start))
            case "new branch":
                self._begin_branch(step, move.name or UNKNOWN_REVISION, move.target)
            case "bisect":
                if self._before_bisection == UNKNOWN_REVISION:
                    self._before_bisection = refs.current or refs.head.commit
                refs.check_out("", Tip(refs.head.commit, is_exact=False))
            case "pull" | "rebase":
                if move.replays:
                    self._switch(move.replays[1])
                self._pull_or_rebase(step, move)

    def _switch(self, target: str) -> None:
        refs = self.refs
        name = refs.spelled_out(target)
        if name == UNKNOWN_REVISION:
            self._lose_track()
        elif refs.ref(LOCAL + name):
            refs.check_out(name)
        elif not refs.present.commit(name) and (fetched := refs.ref(refs.present.fetched_ref(name))):
            refs.set_ref(LOCAL + name, fetched)
            refs.check_out(name)
        else:
            self._detach(refs.find(name))

    def _detach(self, tip: Tip) -> None:
        if tip.commit:
            self.refs.check_out("", tip)
        else:
            self._lose_track()

    def _lose_track(self) -> None:
        """Record a switch whose result is unknown. HEAD is assumed to stay where it is."""
        refs = self.refs
        refs.check_out(refs.current, refs.head)
        refs.is_certain = False

    def _begin_branch(self, step: Step, name: str, start: str) -> None:
        refs = self.refs
        # With `git checkout -B`, the step's `MovesBranch` effect has already set the branch.
        if _is_forced(step):
            refs.check_out(name)
            return
        # If the branch starts at another commit, an uncommitted edit can also make the switch fail.
        is_created = self._creates(step, LOCAL + name) if start == "HEAD" else self._has_succeeded(step)
        if is_created:
            refs.set_ref(LOCAL + name, refs.find(start))
            refs.check_out(name)
        else:
            self._lose_track()

    # ---- commits ----

    def _commit(self, step: Step, *, amends: bool) -> None:
        if not self._has_succeeded(step):
            return
        head = self.refs.head
        if not amends:
            commit = head.child()
        elif head.parent:
            commit = head
        else:
            commit = self.refs.find("HEAD^").child().with_copy_of(head)
        parent = commit.parent or UNKNOWN_TIP
        # If the command line makes several commits, simulate the first as containing all of the uncommitted work.
        work_root = "" if self._has_committed else self.refs.present.root
        plan = PlannedCommit(parent.revision, self._staged(), work_root)
        self.refs.move_head(replace(commit.with_copy_of(self._uncommitted), files=head.files, plan=plan))
        self._uncommitted = UNKNOWN_TIP
        self._has_committed = True

    def _staged(self) -> Revision:
        """Return the revision whose files the next commit starts from."""
        return self._uncommitted.plan or self.refs.head.revision

    def _reset(self, reset: Rewinds) -> None:
        refs = self.refs
        target = refs.find(reset.to)
        # The target of the reset is unknown, so the branch may still have all its commits.
        if target == UNKNOWN_TIP:
            target = replace(refs.head, files=UNKNOWN_FILES, is_exact=False)
        if not reset.with_content:
            self._uncommitted = replace(self._uncommitted.with_copy_of(refs.head), plan=self._staged())
            target = replace(target, files=refs.head.files)
        refs.save_orig_head()
        refs.move_head(target)

    def _pull_or_rebase(self, step: Step, move: MovesHead) -> None:
        """Simulate a pull or a rebase, using the remote branches as of the last fetch.

        The branch's existing commits stand in for the copies that a rebase would make.
        """
        tip = self.refs.head
        # `brings` is a revision whose plain merge would produce the same files.
        theirs = self.refs.find(move.brings.removeprefix("./"))
        files = tip.files.with_merged(theirs.files)
        if theirs.commit and self._has_succeeded(step):
            plan = PlannedMerge(tip.revision, "merge", (theirs.revision,))
            tip = theirs if self._contains(theirs, tip) else replace(tip.with_copy_of(theirs), plan=plan)
        self.refs.save_orig_head()
        self._move_inexactly(tip, files)

    def _merge_or_pick(self, step: Step, merge: Merges) -> None:
        tip = self.refs.head
        files = tip.files.with_merged(self.refs.find(merge.brings).files)
        if self._has_succeeded(step):
            result = self._merged(merge) if merge.verb == "merge" else self._picked(merge)
            if merge.commits:
                tip = result
            else:
                self._uncommitted = replace(self._uncommitted.with_copy_of(result), plan=result.revision)
        if merge.verb == "merge":
            self.refs.save_orig_head()
        self._move_inexactly(tip, files)

    def _merged(self, merge: Merges) -> Tip:
        """Return the commit that HEAD will be at after a successful merge."""
        head = self.refs.head
        incoming = []
        for theirs in map(self.refs.find, merge.revisions):
            if theirs.commit and not self._contains(head, theirs):
                incoming.append(theirs)
        if not incoming:
            return head
        if merge.may_fast_forward and len(incoming) == 1 and self._contains(incoming[0], head):
            return incoming[0]
        commit = replace(head.child(), plan=self._plan(merge))
        for theirs in incoming:
            commit = commit.with_merged(theirs)
        return commit

    def _picked(self, pick: Merges) -> Tip:
        """Return HEAD with one new commit for each commit that is cherry-picked or reverted."""
        refs = self.refs
        tip = refs.head
        commits = refs.present.listed(*map(refs.resolve, pick.revisions))
        plan = self._plan(pick)
        for _ in commits:
            tip = replace(tip.child(), plan=plan)
        if pick.verb == "revert" or not commits or not tip.contents:
            return tip
        # `Tip.copied` also covers the ancestors of its commits, so that their branch can be deleted without loss. That
        # is only true if the cherry-pick takes every commit that the branch has ahead of HEAD.
        ahead = refs.present.listed(*commits, *(f"^{commit}" for commit in tip.contents))
        if set(ahead) <= set(commits):
            return replace(tip, copied=tip.copied.union(ahead))
        return tip

    def _plan(self, merge: Merges) -> Revision:
        """Describe how a trial merge can reproduce the files that this merge, cherry-pick or revert produces."""
        # A merge strategy such as `ours` decides the result, so a plain merge would not reproduce it.
        if not merge.may_conflict and merge.brings == UNKNOWN_REVISION:
            return self._staged()
        sources = tuple(map(self.refs.planned, merge.revisions))
        return PlannedMerge(self._staged(), merge.verb, sources, merge.mainline)

    def _contains(self, tip: Tip, other: Tip) -> bool:
        """Return true if ``other`` is in the history of ``tip``."""
        # Only a commit that the command line makes has a `parent`. Git can be asked about any other commit.
        if not other.parent:
            bases = (self.refs.present.merge_base(commit, other.commit) for commit in tip.ancestors)
            return other.commit in bases
        while tip.parent and tip is not other:
            tip = tip.parent
        return tip is other

    def _move_inexactly(self, tip: Tip, files: Position) -> None:
        self.refs.move_head(replace(tip, files=files, is_exact=False))
