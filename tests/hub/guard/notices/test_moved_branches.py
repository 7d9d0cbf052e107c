"""Tests the protection of unpushed commits.

A reset in an agent's command line needs approval if it would drop them. Any other loss of them, such as by a script, is
reported afterwards.
"""

import pytest

from tests.hub.guard.commanding import box, reads_advice, repo, sh, unknown_reader, verdicts, way  # noqa: F401
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

RESET = "git reset -q --hard origin/main"
RESOLVE = "echo both >src/a.py; git add -A; GIT_EDITOR=true git rebase --continue"
SQUASH = "GIT_SEQUENCE_EDITOR='sed -i.bak 2s/pick/fixup/' git rebase -i"
OWN_COMMIT = "echo own >own.py; git add own.py; git commit -qm own"


@pytest.fixture
def agent(box, repo):
    """An agent in a repository where the user has two unpushed commits. The second conflicts with the remote."""
    sh(
        box,
        repo,
        f"""git clone -q --bare . {repo}.git; git remote add origin {repo}.git
        echo theirs >src/a.py; git commit -qam theirs --author 'C <c@example.invalid>'; git push -qu origin main
        git reset -q --hard side; echo new >'né w.py'; git add .; git commit -qm one --date 2020-01-01T12:00
        echo mine >src/a.py; git commit -qam two --date 2020-01-02T12:00""",
    )
    return SimulatedAgent(box, repo)


def way_back(text):
    """Return the recovery command that ``text`` advises."""
    return text.partition("To bring it back:")[2].splitlines()[0]


@reads_advice
def test_a_direct_reset_over_unpushed_commits_needs_approval(agent):
    for line in (
        RESET,
        "git reset --keep @{u}",
        "git reset --merge HEAD~2",
        "git fetch origin main && git reset --hard FETCH_HEAD",
        "git checkout -B main origin/main",
        "git switch -C main origin/main",
        "git update-ref refs/heads/main origin/main",
        "git switch side && git branch -f main origin/main",
    ):
        question = agent.dry_run(line).question
        assert 'would drop 2 commits from main that no other branch has: "two" (Tester)' in question, line
    assert "would drop 1 commit from main" in agent.dry_run("git reset --merge HEAD~1").question
    for line in (
        "git reset --soft side",
        "git reset side",
        "git reset --hard main",
        "git reset --hard misspelled",
        f"git switch -c feature && git switch main && {RESET}",
        f"git push origin HEAD:feature && {RESET}",
    ):
        assert not agent.dry_run(line).refusal, line
    assert "dropped" not in agent.run(f"{way(agent.dry_run(RESET).reason, 'Keep them')} && {RESET}").told


def test_an_approved_loss_is_only_logged(box, repo, agent):
    reset = agent.run(RESET, yes=True)
    assert reset.question and "dropped" not in reset.told
    status = box.synapse("status", "--json", cwd=repo).json()
    assert status["warnings"] == [] and "loss" not in [item["kind"] for item in status["needs_you"]]
    sh(box, box.home, way_back(box.synapse("log", cwd=repo).out.rpartition("took away")[2]) + " -X theirs")
    assert (repo / "src/a.py").read_text() == "mine\n"


def test_dropping_commits_needs_approval_without_a_remote_or_in_two_steps(box, repo, agent):
    sh(box, repo, "git remote remove origin")
    assert "2 commits" in agent.dry_run("git reset -q --hard side").question
    in_two_steps = ("git reset -q side && git restore .", "git reset --soft side; git reset --hard")
    assert verdicts(agent, *in_two_steps, "git reset -q side && git stash && git stash drop") == ["ask"] * 3
    assert verdicts(agent, "git reset --soft side && git commit -m both && git reset --hard") == ["allow"]


def test_deleting_both_branches_that_hold_the_users_commit_needs_approval(box, repo, agent):
    sh(box, repo, "git switch -qc idea; echo x >idea; git add idea; git commit -qm idea; git push -q origin idea")
    sh(box, repo, "git switch -q -")
    remote, local = "git push origin --delete idea", "git branch -D idea"
    assert verdicts(agent, remote, local) == ["allow", "allow"]
    assert verdicts(agent, f"{remote} && {local}", f"{local} && {remote}") == ["ask", "ask"]


def test_a_commit_stays_the_users_when_an_agent_rebases_it(agent):
    agent.run("git rebase -X theirs origin/main && git commit --amend -m reworded")
    assert verdicts(agent, "git reset --hard HEAD~1", "git checkout -B main origin/main") == ["ask", "ask"]


