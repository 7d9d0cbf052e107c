"""Tests that others' commits are protected from any command that would drop them.

An earlier session's commits may be rewritten, but not dropped.
"""

import pytest

from tests.hub.guard.commanding import FREE, box, reads_advice, repo, sh, unknown_reader, verdicts, way  # noqa: F401
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

ON_TASK = "git switch -qc fix/task; echo x >>src/a.py; git commit -qam task; git switch -q main"


def test_deleting_branches_selected_by_a_listing_is_judged(box, repo):
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run(ON_TASK).ok
    dropping = ["git branch | grep -v main | xargs git branch -D", "git branch -D $(git branch --list 'fix/*')"]
    assert verdicts(two, *dropping) == ["deny"] * len(dropping)
    keeping = [
        "git branch --merged | grep -v '*' | xargs git branch -D",
        "git tag old fix/task; git branch -D fix/task",
    ]
    assert verdicts(two, *keeping) == ["allow"] * len(keeping)
    sh(box, repo, "git branch twin fix/task")
    assert verdicts(two, "git branch -D twin", "git branch -D twin fix/task") == ["allow", "deny"]


def test_a_branch_is_not_rewound_by_switching_to_it_or_from_another_worktree(box, repo):
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run(ON_TASK).ok
    sh(box, repo, f"git worktree add -q {repo}-w side")
    moving = ["git switch fix/task && git reset --hard main", "git checkout fix/task; git commit --amend -m x"]
    assert verdicts(two, *moving, "git checkout -B side HEAD~1") == ["deny"] * 3
    assert verdicts(two, "git switch -c copy fix/task && git reset --hard HEAD~1") == ["allow"]


def test_branch_names_are_resolved_as_the_earlier_steps_leave_them(box, repo):
    sh(box, repo, f"{ON_TASK}; git switch -q fix/task")
    agent = SimulatedAgent(box, repo)
    dropping = [
        "git branch -m fix/task old && git switch -c fix/task main && git branch -D old",
        "git branch -m old && git branch -m older && git switch main && git branch -D older",
        "git checkout HEAD~1 && git branch -f fix/task",
        "git checkout main && git checkout -B fix/task",
        "git checkout main && git branch fresh && git branch -D fix/task",
        "git branch copy && git reset --hard main && git branch -D copy",
    ]
    assert verdicts(agent, *dropping) == ["ask"] * len(dropping)
    keeping = [
        "git branch -m old && git switch -c fix/task main",
        "git branch -m old && git switch main && git merge old && git branch -D old",
        "git branch copy && git checkout main && git checkout -B fix/task",
        "git checkout main && git checkout - && git checkout -B fix/task",
        "git branch -D side && git branch side && git reset --hard main",
    ]
    assert verdicts(agent, *keeping) == ["allow"] * len(keeping)


def test_a_branch_deleted_by_a_script_is_reported_with_a_recovery_command(box, repo):
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run(ON_TASK).ok
    assert two.begin_command("./tidy.sh").ok
    box.done("git", "branch", "-D", "fix/task", "side", cwd=repo, env=two.shell_env)
    told = two.end().told
    assert "fix/task was deleted" in told and "side" not in told
    assert "fix/task was deleted" in one.end_edit("none").text
    assert "git branch fix/task" in box.synapse("log", cwd=repo).out
    assert two.run(told.rpartition(":  ")[2]).ok
    assert sh(box, repo, "git log -1 --format=%s fix/task") == "task\n"


def test_the_strict_hook_refuses_a_deletion_hidden_in_a_script(box, repo):
    box.done("synapse-git", "install", "--strict", cwd=repo)
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run(ON_TASK).ok
    refused = two.run("""perl -e 'exec "git branch -D fix/task"'""", check=False).result
    assert refused.code and 'no other branch has: "task" (claude-' in refused.text
    assert two.run("git pack-refs --all && git branch -M fix/task other && git branch -D side").ok
    assert one.run("git branch -D other").ok


@pytest.mark.parametrize(
    "command", ["git branch -M fix/task", "git branch -C fix/task", "git checkout -B fix/task main"]
)
def test_the_strict_hook_leaves_no_command_half_done(box, repo, command):
    box.done("synapse-git", "install", "--strict", cwd=repo)
    sh(box, repo, f"{ON_TASK}; git switch -qc work; echo y >>src/b.py; git commit -qam work")
    outcome = SimulatedAgent(box, repo).run_script(command)
    assert outcome.result.code == 0 and "fix/task was moved" in outcome.told
    assert "work" in sh(box, repo, "git log --branches --format=%s")
    assert sh(box, repo, "git status --short --untracked-files=no") == ""


@reads_advice
def test_aborting_a_rebase_that_committed_inherited_work_needs_approval(box, repo):
    earlier = SimulatedAgent(box, repo)
    assert earlier.write("new.py").ok and earlier.end_session().text == FREE
    agent = SimulatedAgent(box, repo)
    assert agent.run("for b in side main; do git switch -q $b; echo $b >src/a.py; git commit -qam $b; done").ok
    assert agent.run("! git rebase side").ok and agent.run("echo both >src/a.py; git commit -qam both").ok
    assert verdicts(agent, "git rebase --abort") == ["allow"]
    assert agent.run("git add -A && git commit -qm more").ok
    assert verdicts(agent, "git rebase --abort") == ["ask"]
    assert agent.run(way(agent.dry_run("git rebase --abort").reason, "Keep them") + " && git rebase --abort").ok


