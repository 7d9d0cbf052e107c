"""Combine a branch with main in the branch's clean worktree, and put it back.

The branch is checked out before and after each step, with all of its changes, so a killed landing leaves nothing to
repair.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.landing import branches, state, uncommitted_files
from synapse_git.landing.branches import Branch
from synapse_git.landing.outcome import NotLanded, Reason
from synapse_git.landing.steps import Steps
from synapse_git.merging import merged_branches
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

_TEMPORARY = "synapse-git-land-"
_MAX_LATER_COMMITS = 20
_LIST_CONFLICTS = "git diff-files -z --name-only --diff-filter=U"
# An abort resets every file, so what somebody has saved during the rebase is taken along as a patch.
_REBASE = f"""
git -c rebase.updateRefs=false -c rebase.rebaseMerges=false \
    rebase --quiet --merge --no-autostash --no-autosquash --no-rerere-autoupdate "$base" >&2 && exit
{_LIST_CONFLICTS}
git diff-files -0 --patch --binary --diff-filter=MT --ignore-submodules >"$saved"
if git rebase --abort >/dev/null 2>&1 && [ -s "$saved" ]; then
    git apply --whitespace=nowarn "$saved" || exit
fi
rm -f "$saved"
false"""
# On a detached HEAD, so that main is the first parent. A squash is that merge without its second parent.
# A worktree without a branch has no $ref, and stays detached.
_MERGE = f"""
attach() {{ [ -z "$ref" ] || git symbolic-ref HEAD "$ref"; }}
git checkout --quiet --detach --no-overwrite-ignore "$base" || exit
if git merge --quiet --no-ff --no-edit --no-autostash --no-rerere-autoupdate $unchecked -m "$title" "$tip" >&2 &&
    squash && {{ [ -z "$ref" ] || git update-ref -m "land: $title" "$ref" HEAD "$tip"; }}
then
    attach
else
    {_LIST_CONFLICTS}
    git reset --quiet --merge
    git checkout --quiet --detach "$tip" && attach
    false
fi"""
_MERGE_MAIN = f"""
git merge --quiet --no-ff --no-edit --no-autostash --no-rerere-autoupdate -m "$title" "$base" >&2 && exit
{_LIST_CONFLICTS}
git reset --quiet --merge
false"""
_NO_SQUASH = "squash() { true; }"
_SQUASH = """
squash() {
    sign=$(git config --bool commit.gpgSign)
    [ "$sign" = true ] && sign=-S || sign=
    export GIT_AUTHOR_NAME="$name" GIT_AUTHOR_EMAIL="$email"
    commit=$(git commit-tree $sign -p "$base" -F "$message" 'HEAD^{tree}') &&
        git update-ref --no-deref -m "commit (squash): $title" HEAD "$commit"
}"""


class Method(Enum):
    """`MERGE` merges the branch into main, and `MERGE_MAIN` main into the branch."""

    REBASE = auto()
    MERGE = auto()
    MERGE_MAIN = auto()
    SQUASH = auto()


class Combined(NamedTuple):
    """``changelogs``: those in which the new entries of both sides were kept."""

    commit: str
    changelogs: Sequence[str] = ()


def combine(here: Checkout, steps: Steps, branch: Branch, main: Branch, method: Method) -> Combined:
    """Move ``branch`` to a commit that contains ``main``. Raises: NotLanded, CheckoutError."""
    _protect_ignored(here, branch, main)
    try:
        return Combined(_run_git(here, steps, branch, main, method))
    except NotLanded as failure:
        if failure.reason is not Reason.CONFLICT:
            raise
        from synapse_git.landing import changelog_entries  # loads pygit2

        expected = changelog_entries.mergeable(here, branch, main)
        if expected.keys().isdisjoint(failure.paths):
            raise
    with_driver = steps.with_settings(changelog_entries.driver_settings(here, expected, steps.env))
    commit = _run_git(here, with_driver, branch, main, method)
    # Merging commit by commit must give what merging the branch as a whole does.
    if paths := changelog_entries.differing(here, commit, expected):
        put_back(steps, branch, commit)
        raise _conflict(here, branch, main, method, paths)
    return Combined(commit, sorted(expected))


def _run_git(here: Checkout, steps: Steps, branch: Branch, main: Branch, method: Method) -> str:
    """Returns the branch's new commit. Raises: NotLanded."""
    given = {"base": main.commit, "tip": branch.commit, "ref": "" if branch.is_detached else branch.ref}
    title = f"Merge commit '{branch.commit[:10]}'" if branch.is_detached else f"Merge branch '{branch.name}'"
    saved = f"{state.folder(here)}/saved-{os.urandom(4).hex()}.patch"
    if method is Method.REBASE:
        done = steps.run(branch.root, _REBASE, **given, saved=saved)
    elif method is Method.MERGE_MAIN:
        done = steps.run(branch.root, _MERGE_MAIN, **given, title=f"Merge branch '{main.name}'")
    elif method is Method.MERGE:
        done = steps.run(branch.root, _NO_SQUASH + _MERGE, **given, title=title, unchecked="")
    else:
        given |= _squash_details(here, branch, main)
        done = steps.run(branch.root, _SQUASH + _MERGE, **given, title=title, unchecked="--no-verify")
    if done.ok:
        return refs.head(checkout.at(branch.root))
    if os.path.lexists(saved):
        detail = f"Git could not rebase it on {main.shown}, and files in its worktree were saved meanwhile"
        fix = f"Bring those edits back: git -C {texts.shell(branch.root)} apply --3way {texts.shell(saved)}"
        raise NotLanded(Reason.GIT, detail, fix)
    if paths := sorted(set(os.fsdecode(done.printed).split("\0")[:-1])):
        raise _conflict(here, branch, main, method, paths)
    raise NotLanded(Reason.GIT, f"Git could not combine it with {main.shown}", output=done.errors)


