"""Tests that an agent is notified when its branch or checkout changes, so that it commits in the right place."""

import pytest

from tests.hub.guard.commanding import box, repo, sh, way
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

COMMIT = "git commit -q --allow-empty -m mine"


def test_an_agents_own_switch_in_the_main_checkout_causes_no_notice(box, repo):
    agent = SimulatedAgent.started(box, repo / "src")
    agent.run("git switch -qc login")
    agent.run(COMMIT)
    assert agent.heard() == ""


@pytest.mark.parametrize("call", [f"echo more >>src/a.py && {COMMIT} -a", "synapse-git commit -m mine", "git ci"])
def test_a_commit_is_refused_once_after_an_unannounced_switch(box, repo, call):
    agent = SimulatedAgent.started(box, repo)
    sh(box, repo, "git config alias.ci commit; git switch -q side")
    assert "is on side now, not on main any more" in agent.dry_run(call).refusal
    assert agent.run(COMMIT).told == ""


@pytest.mark.parametrize(
    "call",
    [
        "git push",
        "git push origin HEAD:main",
        "git push -u origin @",
        "synapse-git land --pr",
        "synapse-git land --rebase main",
    ],
)
def test_a_push_or_rebase_of_head_is_refused_once_after_an_unannounced_switch(box, repo, call):
    agent = SimulatedAgent.started(box, repo)
    sh(box, repo, "git switch -q side")
    assert "is on side now, not on main any more" in agent.dry_run(call).refusal
    assert not agent.dry_run(call).refusal


@pytest.mark.parametrize("call", ["git push origin main", "git push --tags", "git switch -q main && git push"])
def test_a_push_that_does_not_depend_on_the_switch_is_allowed(box, repo, call):
    agent = SimulatedAgent.started(box, repo)
    sh(box, repo, "git switch -q side")
    assert not agent.dry_run(call).refusal


@pytest.mark.parametrize(
    "call", ["make test", "git commit -m 'Mend the checkout page' && make", "git checkout src/a.py && make"]
)
def test_a_switch_during_a_call_is_reported_and_blocks_no_later_commit(box, repo, call):
    agent = SimulatedAgent.started(box, repo)
    agent.begin_command(call)
    sh(box, repo, "git switch -q side")
    assert "is on side now" in agent.end().told
    assert agent.run(COMMIT).ok


@pytest.mark.parametrize("choice", ["git switch -q main", "git checkout -q main", "git checkout -qb login main"])
def test_a_call_that_chooses_its_branch_first_may_commit(box, repo, choice):
    agent = SimulatedAgent.started(box, repo)
    sh(box, repo, "git switch -q side")
    assert agent.run(f"{choice} && {COMMIT}").told == ""


def test_an_agents_own_switch_through_an_alias_causes_no_notice(box, repo):
    sh(box, repo, "git config alias.co checkout")
    assert SimulatedAgent.started(box, repo).run("git co -q side").told == ""


def test_a_branch_rename_is_reported_and_blocks_no_commit(box, repo):
    agent = SimulatedAgent.started(box, repo)
    sh(box, repo, "git branch -m trunk")
    assert agent.run(COMMIT).told == "synapse-git: The branch main was renamed to trunk."


def test_a_new_worktree_at_an_old_path_is_not_reported_as_switched(box, repo):
    agent, tree = SimulatedAgent.started(box, repo), f"{repo}-tree"
    for branch in ("one", "two"):
        agent.run(f"git worktree add -q -b {branch} {tree}")
        assert "switched" not in agent.run(f"cd {tree} && {COMMIT}").told
        agent.run(f"git worktree remove {tree}")


@pytest.mark.parametrize("folder", ["new", "worktree-tools/src"])
def test_a_new_or_submodule_folder_is_not_mistaken_for_a_removed_worktree(box, repo, folder):
    add = f"git -c protocol.file.allow=always submodule -q add {repo} worktree-tools"
    sh(box, repo, f"mkdir new; {add}; git commit -qm tools")
    assert SimulatedAgent.started(box, repo / folder).heard() == ""


def test_an_agents_own_switch_without_an_end_hook_blocks_no_commit(box, repo):
    agent = SimulatedAgent.started(box, repo)
    agent.begin_command("git switch -q side")
    agent.shell("git switch -q side")
    assert "switched" not in agent.run(COMMIT).told