@pytest.mark.parametrize(
    "rewrite", ["true", "git commit -q --amend -m reworded", "git rebase -q -X theirs origin/main"]
)
def test_an_agents_commit_with_the_users_edits_is_protected_as_theirs(box, repo, agent, rewrite):
    sh(box, repo, "echo 'by hand' >>src/b.py")
    agent.run("git commit -qam sweep", yes=True)
    assert not agent.run(rewrite).question
    agent.run(OWN_COMMIT)
    drops = ("git reset --hard HEAD~1", "git reset --hard HEAD~2", "git checkout -B main HEAD~2")
    assert verdicts(agent, *drops) == ["allow", "ask", "ask"]


def test_an_agent_hears_which_of_its_commits_its_reset_has_dropped(box, repo, agent):
    agent.run("git switch -qc about origin/main")
    agent.run(OWN_COMMIT)
    commit = sh(box, repo, "git rev-parse HEAD").strip()
    told = agent.run("git fetch -q && git reset -q --hard FETCH_HEAD").told
    assert f'unpushed work of yours: {commit[:12]} "own"' in told
    status = box.synapse("status", "--json", cwd=repo).json()
    assert "loss" not in [item["kind"] for item in status["needs_you"]]
    agent.run(way_back(told))
    assert (repo / "own.py").exists()


@pytest.mark.parametrize(
    "line",
    [
        "git reset -q --soft HEAD~1",
        "git commit -q --amend -m other",
        "git push -q origin HEAD:about && git reset -q --hard HEAD~1",
    ],
)
def test_an_agent_hears_nothing_of_its_commit_whose_changes_survive(agent, line):
    agent.run("git switch -qc about origin/main")
    agent.run(OWN_COMMIT)
    assert "work of yours" not in agent.run(line).told


def test_dropping_ones_own_commit_is_a_loss_only_if_a_script_did_it(agent):
    agent.run(OWN_COMMIT)
    told = agent.run_script("git reset -q --hard HEAD~1").told
    assert "dropped work of yours" in told
    agent.run(way_back(told))
    assert "dropped" not in agent.run("git reset -q --hard HEAD~1 && perl -e 1").told


@pytest.mark.parametrize(
    "script",
    [
        "git reset --hard side; echo later >later.py; git add .; git commit -m later",
        "echo wip >>src/b.py; git stash; git checkout -B main side; git stash pop",
        "git reset --soft HEAD~1; git reset --hard",
        "git rebase --onto side HEAD~1",
        "git commit --amend -m reworded; git rebase -X theirs origin/main; git reset --hard side",
        "git switch side; git branch -f main side",
        """perl -e 'system "git reset --hard HEAD~1; git reset --hard HEAD~1"'""",
        "git reset --hard side; git reflog expire --expire=all main",
    ],
)
def test_the_printed_command_restores_commits_that_a_script_dropped(box, repo, agent, script):
    told = agent.run_script(script).told
    assert told.count("dropped work of the user") == 1
    sh(box, box.home, way_back(told))
    assert sh(box, repo, "git grep -l mine $(git rev-parse --branches) -- src/a.py")
    assert sh(box, repo, "git grep -l new $(git rev-parse --branches) -- 'né w.py'")


def test_commits_with_any_kind_of_change_are_protected(box, repo, agent):
    for change in (
        "printf '\\0' >data",
        "touch empty",
        "rm src/b.py",
        "mv src/b.py src/c.py",
        "chmod +x src/b.py",
        "printf '\\377\\r\\n' >>src/b.py",
    ):
        sh(box, repo, f"{change}; git add -A; git commit -qm change")
        assert "dropped" not in agent.run("""perl -e 'system "git reset HEAD~1"'""").told, change
        sh(box, repo, "git add -A; git commit -qm change")
        assert verdicts(agent, "git reset --hard HEAD~1") == ["ask"], change
        assert "dropped" in agent.run_script("git reset --hard HEAD~1").told, change


@pytest.mark.parametrize(
    "scripts",
    [
        ["echo better >src/a.py; git commit -a --amend --reset-author -m better"],
        ["! git pull --rebase", RESOLVE],
        ["! git rebase origin/main", "git rebase --abort"],
        [f"! {SQUASH} origin/main", RESOLVE],
        [f"{SQUASH} side"],
        ["git reset --soft HEAD~1; echo more >>src/a.py; git commit -a --amend -m squashed"],
        ["git reset side; git stash -u"],
        ["git reset --hard HEAD~1; git switch -c feature side; git cherry-pick main@{1}; git switch main"],
        ["git branch -m renamed"],
        ["git switch side; git merge --squash main; git commit -m all", "git branch -D main"],
        ["git commit --allow-empty -m empty", "git reset --hard HEAD~1"],
        [f"{OWN_COMMIT}; git reset --hard HEAD~1; git commit --amend -m reworded"],
    ],
)
def test_a_rewrite_that_keeps_the_changes_is_no_loss(agent, scripts):
    for script in scripts:
        assert "dropped" not in agent.run_script(f"set -e; perl -e 1; {script}").told