@reads_advice
def test_abandoning_commits_on_a_detached_head_needs_approval(box, repo):
    agent = SimulatedAgent(box, repo)
    sh(box, repo, f"git worktree add -q --detach {repo}-w")
    leaving = [f"git worktree remove {repo}-w", f"rm -rf {repo}-w", f"git -C {repo}-w switch side"]
    assert verdicts(agent, leaving[0]) == ["allow"]
    sh(box, repo, f"cd {repo}-w; echo x >>src/a.py; git commit -qam mine")
    assert verdicts(agent, *leaving) == ["ask"] * len(leaving)
    assert agent.run(way(agent.dry_run(leaving[0]).reason, "Keep them")).ok and agent.run(leaving[0]).ok


def test_an_earlier_sessions_commit_may_be_amended_and_pushed_but_not_dropped(box, repo):
    sh(box, repo, f"git clone -q --bare . {repo}.git; git remote add origin {repo}.git")
    earlier = SimulatedAgent(box, repo)
    assert earlier.run("git switch -qc fix; echo x >>src/a.py; git commit -qam one; git push -qu origin fix").ok
    earlier.end_session()
    agent = SimulatedAgent(box, repo)
    assert verdicts(agent, "git push -f origin HEAD~1:fix") == ["ask"]
    sh(box, repo, "echo mine >>docs/guide.md")
    assert agent.run("echo y >>src/a.py; git commit -q --amend -m better src/a.py && git push -qf").ok
    assert sh(box, repo, "git log -1 --format=%s origin/fix") == "better\n"


def test_newer_git_commands_are_judged_like_their_older_equivalents(box, repo):
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run(ON_TASK).ok
    harmful = [
        "git refs delete refs/heads/fix/task",
        "git refs update --message back refs/heads/fix/task main",
        "git history drop fix/task",
        "git history reword main",
        "git replay --onto side main..fix/task",
    ]
    assert verdicts(two, *harmful) == ["deny"] * len(harmful)
    harmless = [
        "git refs list",
        "git refs delete refs/heads/side",
        "git refs rename refs/heads/fix/task refs/heads/task",
        "git history drop --dry-run fix/task",
        "git history reword --update-refs=head main",
        "git commit --allow-empty -m own && git history drop HEAD",
        "git replay --ref-action=print --onto side main..fix/task",
    ]
    assert verdicts(two, *harmless) == ["allow"] * len(harmless)
    assert verdicts(one, "git history drop fix/task") == ["allow"]


def test_history_rewrites_protect_the_users_commits_and_other_worktrees(box, repo):
    agent = SimulatedAgent(box, repo)
    assert verdicts(agent, "git history drop HEAD", "git history reword HEAD") == ["ask", "allow"]
    sh(box, repo, f"git worktree add -q {repo}-w side")
    moving = [
        "git history reword HEAD",
        "git refs rename refs/heads/side refs/heads/x",
        "git replay --advance side @^!",
    ]
    assert verdicts(agent, *moving) == ["deny"] * len(moving)


def test_a_rewrite_is_judged_however_its_commits_are_spelled(box, repo):
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run(ON_TASK).ok
    ranges = [
        "^main fix/task",
        "fix/task --not main",
        "--contained fix/task^!",
        "--branches ^main",
        "--glob 'heads/fix/*' ^main",
        "main...heads/fix/task",
        "unfetched..fix/task",
        "--contained main..fix/task~0",
    ]
    harmful = [*(f"git replay --onto side {one}" for one in ranges), "git history drop :/task"]
    assert verdicts(two, *harmful) == ["deny"] * len(harmful)
    assert verdicts(one, harmful[0], harmful[-1]) == ["allow"] * 2
    ranges = ["main --not fix/task", "main..fix/task~0", "--exclude 'fix/*' --branches ^main", "$range"]
    harmless = [f"git replay --onto fix/task {one}" for one in ranges]
    assert verdicts(two, *harmless) == ["allow"] * len(harmless)
    sh(box, repo, f"git worktree add -q {repo}-w fix/task")
    assert verdicts(one, harmful[0], harmful[-1]) == ["deny"] * 2


def test_an_alias_named_like_a_command_of_newer_git_is_followed(box, repo):
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run(f"{ON_TASK}; git config alias.history 'branch -D'").ok
    assert verdicts(two, "git history fix/task") == ["deny"]


def test_aborting_a_rebase_whose_conflict_left_the_file_unchanged_asks_nothing(box, repo):
    box.done("sh", "-ec", "git branch removal; echo more >>src/a.py; git commit -qam more; git switch -q removal")
    agent = SimulatedAgent.started(box)
    agent.run("git rm -q src/a.py && git commit -qm removal")
    assert "modify/delete" in agent.run("git rebase main", check=False).result.text
    assert verdicts(agent, "git rebase --abort") == ["allow"]