def test_a_commit_in_a_former_worktrees_folder_is_refused_once(box, repo):
    sh(box, repo, "echo trees >>.git/info/exclude; git worktree add -q trees/one")
    agent = SimulatedAgent.started(box, repo / "trees/one")
    sh(box, repo, "rm -r trees/one; mkdir trees/one; git worktree prune")
    place = f"Git acts on the main checkout {repo}, on main"
    assert place in agent.dry_run(COMMIT).refusal
    assert not agent.dry_run(COMMIT).refusal
    assert place in SimulatedAgent.started(box, repo / "trees/one").heard()


def _in_emptied_worktree(box, repo):
    """Start an agent in a worktree inside ``repo``. Then empty and unregister the worktree, but keep its folder."""
    sh(box, repo, "echo trees >>.git/info/exclude; git worktree add -q trees/one")
    agent = SimulatedAgent.started(box, repo / "trees/one")
    sh(box, repo, "find trees/one -mindepth 1 -delete; git worktree prune")
    return agent


def test_each_change_of_the_surrounding_checkout_is_refused_despite_a_notice(box, repo):
    agent = _in_emptied_worktree(box, repo)
    assert "no longer a worktree" in agent.event("UserPromptSubmit", prompt="go on").told
    for command in (
        "git checkout -b footer side",
        "git switch side",
        "git branch -m footer",
        "git reset --hard side",
        "git merge side",
        "git pull",
        "git rebase side",
        "git cherry-pick side",
        "git stash -u",
        "git add -A",
        "git push",
    ):
        assert "no longer a worktree" in agent.dry_run(command).refusal, command


def test_subagents_and_later_sessions_are_also_stopped_in_a_former_worktree(box, repo):
    agent = _in_emptied_worktree(box, repo)
    assert "no longer a worktree" in agent.begin_command("git switch side", agent_id="helper").refusal
    assert "no longer a worktree" in SimulatedAgent.started(box, repo / "trees/one").dry_run("git switch side").refusal
    assert "no longer a worktree" in SimulatedAgent.started(box, repo).dry_run("git -C trees/one switch side").refusal


def test_an_agent_in_a_former_worktree_may_look_around_and_make_another(box, repo):
    agent = _in_emptied_worktree(box, repo)
    command = way(agent.dry_run("git switch side").refusal, "Make a new worktree").replace("BRANCH", "footer")
    assert agent.run("git status && git log && git fetch --all && git branch spare").ok
    assert agent.run(f'cd "$({command})" && {COMMIT}').ok
    assert agent.run(f"git worktree add -q . side && git switch -qc again && {COMMIT}").ok
    assert sh(box, repo, "git branch --show-current; git log -1 --format=%s").split() == ["main", "second"]


def test_a_repeated_call_ends_the_refusals_in_a_former_worktree(box, repo):
    agent = _in_emptied_worktree(box, repo)
    assert agent.dry_run("git switch -q side").refusal
    assert agent.run("git switch -q side").ok
    assert agent.run(COMMIT).ok


def test_a_former_worktrees_folder_that_has_tracked_files_refuses_nothing(box, repo):
    _in_emptied_worktree(box, repo)
    sh(box, repo, "touch trees/one/new; git add -f trees/one/new; git commit -qm reused")
    assert SimulatedAgent.started(box, repo).run("cd trees/one && git switch -qc topic").ok


def test_an_ignored_folder_that_was_never_a_worktree_refuses_no_switch(box, repo):
    (repo / "build").mkdir()
    assert SimulatedAgent.started(box, repo / "build").run("git switch -q side").ok


def test_a_cd_causes_a_notice_only_for_a_checkout_new_to_the_agent(box, repo):
    other = repo.with_name(f"{repo.name}-other")
    sh(box, repo, f"git worktree add -q {other} side")
    agent = SimulatedAgent.started(box, repo)

    def go_to(directory):
        agent.begin("Bash", {"command": f"cd {directory}"})
        agent.cwd = directory
        return agent.end(cwd=str(directory)).told

    assert go_to(other) == f"synapse-git: You are now in the worktree {other}, on side."
    assert go_to(repo) == ""