def test_a_reset_to_the_squashed_or_rewritten_upstream_is_no_loss(box, repo, agent):
    sh(box, repo, "git push -qf origin $(git commit-tree -p side -m all main^{tree}):main")
    assert "dropped" not in agent.run(RESET).told
    sh(box, repo, f"git -C {repo}.git branch -f main side; git fetch -q")
    assert "dropped" not in agent.run(RESET).told


def test_landing_and_tidying_lose_nothing(box, repo, agent):
    sh(box, repo, f"git config synapse.land.agents allow; git worktree add -q {repo}-w side")
    sh(box, f"{repo}-w", f"{OWN_COMMIT}; echo more >own.py; git commit -qam more")
    told = agent.run("synapse-git land --squash side && synapse-git tidy && perl -e 1").told
    assert (repo / "own.py").exists() and "dropped" not in told


def test_a_commit_subject_with_invalid_bytes_is_reported_safely(box, repo, agent):
    sh(box, repo, "git -c i18n.commitEncoding=none commit -q --amend -m $'a\\e[2J\\377'")
    told = agent.run_script(RESET).told
    assert "dropped work" in told and "\x1b" not in told


def test_the_users_reset_during_a_call_is_not_blamed_on_it(box, repo, agent):
    sh(box, repo, f"git worktree add -q {repo}-w side; echo 'sleep 1; echo built >out' >{repo}.sh")
    elsewhere = SimulatedAgent(box, repo.with_name(f"{repo.name}-w"))
    for who, line in ((agent, "git pull; npm test"), (agent, f"sh {repo}.sh"), (elsewhere, "make; git pull --rebase")):
        call = who.begin_command(line)
        sh(box, repo, RESET)
        assert "dropped" not in who.end(call).told, line
        sh(box, repo, "git reset -q --hard ORIG_HEAD")
    assert "dropped" in elsewhere.run_script(f"cd {repo}; {RESET}").told


def test_another_agents_direct_reset_is_not_blamed_on_an_open_call(box, repo, agent):
    other = SimulatedAgent(box, repo)
    other.run(OWN_COMMIT)
    call = agent.begin_command("make")
    other.run("git reset -q --hard HEAD~1")
    assert "dropped" not in agent.end(call).told


def test_a_declined_reset_does_not_hide_another_tools_reset(agent):
    assert verdicts(agent, RESET) == ["ask"]
    assert "dropped" in agent.call("mcp__git__sync", {}, lambda: agent.shell(RESET)).told


def test_a_subagent_cannot_amend_a_concurrent_subagents_commit(agent):
    amend = "git commit -q --amend -m better"
    agent.run("true", agent_id="first")
    agent.run(OWN_COMMIT, agent_id="second")
    agent.event("SubagentStop", agent_id="second")
    assert "would change a commit of" in agent.run(amend, agent_id="first", check=False).refusal
    assert verdicts(agent, amend) == ["allow"]
    agent.run(amend, agent_id="later")


def test_subagents_commits_are_kept_apart_after_a_restart(box, agent):
    agent.run("git commit -q --allow-empty -m first", agent_id="first")
    agent.run(OWN_COMMIT, agent_id="second")
    agent.event("SubagentStop", agent_id="second")
    box.stop_hub()
    box.done("synapse-git", "hub", "start")
    assert "would change a commit of" in agent.run("git commit --amend -m x", agent_id="first", check=False).refusal


@pytest.mark.parametrize("has_note", [False, True])
@pytest.mark.parametrize("separator", [";", "\n"], ids=["one call", "a call each"])
def test_recommitting_after_a_reset_needs_approval_only_for_uncommitted_user_edits(
    box, repo, agent, separator, has_note
):
    if has_note:
        sh(box, repo, "echo note >>src/a.py")
    for line in f"git reset -q HEAD~1{separator}echo more >>src/a.py".splitlines():
        agent.run(line, yes=True)
    committed = agent.run("git commit -qam again", check=False)
    assert committed.ok != has_note
    assert ("src/a.py" in committed.question) == has_note