def in_its_worktree(here: Checkout, branch: Branch, command: str) -> str:
    """``command`` as whoever is in ``here`` has to type it. A temporary worktree will be gone by then."""
    is_temporary = os.path.basename(branch.root).startswith(_TEMPORARY)
    is_here = os.path.realpath(branch.root) == os.path.realpath(here.root)
    return command if is_temporary or is_here else f"cd {texts.shell(branch.root)} && {command}"


def _conflict(here: Checkout, branch: Branch, main: Branch, method: Method, paths: Sequence[str]) -> NotLanded:
    verb = "rebase" if method is Method.REBASE else "merge"
    what, command = "Resolve that on the branch", f"git {verb} {texts.shell_operand(main.name)}"
    if merged := _last_merged_commit(here, branch, main):
        what = f"Its commits up to {merged[:10]} are merged already. Keep only the later ones"
        command = f"git rebase --onto {texts.shell_operand(main.name)} {merged[:10]}"
    return NotLanded(
        Reason.CONFLICT,
        f"it conflicts with {main.shown} in {texts.few([*map(repo_paths.show, paths)], 10)}",
        f"{what}, then land again: {in_its_worktree(here, branch, command)}",
        paths=paths,
    )


def _last_merged_commit(here: Checkout, branch: Branch, main: Branch) -> str:
    """Where ``branch`` was when ``main`` got it by a squash, if work on it went on afterwards. Otherwise ''."""
    options = ("--first-parent", "--skip=1", f"--max-count={_MAX_LATER_COMMITS}")
    earlier = git.output(here.common_dir, "rev-list", *options, f"{main.commit}..{branch.commit}", "--").split()
    for commit in earlier:
        if merged_branches.has_changes_of(here.common_dir, main.commit, commit):
            return commit
    return ""


def put_back(steps: Steps, branch: Branch, combined: str) -> bool:
    """Return the branch from ``combined`` to where it was. False if newer commits or edits are in the way."""
    if combined == branch.commit:
        return True
    if not branch.is_checked_out_at(combined):
        return False
    return steps.run(branch.root, 'git reset --quiet --keep "$tip" --', tip=branch.commit).ok


