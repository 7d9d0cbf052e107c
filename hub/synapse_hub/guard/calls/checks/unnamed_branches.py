"""Judge a forced deletion of branches that only the shell can name by its worst case."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from synapse_git.repo import checkout, refs
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.checks import gone_branches
from synapse_hub.guard.line_authors import branch_logs
from synapse_hub.guard.rules.branches import branch_drops, rev_lists
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Finding, UnnamedTargets
from synapse_hub.guard.rules.model.tips import UNKNOWN_TIP
from synapse_hub.shell.files.programs import git_verb
from synapse_hub.shell.git.git_words import GitWords, invocation
from synapse_hub.shell.language import unknown_words
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.effects import UNKNOWN_REVISION, MovesBranch

# By verb, the words after which the name of a new branch follows.
_BEFORE_NEW_NAME = {
    "branch": ("branch",),
    "checkout": ("-b", "-qb"),
    "switch": ("-c", "-qc", "--create"),
    "worktree": ("-b", "-qb"),
}


def findings(ctx: CheckContext, commands: Sequence[ShellCommand], index: int) -> Iterator[Finding]:
    """Name one branch that the current step, the command at ``index``, must not take. Raises: CheckoutError."""
    step, command = ctx.steps[index], commands[index]
    by_branch = command.program == "git" and MovesBranch(UNKNOWN_REVISION) in step.effects
    if not by_branch and not _deletes_unknown_ref(command):
        return
    here = ctx.checkout(step.directory) if step.directory else None
    earlier = [before for before in commands[:index] if git_verb(before)]
    if not here or _lists_only_merged(command, earlier):
        return
    patterns = _patterns(command, earlier)
    prefix = "" if by_branch else LOCAL
    candidates = []
    for branch in branch_logs.tips(here.common_dir):
        if any(fnmatchcase(prefix + branch, pattern) for pattern in patterns):
            candidates.append(branch)
    if gone_branches.feed_command(command, commands[:index]):
        candidates = sorted(gone_branches.possible(here.root).intersection(candidates))
    if by_branch:  # it spares those that are checked out
        checked_out = _checked_out(ctx, here)
        candidates = [branch for branch in candidates if branch not in checked_out]
    if endangered := _first_endangered(ctx, here, candidates):
        yield Finding(step.name, UnnamedTargets("branches", (endangered,)))


def _deletes_unknown_ref(command: ShellCommand) -> bool:
    if git_verb(command) != "update-ref":
        return False
    words = _words(command)
    return words.has("d") and words.revision(0) == UNKNOWN_REVISION


def _lists_only_merged(command: ShellCommand, earlier: Sequence[ShellCommand]) -> bool:
    """Do the names come from ``git branch --merged``? Another branch has the commits of those."""
    for words in map(_words, filter(command.is_fed_by, earlier)):
        if words.verb in ("branch", "for-each-ref") and not words.has("d", "D", "delete", "show-current"):
            return words.has("merged")
    return False


def _patterns(command: ShellCommand, earlier: Sequence[ShellCommand]) -> list[str]:
    """A wildcard for each unknown name, except for those of the branches that the line has made."""
    if len(command.outlines) != command.words.count(None):  # `xargs` adds some
        return ["*"]
    made = {_new_branch(before) for before in earlier}
    patterns = []
    for outline in set(command.outlines) - made:
        for name in unknown_words.alternatives(outline):
            patterns.append("/".join(map(unknown_words.name_pattern, name.split("/"))))
    return patterns


def _new_branch(command: ShellCommand) -> str:
    """The outline of the unknown name under which a command makes a branch; '' for none."""
    verb = git_verb(command)
    words = [word for word in command.words if word not in ("-q", "--quiet")]
    preceding = [words[at - 1] for at, word in enumerate(words) if word is None]
    for word, outline in zip(preceding, command.outlines, strict=False):
        if word in _BEFORE_NEW_NAME.get(verb, ()):
            return outline
    return ""


def _checked_out(ctx: CheckContext, here: Checkout) -> set[str]:
    """The branches that will be checked out. A linked worktree does not count if the line may have removed it."""
    git_dirs = checkout.all_git_dirs(here.common_dir)
    if any(step.name in ("git worktree remove", "git worktree prune") for step in ctx.earlier):
        git_dirs = git_dirs[:1]
    elsewhere = {refs.branch(git_dir) for git_dir in git_dirs if git_dir != here.git_dir}
    return {ctx.refs(here).current, *elsewhere}


def _first_endangered(ctx: CheckContext, here: Checkout, candidates: Sequence[str]) -> str:
    """A branch with commits that somebody else would lose if all ``candidates`` went; '' for none."""
    if not candidates:
        return ""
    tips = branch_logs.tips(here.common_dir)
    holders = ctx.refs(here).holders(without=[LOCAL + branch for branch in candidates])
    unheld = set(rev_lists.commits(here, "--branches", "--not", *holders))
    is_complete = len(unheld) < rev_lists.MAX_COMMITS
    for branch in candidates:
        may_lose = tips.get(branch) in unheld or not is_complete
        if may_lose and any(branch_drops.by_move(ctx, here, branch, UNKNOWN_TIP, candidates)):
            return branch
    return ""


def _words(command: ShellCommand) -> GitWords:
    return GitWords(invocation(command), ())
