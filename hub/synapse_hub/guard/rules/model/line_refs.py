"""Predict where the refs will point at one step of a command line, and what a revision will mean there.

In `git switch dev && git reset --hard HEAD~1`, the guard must know before anything runs that HEAD will be on `dev`.
`LineRefs` holds such predicted changes on top of the real refs, and `ref_steps` applies each earlier step to it.

Here "line" means the command line, and "present" means the state before that line runs.
"""

import glob
import re
from collections.abc import Collection
from dataclasses import replace
from typing import NamedTuple

from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_hub.checkouts.planned_commits import Revision
from synapse_hub.guard.rules.model.present_refs import PresentRefs
from synapse_hub.guard.rules.model.tips import UNKNOWN_FILES, UNKNOWN_TIP, Position, Tip
from synapse_hub.shell.model.effects import UNKNOWN_REVISION

TAGS = "refs/tags/"

_SELECTORS = {LOCAL: "--branches", TAGS: "--tags", FETCHED: "--remotes"}
# One suffix that follows first parents: `~3`, `~`, `^` or `^1`, but not `^2` or `^{commit}`.
_FIRST_PARENTS = re.compile(r"~(?P<count>\d{1,6})|~|\^1?(?![\d{@!-])")
_EARLIER_CHECKOUT = re.compile(r"-|@\{-(?P<count>[1-9]\d{0,3})\}")
_UPSTREAM = re.compile(r"(?P<branch>.*)(?P<suffix>@\{(?:u|upstream|push)\})")


class ChangedRef(NamedTuple):
    """A ref that the command line has created, moved or deleted.

    Attributes:
        tip: where the ref points, or None if it is deleted.
        present_name: the branch's name before the command line runs, or '' if the command line creates it.
        may_be_deleted: the ref may or may not still exist. It cannot be relied on to keep a commit reachable, but a
            later step may still drop commits from it.
    """

    tip: Tip | None
    present_name: str = ""
    may_be_deleted: bool = False


