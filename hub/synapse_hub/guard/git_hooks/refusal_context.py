"""Gather the Git state that a refusal message needs in order to suggest a command that will work.

This takes several Git commands, so it is done only for a change that is being refused.
"""

from dataclasses import replace

from synapse_git.repo import git
from synapse_hub.checkouts import changed_paths
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.claims.checking.problems import Problem
from synapse_hub.guard.claims.checking.proposed_change import ProposedChange
from synapse_hub.guard.git_hooks import running_commit
from synapse_hub.guard.git_hooks.inspection import Staged
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.rules.model.facts import ChangeContext, GitChange, Place
from synapse_hub.guard.transport.hook_call import HookCall


def describe(hook: HookCall, change: ProposedChange, staged: Staged, problem: Problem) -> GitChange:
    """Describe a change that conflicts with the claims in ``problem``, includes others' lines, or both."""
    here, env, paths = change.here, hook.git_env(), change.changed.paths
    root, options = staged.root, staged.options
    # `staged.options` is set only for a commit that is checked before Git starts. Otherwise, read the options from the
    # running Git process.
    if options is None:
        options = running_commit.options(hook)
        if running_commit.may_be_typed_elsewhere(hook):
            root = root or here.root
    context = ChangeContext(
        git_operation.under_way(here.git_dir, hook.name, hook.pid),
        paths,
        in_tree(paths, here),
        staged.index_file,
        unborn=bool(staged.index_file) and git.ask(["rev-parse", "--quiet", "--verify", "HEAD"], env)[0] != 0,
        root=root,
        options=options,
        by_hook=running_commit.staged_by_hook(hook, paths),
        here=here,
        by_agent=not change.author.person,
        exempt_paths=staged.exempt_paths,
        new=set(git.output(here.root, "ls-files", "-z", "--others", "--exclude-standard").split("\0")),
        unstaged=set(git.output(here.root, "ls-files", "-z", "--modified").split("\0")),
        conflicted=changed_paths.conflicted(here.root) if staged.work.files else (),
        brought=changed_paths.merged_in(env, git_operation.taken_over(here.git_dir)[0]),
        is_foreseen=staged.options is not None,
    )
    place = Place(here.root, is_current=not root, agent=change.author.name)
    return GitChange(context, replace(staged.work, place=place, options=options), problem)