def detach(steps: Steps, root: str, commit: str) -> bool:
    """Check out ``commit`` without a branch. False if a file is in the way."""
    return steps.run(root, 'git checkout --quiet --detach --no-overwrite-ignore "$commit"', commit=commit).ok


def attach(steps: Steps, root: str, ref: str) -> bool:
    """Check out the branch ``ref`` again. Unlike ``git switch``, this takes any name."""
    script = 'git checkout --quiet --detach --no-overwrite-ignore "$ref" -- && git symbolic-ref HEAD "$ref"'
    return steps.run(root, script, ref=ref).ok


def create_branch(steps: Steps, root: str, name: str) -> bool:
    """Put the detached worktree at ``root`` on a new branch. No file changes."""
    script = 'git update-ref -m "branch: Created from HEAD" "$ref" HEAD "" && git symbolic-ref HEAD "$ref"'
    return steps.run(root, script, ref=f"refs/heads/{name}").ok


def add_temporary_worktree(here: Checkout, steps: Steps, branch: Branch) -> Branch:
    """``branch``, checked out in a new worktree. Raises: NotLanded."""
    root = os.path.realpath(tempfile.mkdtemp(prefix=_TEMPORARY))
    script = """
    git worktree add --quiet --detach "$root" "$tip" && cd "$root" && git symbolic-ref HEAD "$ref" && exit
    rmdir "$root"
    false"""
    done = steps.run(here.common_dir, script, root=root, tip=branch.commit, ref=branch.ref)
    if not done.ok:
        raise NotLanded(Reason.GIT, "Git could not make a temporary worktree for it", output=done.errors)
    return branch._replace(root=root)


def remove_temporary_worktrees(here: Checkout, steps: Steps) -> None:
    """Also those of a landing that was killed."""
    for git_dir in checkout.every(here.common_dir)[1:]:
        if os.path.basename(git_dir).startswith(_TEMPORARY):
            try:
                root = checkout.linked(git_dir)
            except OSError as error:
                raise CheckoutError(f"{git_dir} is damaged. Remove it: git worktree prune") from error
            shutil.rmtree(root, ignore_errors=True)
            steps.run(here.common_dir, 'git worktree remove --force "$root"', root=root)


def _protect_ignored(here: Checkout, branch: Branch, main: Branch) -> None:
    """Git overwrites an ignored file without asking if main, or an earlier commit of the branch, tracks that path."""
    differing = branches.changes(here, branch.commit, main.commit)
    options = ("--format=", "-z", "--name-only", "--no-renames", "--no-show-signature", "--diff-filter=D")
    deleted = git.output(here.common_dir, "log", *options, f"{main.commit}..{branch.commit}", "--").split("\0")
    written = {path for path, letter in differing.items() if letter == "A"}.union(filter(None, deleted))
    if paths := uncommitted_files.in_the_way(branch.root, written):
        names = texts.few([*map(repo_paths.show, paths)])
        detail = f"combining it with {main.shown} would overwrite untracked files in its worktree: {names}"
        raise NotLanded(Reason.IN_THE_WAY, detail, "Move them away, then land again", paths=paths)


def _squash_details(here: Checkout, branch: Branch, main: Branch) -> dict[str, str]:
    """The author of the first commit, and a file with the messages of all."""
    options = ("--reverse", "--no-merges", "--no-show-signature", "-z", "--format=%an%n%ae%n%B")
    listed = git.output(here.common_dir, "log", *options, f"{main.commit}..{branch.commit}", "--")
    commits = [one.split("\n", 2) for one in listed.split("\0") if one] or [["synapse-git", "", branch.name]]
    message = f"{state.folder(here)}/message"
    with open(message, "wb") as file:
        file.write(os.fsencode("\n\n".join(text.strip() for _, _, text in commits) + "\n"))
    return {"name": commits[0][0], "email": commits[0][1], "message": message}