class LineRefs:
    """The refs as one checkout will see them at some step of a command line. Methods may raise `CheckoutError`.

    Attributes:
        changed: the refs that earlier steps have changed, by full name. All worktrees of a repository share this.
        current: the branch that is checked out, under the name that it has at this step. '' for a detached HEAD.
        is_certain: false after a switch whose result could not be predicted. HEAD is then assumed not to have moved.
    """

    def __init__(self, present: PresentRefs, changed: dict[str, ChangedRef]) -> None:
        self.present = present
        self.changed = changed
        self.current = present.branch
        self.is_certain = True
        self._detached = Tip.at(present.head)
        # The branches or commits that HEAD has switched away from, oldest first.
        self._previous_checkouts: list[str] = []
        # The values that earlier steps have given to `HEAD@{1}` and `ORIG_HEAD`.
        self._earlier_heads: dict[str, Tip] = {}

    # ---- questions ----

    @property
    def head(self) -> Tip:
        if not self.current:
            return self._detached
        return self.ref(LOCAL + self.current) or UNKNOWN_TIP

    @property
    def files(self) -> Position:
        """Return the revisions that the checkout's files will come from."""
        return self.head.files if self.is_certain else UNKNOWN_FILES

    @property
    def is_on_new_branch(self) -> bool:
        return bool(self.current) and not self.present_name(self.current)

    def ref(self, full_name: str) -> Tip | None:
        """Return where a ref will point, or None if it will not exist."""
        if full_name in self.changed:
            return self.changed[full_name].tip
        commit = self.present.commit(full_name)
        return Tip.at(commit) if commit else None

    def present_name(self, branch: str) -> str:
        """Return the name that ``branch`` has before the command line runs, or '' if the command line creates it."""
        changed = self.changed.get(LOCAL + branch)
        return changed.present_name if changed else branch

    def find(self, revision: str) -> Tip:
        """Return the commit that ``revision`` will name, or `UNKNOWN_TIP` if that cannot be predicted."""
        name = revision if revision.startswith(":") else re.split(r"[~^]", revision)[0]
        tip = self._find_name(self.spelled_out(name))
        suffix = revision.removeprefix(name)
        steps_back = 0
        while parents := _FIRST_PARENTS.match(suffix):
            steps_back += int(parents["count"] or 1)
            suffix = suffix[parents.end() :]
        # First walk back through the commits that the command line makes, which Git does not know yet. Git resolves the
        # rest.
        while steps_back and tip.parent:
            tip = tip.parent
            steps_back -= 1
        if not steps_back and suffix in ("", "^0", "^{commit}"):
            return tip
        # Git cannot resolve the rest from an unknown commit, or from one that does not exist yet.
        if not tip.commit or tip.parent:
            return UNKNOWN_TIP
        ancestor = Tip.at(self.present.commit(f"{tip.commit}~{steps_back}{suffix}"))
        if tip.is_exact:
            return ancestor
        return replace(ancestor, files=UNKNOWN_FILES, copied=tip.copied, is_exact=False)

    def resolve(self, revision: str) -> str:
        """Rewrite a revision or a range so that Git can look it up now. Leave out commits that the line will make."""
        for dots in ("...", ".."):
            if dots in revision:
                return dots.join(self.resolve(end or "HEAD") for end in revision.split(dots))
        return self.find(revision).commit or revision

    def planned(self, revision: str) -> Revision:
        """Resolve a revision or a range for a trial merge, which can also simulate the commits that the line makes."""
        if ".." in revision:
            return self.resolve(revision)
        return self.find(revision).revision or revision

    def spelled_out(self, name: str) -> str:
        """Replace ``-`` or ``@{-N}`` with the branch or commit that it stands for."""
        earlier = _EARLIER_CHECKOUT.fullmatch(name)
        if not earlier:
            return name
        count = int(earlier["count"] or 1)
        if count <= len(self._previous_checkouts):
            return self._previous_checkouts[-count]
        before_line = f"@{{-{count - len(self._previous_checkouts)}}}"
        branch = self.present.full_name(before_line).removeprefix(LOCAL)
        return branch or self.present.commit(before_line) or UNKNOWN_REVISION

    def holders(self, without: Collection[str] = (), kinds: Collection[str] = tuple(_SELECTORS)) -> list[str]:
        """Return arguments for ``git rev-list`` that select all commits which the refs will keep.

        Args:
            without: the full names of refs to leave out.
            kinds: the prefixes of the refs to include, such as ``refs/tags/``.
        """
        arguments = ["--ignore-missing"]
        for prefix in kinds:
            for name in (*self.changed, *without):
                if name.startswith(prefix) and not glob.has_magic(name):
                    arguments.append(f"--exclude={name.removeprefix(prefix)}")
            arguments.append(_SELECTORS[prefix])
        for name, (tip, _, may_be_deleted) in self.changed.items():
            if tip and not may_be_deleted and name.startswith(tuple(kinds)) and name not in without:
                # `contents` lists the existing commits whose changes the tip contains.
                arguments += tip.contents
        return arguments

    def abandoned_tips(self) -> set[str]:
        """Return the commits that a ref points at now, but that the command line moves the ref away from."""
        abandoned = set()
        for name, (tip, _, _) in self.changed.items():
            commit = self.present.commit(name)
            if not tip or commit not in tip.contents:
                abandoned.add(commit)
        return abandoned

    def _find_name(self, name: str) -> Tip:
        """Resolve a revision that has no ``~`` or ``^`` suffix."""
        if name in ("", UNKNOWN_REVISION):
            return UNKNOWN_TIP
        if name in ("HEAD", "@"):
            return self.head
        if name in self._earlier_heads:
            return self._earlier_heads[name]
        if upstream := _UPSTREAM.fullmatch(name):
            return self._upstream(upstream["branch"], upstream["suffix"])
        # Try the prefixes in the same order as Git.
        for prefix in ("", "refs/", TAGS, LOCAL, FETCHED):
            if changed := self.changed.get(prefix + name):
                return changed.tip or UNKNOWN_TIP
        if commit := self.present.commit(name):
            return Tip.at(commit, name)
        return self.ref(self.present.fetched_ref(name)) or UNKNOWN_TIP

    def _upstream(self, branch: str, suffix: str) -> Tip:
        if branch in ("", "HEAD"):
            branch = self.current
        if present_name := self.present_name(branch):
            return self._find_name(self.present.full_name(present_name + suffix))
        return self.ref(self.present.fetched_ref(branch)) or UNKNOWN_TIP

    # ---- changes ----

    def set_ref(self, full_name: str, tip: Tip | None, *, may_be_deleted: bool = False) -> None:
        """Move or create a ref. If ``tip`` is None, delete the ref."""
        is_branch = full_name.startswith(LOCAL) and self.ref(full_name) is not None
        present_name = self.present_name(full_name.removeprefix(LOCAL)) if is_branch else ""
        self.changed[full_name] = ChangedRef(tip, present_name, may_be_deleted)

    def rename(self, old: str, new: str) -> None:
        renamed = ChangedRef(self.ref(LOCAL + old), self.present_name(old))
        self.changed[LOCAL + old] = ChangedRef(None)
        self.changed[LOCAL + new] = renamed
        if old == self.current:
            self.current = new

    def move_head(self, tip: Tip) -> None:
        """Move HEAD together with its branch."""
        self._earlier_heads["HEAD@{1}"] = self.head
        if self.current:
            self.changed[LOCAL + self.current] = ChangedRef(tip, self.present_name(self.current))
        else:
            self._detached = tip

    def save_orig_head(self) -> None:
        self._earlier_heads["ORIG_HEAD"] = self.head

    def check_out(self, branch: str, detached: Tip = UNKNOWN_TIP) -> None:
        """Switch to ``branch``. If ``branch`` is '', detach HEAD at ``detached``."""
        self._earlier_heads["HEAD@{1}"] = self.head
        self._previous_checkouts.append(self.current or self.head.commit)
        self.current = branch
        self._detached = detached
        self.is_certain = True
