"""What it means for `split` that its branch begins at one commit and not at another."""

from __future__ import annotations

from collections.abc import Iterator

from synapse_git.base import texts
from synapse_git.changes.commit import committing as commit
from synapse_git.changes.plumbing import index
from synapse_git.changes.work.checkout_work import Work, by
from synapse_git.isolation.alone import own_changes
from synapse_git.isolation.split import rebased_changes
from synapse_git.isolation.split.moving import Obstacle
from synapse_git.repo import bases, checkout, git, refs
from synapse_git.repo.branch_refs import LOCAL

_MOST_NAMED = 3


def obstacles(work: Work, writer: str, start: str, shown: str) -> Iterator[Obstacle]:
    """The writer's files whose changes do not fit the commit ``start``, which the user calls ``shown``.

    Raises: CheckoutError.
    """
    for part in commit.parts(work.files(), by(writer)):
        if index.file_at(work.tree, start, part.file.path) == part.file.base:
            continue
        content = own_changes.change_of(part, by(writer)).content
        if rebased_changes.content_on(start, work, part.file, content) is None:
            yield Obstacle(part.file.path, detail=f"the changes conflict with the version in {texts.said(shown)}")


def commits_along(root: str, start: str) -> str:
    """A note on the commits up to ``start`` that the remote's base lacks, '' for none. Raises: CheckoutError."""
    main = _remote_base(root, start)
    if not main:
        return ""
    options = ("--format=%h %s", "-z", "--no-show-signature", f"refs/remotes/{main}..{start}", "--")
    commits = git.output(root, "log", *options).split("\0")[:-1]
    if not commits:
        return ""
    named = texts.few([texts.said(title, most=60) for title in commits[:_MOST_NAMED]], _MOST_NAMED, len(commits))
    rebase = f"git -C {texts.shell(root)} rebase --autostash --onto {texts.shell(main)} {start[:12]}"
    return (
        f"the branch has {texts.count(len(commits), 'commit')} that {texts.said(main)} lacks, and so will a pull "
        f"request: {named}. `split --from {texts.said(main)}` leaves such commits out. To drop them now: "
        f"{rebase}"
    )


def _remote_base(root: str, start: str) -> str:
    """The remote's branch that the checkout at ``root`` leads to, such as ``origin/main``; '' if there is none."""
    git_dir = checkout.at(root)
    branch = refs.branch(git_dir)
    known = bases.read(refs.common_dir(git_dir))
    remote = known.of(branch and LOCAL + branch, start).line.remote if known.mainlines.main else None
    return remote.short if remote else ""
