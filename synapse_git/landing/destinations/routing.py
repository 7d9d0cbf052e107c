"""Work out a pull request's base and push target from the facts of its branch, before anything is combined."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.landing.destinations import chosen_base, push_target
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.destinations.remote_view import RemoteView
from synapse_git.landing.model import branches, own_commits
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.merging import merged_branches
from synapse_git.repo import git, reflogs, remotes
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.remotes import RemoteBranch


class Route(NamedTuple):
    """``is_chosen``: ``base`` is particular to this branch, and is to be remembered. ``notes``: for the report."""

    base: RemoteBranch
    target: Target
    is_chosen: bool
    notes: Sequence[str]


class Router:
    """Finds the route of one branch. ``into``: the value of ``--into``. Raises: NotLanded, CheckoutError."""

    def __init__(self, here: Checkout, branch: Branch, into: RemoteBranch | None, view: RemoteView) -> None:
        self._here = here
        self._common_dir = here.common_dir
        self._branch = branch
        self._into = into
        self._view = view
        self._known = branches.read(here)
        self._upstream = remotes.upstream(here.common_dir, branch.name)
        self._remembered = chosen_base.read(here, branch)
        self._pushed = push_target.earlier(here.common_dir, branch)
        self._notes: list[str] = []

    def route(self) -> Route:
        target = self._target()
        base = self._chosen_base(target)
        route = Route(base or self._main(), target, base is not None, self._notes)
        if target.name == route.base.name or self._is_main(target.branch):
            fix = f"Put its commits on another branch: git branch NEW_NAME {texts.shell(self._branch.name)}"
            raise NotLanded(Reason.REMOTE, "it is a main branch, and land never pushes one", fix)
        return route

    def _target(self) -> Target:
        """The name under which the branch was pushed before, or else its own."""
        upstream = self._upstream
        if upstream and self._is_pushed_copy(upstream):
            target = self._look_up(upstream.name)
            if self._is_in_use(target):
                if self._began_at_upstream and not (self._into or self._remembered or self._open_bases(target)):
                    raise self._doubt_about(upstream, f"it began at {_shown(upstream)}, and was also pushed there")
                return target
        own = self._look_up(self._branch.name)
        if own.tip or (upstream and upstream.name == own.name):
            return own
        for pushed in self._pushed:
            if pushed.remote == own.remote and self._is_pushed_copy(pushed):
                target = self._look_up(pushed.name)
                if self._is_in_use(target):
                    if not self._open_bases(target):  # it may be a backup, or a branch that deploys
                        raise self._doubt_about_name(pushed)
                    return target
        return own

    def _look_up(self, name: str) -> Target:
        target = push_target.on_remote(self._common_dir, self._branch.name, name, self._base_remote)
        return target if self._branch.is_detached else target._replace(tip=self._view.tip(target))

    def _is_pushed_copy(self, remote_branch: RemoteBranch) -> bool:
        """Was the branch pushed under this other name? A local branch of that name has the better right to it."""
        if remote_branch.name in self._known or remote_branch in (self._into, self._remembered):
            return False
        is_address = remote_branch.remote not in (".", *remotes.names(self._common_dir))
        return (is_address or remote_branch in self._pushed) and not self._is_main(remote_branch)

    def _is_in_use(self, target: Target) -> bool:
        return bool(target.tip) and not self._is_main(target.branch) and not self._is_in_main(target.tip)

    def _is_main(self, remote_branch: RemoteBranch) -> bool:
        names = {*branches.USUAL_MAINS, self._view.known_default(remote_branch.remote)}
        if self._assumed_main:
            names.add(self._assumed_main.name)
        return remote_branch.name in names

    def _chosen_base(self, target: Target) -> RemoteBranch | None:
        """The base that is particular to this branch, fetched. None if it goes into main."""
        of_open = self._open_bases(target)
        if self._into:
            if not self._view.fetch(self._into):
                fix = f"See the branches that it has: git ls-remote --heads {texts.shell(self._into.remote)}"
                raise NotLanded(Reason.REMOTE, f"the remote has no branch {_shown(self._into)}", fix)
            if of_open and self._into not in of_open:
                self._notes.append(f"its pull request still goes into {_shown(of_open[0])}. Change that on its page")
            return self._into
        if of_open and len(of_open) > 1:
            detail = f"it has open pull requests into {' and '.join(map(_shown, of_open))}"
            raise NotLanded(Reason.REMOTE, detail, f"Name one: {self._command(of_open[0])}")
        if of_open and self._view.fetch(of_open[0]):
            return of_open[0]
        if self._remembered and self._is_usable(self._remembered):
            return self._remembered
        base = self._upstream_as_base(target)
        if base is None and of_open is None and (other := self._other_possible_base(target)):
            raise self._doubt_about(other, f"the lookup of its pull request failed, and it may go into {_shown(other)}")
        return base

    def _other_possible_base(self, target: Target) -> RemoteBranch | None:
        """A long-lived branch from which this one may have started, and which lacks commits of main.

        Bringing main in would add those commits to a pull request into that branch.
        """
        main = self._view.fetch(self._main())
        start = git.output(self._common_dir, "merge-base", main, self._branch.commit, ok=(0, 1))
        if not start or self._is_main(target.branch):
            return None
        filters = [f"--contains={start}", f"--no-contains={main}", f"refs/remotes/{self._base_remote}"]
        for ref in git.output(self._common_dir, "for-each-ref", "--format=%(refname)", *filters).splitlines():
            other = remotes.parse(self._common_dir, ref)
            if other is None or other.name == target.name:
                continue
            if (self._is_main(other) or branches.is_release_name(other.name)) and self._view.fetch(other):
                return other
        return None

    def _upstream_as_base(self, target: Target) -> RemoteBranch | None:
        upstream = self._upstream
        if upstream is None or upstream.name in (target.name, self._branch.name) or self._is_pushed_copy(upstream):
            return None
        base = remotes.counterpart(self._common_dir, upstream.name) if upstream.remote == "." else upstream
        if base is None or base in (self._assumed_main, self._remembered):
            return None
        if base.remote not in remotes.names(self._common_dir) or not self._is_usable(base):
            return None
        if not self._is_main(base) and not self._began_at_upstream:
            raise self._doubt_about(base, f"it tracks {_shown(base)}, but was not created from that branch")
        return base

    def _is_usable(self, base: RemoteBranch) -> bool:
        """Fetch a possible base. False, with a note, if it is deleted or merged."""
        tip = self._view.fetch(base)
        if not tip:
            self._notes.append(f"{_shown(base)} does not exist on the remote, so it is not the base")
            return False
        if not self._is_long_lived(base, tip) and self._is_in_main(tip):
            self._notes.append(f"{_shown(base)} is merged, so it is no longer the base")
            return False
        return True

    def _is_long_lived(self, base: RemoteBranch, tip: str) -> bool:
        """A release branch stays in use although main has all of it, be it newly cut or made of backports."""
        if self._is_main(base) or branches.is_release_name(base.name) or self._fetched_main is None:
            return True
        if git.output(self._common_dir, "tag", "--points-at", tip):
            return True
        main = self._view.fetch(self._fetched_main)
        rows = git.output(self._common_dir, "rev-list", "--first-parent", "--parents", f"{tip}..{main}", "--")
        oldest = rows.rpartition("\n")[2].split()
        return tip == main or oldest[1:2] == [tip]  # it was cut from main, and has no commit of its own

    def _is_in_main(self, tip: str) -> bool:
        main = self._fetched_main
        return main is not None and merged_branches.has_changes_of(self._common_dir, self._view.fetch(main), tip)

    def _main(self) -> RemoteBranch:
        if self._fetched_main is None:
            fix = f"Name the branch to merge into: {self._command(None)}"
            raise NotLanded(Reason.REMOTE, f"the main branch of {texts.said(self._base_remote)} is not known", fix)
        return self._fetched_main

    @cached_property
    def _fetched_main(self) -> RemoteBranch | None:
        return next(filter(self._view.fetch, self._possible_mains()), None)

    def _possible_mains(self) -> Iterator[RemoteBranch]:
        if self._assumed_main:
            yield self._assumed_main
        if default := self._view.default(self._base_remote):
            yield RemoteBranch(self._base_remote, default)

    @cached_property
    def _assumed_main(self) -> RemoteBranch | None:
        return branches.remote_main(self._here, self._known)

    @cached_property
    def _base_remote(self) -> str:
        """The remote that has the pull request, if there is one."""
        known = remotes.names(self._common_dir)
        upstream = self._upstream
        is_start = upstream is not None and upstream.name != self._branch.name and upstream not in self._pushed
        for base in (self._into, self._remembered, upstream if is_start else None, self._assumed_main):
            if base and base.remote in known:
                return base.remote
        if remote := remotes.primary(self._common_dir):
            return remote
        fix = f"Name the remote and the branch, such as {texts.said(known[0])}/main: {self._command(None)}"
        raise NotLanded(Reason.REMOTE, "there are several remotes, and none is origin", fix)

    @cached_property
    def _began_at_upstream(self) -> bool:
        start = own_commits.created_from(reflogs.of(self._common_dir, self._branch.ref))
        return bool(start) and self._branch.upstream in (start, f"refs/remotes/{start}", f"refs/heads/{start}")

    def _open_bases(self, target: Target) -> list[RemoteBranch] | None:
        return self._view.open_bases(self._base_remote, target) if target.tip else []

    def _doubt_about(self, base: RemoteBranch, detail: str) -> NotLanded:
        fix = f"Name the branch to merge into: {self._command(base)}    Or: {self._command(self._fetched_main)}"
        return NotLanded(Reason.REMOTE, f"its base is not clear: {detail}", fix)

    def _doubt_about_name(self, pushed: RemoteBranch) -> NotLanded:
        name = texts.shell_operand(self._branch.name)
        update = f"git branch -u {texts.shell(pushed.short)} {name} && synapse-git land --pr {name}"
        leave = f"git push -u {texts.shell(pushed.remote)} {name} && synapse-git land --pr --merge {name}"
        fix = f"To update that branch: {update}    To use its own name: {leave}"
        return NotLanded(Reason.REMOTE, f"it was pushed as {_shown(pushed)}, but does not track that branch", fix)

    def _command(self, base: RemoteBranch | None) -> str:
        into = texts.shell(base.short) if base else "BRANCH"
        return f"synapse-git land --pr --into {into} {texts.shell_operand(self._branch.name)}"


def _shown(branch: RemoteBranch) -> str:
    return repo_paths.show(branch.short)
