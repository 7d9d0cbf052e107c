"""Tell an agent that it pushes to a branch whose pull request is already merged. The push is never refused.

Git accepts such a push, and the agent reports success, but its commits reach no open pull request.
"""

from contextlib import suppress

from synapse_git.base import deadlines, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.merging import merged_branches
from synapse_git.repo import bases, commit_lists, git, mainlines, pushed_branches
from synapse_git.repo.bases import Bases
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.remotes import RemoteBranch
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.sessions import authors
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall

# The push waits for this advice, and the hook must answer within its own deadline.
_DEADLINE_S = 1.5 * deadlines.FACTOR
_MAX_REFS = 20


def check(checkouts: Checkouts, sessions: Sessions, call: HookCall) -> list[str]:
    """Handle Git's ``pre-push`` hook: queue a notice for each pushed branch that may be merged already.

    The returned remarks are always empty. A remark would appear in Git's output, which agents often filter.
    """
    here = checkouts.of_git_hook(call)
    author = authors.of_git_hook(call, here, sessions.env)
    if not sessions.has_tool_hooks(author):
        return []
    notices = sessions.notices
    with suppress(CheckoutError), git.deadline(_DEADLINE_S):
        repo_bases = bases.read(here.common_dir)
        # Git passes one line for each ref: local ref, local commit, remote ref, remote commit. A commit of all zeros
        # means that the ref does not exist on that side.
        for _, new, ref, old in (line.rsplit(" ", 3) for line in git.lines(call.lines)[:_MAX_REFS]):
            target = RemoteBranch(call.arguments[0], ref.removeprefix(LOCAL))
            is_long_lived = repo_bases.mainlines.is_long_lived(target.name) or mainlines.is_permanent(target.name)
            if not ref.startswith(LOCAL) or not new.strip("0") or is_long_lived:
                continue
            # Store the pushed commit in a notice key, so that the agent's next push to this branch can look it up.
            prefix = f"pushed {here.common_dir!a} {target.short!a} "
            earlier_keys = notices.told_keys(author.name, prefix)
            last_pushed = earlier_keys[-1].removeprefix(prefix) if earlier_keys else ""
            notices.remember(author.name, [prefix + new])
            if remark := _remark(repo_bases, target, old, new, last_pushed):
                notices.add(author.name, remark)
    return []


def _remark(repo_bases: Bases, target: RemoteBranch, old: str, new: str, last_pushed: str) -> str:
    """Return a warning that the push from ``old`` to ``new`` may reach no pull request, or '' if all looks well."""
    name = repo_paths.show(target.name)
    if old.strip("0"):
        if not _is_merged(repo_bases, target.name, old):
            return ""
        return f"The branch {name} was merged before this push. Your new commits need a new pull request."
    # The remote has no such branch. Either the branch is new, or it was deleted after its merge. If the local branch
    # has no upstream, and a fetch has pruned its remote-tracking ref, the only trace left is the agent's last push.
    # That push may have failed, so it counts only if its commit is merged.
    was_merged = last_pushed not in ("", new) and _is_merged(repo_bases, target.name, last_pushed)
    if not was_merged and not _had_remote_branch(repo_bases, target):
        return ""
    return f"The branch {name} was not on the remote. If it was merged, your new commits need a new pull request."


def _had_remote_branch(repo_bases: Bases, target: RemoteBranch) -> bool:
    main_lines = repo_bases.mainlines
    local_names = [ref.short for ref in main_lines.refs.values() if ref.upstream == target.ref]
    return any(pushed_branches.find(repo_bases, name) == target for name in (target.name, *local_names))


def _is_merged(repo_bases: Bases, name: str, tip: str) -> bool:
    """Return true if the pushed commit ``tip`` of branch ``name`` is merged into its base, as of the last fetch."""
    common_dir = repo_bases.mainlines.common_dir
    if not git.commit_id(common_dir, tip):
        return False
    # `lines` are the long-lived branches that may be this branch's base.
    for mainline in repo_bases.of(LOCAL + name, tip).lines:
        base = mainline.published.commit
        part = merged_branches.merged_part(common_dir, tip, base)
        # `last` is the newest commit of the branch that the base has merged.
        if part.last != tip:
            continue
        # A branch that was pushed before its first commit is at one of the base's own commits. Nothing was merged.
        later_parents = commit_lists.parents(common_dir, f"{tip}..{base}", first_parent=True).values()
        is_commit_of_base = tip == base or any(parents[:1] == [tip] for parents in later_parents)
        # The exception is a commit that was made here on this very branch, and that the base has since fast-forwarded
        # to.
        if not is_commit_of_base or repo_bases.origins.was_made_as_tip(LOCAL + name, "", tip):
            return True
    return False
