"""Check a forced deletion of branches whose names are not known until the shell runs the command.

An example is ``git branch | xargs git branch -D``. The check assumes the worst case: that the command deletes every
branch whose name could fit.

An unknown word is None in ``command.words``. Its "outline" is its text, with a placeholder for each unknown part.
"""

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

# For each Git subcommand, the words that come directly before the name of a new branch.
_BEFORE_NEW_NAME = {
    "branch": ("branch",),
    "checkout": ("-b", "-qb"),
    "switch": ("-c", "-qc", "--create"),
    "worktree": ("-b", "-qb"),
}


def findings(ctx: CheckContext, commands: Sequence[ShellCommand], index: int) -> Iterator[Finding]:
    """Yield one branch that the command at ``index`` might delete and must not, if any. Raises: CheckoutError."""
    step, command = ctx.steps[index], commands[index]
    is_branch_command = command.program == "git" and MovesBranch(UNKNOWN_REVISION) in step.effects
    if not is_branch_command and not _deletes_unknown_ref(command):
        return
    here = ctx.checkout(step.directory) if step.directory else None
    earlier = [other for other in commands[:index] if git_verb(other)]
    if not here or _lists_only_merged(command, earlier):
        return
    patterns = _patterns(command, earlier)
    # `git update-ref` takes full ref names, so its patterns are matched against `refs/heads/NAME`.
    prefix = "" if is_branch_command else LOCAL
    candidates = []
    for branch in branch_logs.tips(here.common_dir):
        if any(fnmatchcase(prefix + branch, pattern) for pattern in patterns):
            candidates.append(branch)
    # A common cleanup deletes only the branches that `git branch -vv` marks as "gone".
    if gone_branches.feed_command(command, commands[:index]):
        candidates = sorted(gone_branches.possible(here.root).intersection(candidates))
    # Unlike `git update-ref -d`, `git branch -D` does not delete a branch that is checked out.
    if is_branch_command:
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
    """Return true if the names come from ``git branch --merged``.

    Deleting such branches is safe, because another branch has their commits.
    """
    for words in map(_words, filter(command.is_fed_by, earlier)):
        if words.verb in ("branch", "for-each-ref") and not words.has("d", "D", "delete", "show-current"):
            return words.has("merged")
    return False


def _patterns(command: ShellCommand, earlier: Sequence[ShellCommand]) -> list[str]:
    """Return wildcard patterns for the command's unknown words.

    Leave out a word that names a branch which the same command line has created.
    """
    # `xargs` adds unknown words that have no outline, and those can be any name.
    if len(command.outlines) != command.words.count(None):
        return ["*"]
    created_outlines = {_new_branch(other) for other in earlier}
    patterns = []
    for outline in set(command.outlines) - created_outlines:
        for name in unknown_words.alternatives(outline):
            patterns.append("/".join(map(unknown_words.name_pattern, name.split("/"))))
    return patterns


def _new_branch(command: ShellCommand) -> str:
    """Return the outline of the new branch's name if the command creates a branch of unknown name, or else ''."""
    verb = git_verb(command)
    words = [word for word in command.words if word not in ("-q", "--quiet")]
    preceding = [words[at - 1] for at, word in enumerate(words) if word is None]
    for word, outline in zip(preceding, command.outlines, strict=False):
        if word in _BEFORE_NEW_NAME.get(verb, ()):
            return outline
    return ""


def _checked_out(ctx: CheckContext, here: Checkout) -> set[str]:
    """Return the branches that will be checked out when the deletion runs.

    Other linked worktrees do not count if an earlier command of the same command line may have removed them.
    """
    git_dirs = checkout.all_git_dirs(here.common_dir)
    if any(step.name in ("git worktree remove", "git worktree prune") for step in ctx.earlier):
        git_dirs = git_dirs[:1]
    elsewhere = {refs.branch(git_dir) for git_dir in git_dirs if git_dir != here.git_dir}
    return {ctx.refs(here).current, *elsewhere}


def _first_endangered(ctx: CheckContext, here: Checkout, candidates: Sequence[str]) -> str:
    """Return a branch whose commits somebody else would lose if all ``candidates`` were deleted, or else ''."""
    if not candidates:
        return ""
    tips = branch_logs.tips(here.common_dir)
    surviving_refs = ctx.refs(here).holders(without=[LOCAL + branch for branch in candidates])
    unreachable = set(rev_lists.commits(here, "--branches", "--not", *surviving_refs))
    # The list of commits is cut off at a limit. Beyond that, any candidate may lose commits.
    is_complete = len(unreachable) < rev_lists.MAX_COMMITS
    for branch in candidates:
        may_lose = tips.get(branch) in unreachable or not is_complete
        if may_lose and any(branch_drops.by_move(ctx, here, branch, UNKNOWN_TIP, candidates)):
            return branch
    return ""


def _words(command: ShellCommand) -> GitWords:
    return GitWords(invocation(command), ())
