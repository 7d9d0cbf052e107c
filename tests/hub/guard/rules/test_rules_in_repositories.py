"""Tests the rules in real repositories: what is allowed, what is protected, and that advised commands work."""

import subprocess
from pathlib import Path

import pytest

from tests.hub.guard.commanding import FREE, box, reads_advice, repo, sh, unknown_reader, verdicts, way  # noqa: F401
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import PAST

__all__ = ["box", "repo"]


def test_every_spelling_of_a_discard_needs_approval(box, repo):
    sh(box, repo, "echo mine >>src/a.py; git config alias.wipe 'reset --hard'; git config alias.w wipe")
    sh(box, repo, "git config alias.nuke '!f() { git checkout -- \"$@\"; }; f'")
    agent = SimulatedAgent(box, repo)
    losing = ["git w", "cd docs && git nuke src", "git -c alias.x=stash x", "git reset --har", "echo >src/a.py"]
    losing += ["git checkout-index -af", "git read-tree --reset -u HEAD", "mkdir x && cd x && git reset --hard"]
    assert verdicts(agent, *losing) == ["ask"] * len(losing)
    harmless = [
        "git nuke docs",
        "git unknown",
        "echo >>src/a.py",
        "mv src lib",
        "git reset --keep",
        'git -C "$W" stash',
    ]
    assert verdicts(agent, *harmless) == ["allow"] * len(harmless)


def test_work_that_survives_elsewhere_may_be_discarded(box, repo):
    agent = SimulatedAgent(box, repo)
    sh(box, repo, "echo secret >.env; git worktree add -q .claude/worktrees/x; cp .env .claude/worktrees/x")
    assert verdicts(agent, "git worktree remove x", "rm -rf .claude/worktrees/x") == ["allow"] * 2
    sh(box, repo, "echo more >>.claude/worktrees/x/.env; echo staged >>src/a.py; git add src/a.py")
    assert verdicts(agent, "git worktree remove x", "git restore .", "git reset --hard") == ["ask", "allow", "ask"]
    sh(box, repo, "git branch kept $(git commit-tree -p HEAD -m kept $(git write-tree))")
    assert verdicts(agent, "git reset --hard") == ["allow"]


def test_discarding_an_edit_in_a_submodule_needs_approval(box, repo):
    sh(box, repo, f"git clone -q . {repo}-lib; git -c protocol.file.allow=always submodule add -q {repo}-lib lib")
    sh(box, repo, "git commit -qm lib; echo mine >>lib/src/a.py")
    losing = ["git submodule deinit -f lib", "git submodule update --force", "git rm -f lib", "rm -rf lib"]
    losing += ["git submodule foreach git reset --hard", "git reset --hard --recurse-submodules"]
    agent = SimulatedAgent(box, repo)
    assert verdicts(agent, *losing) == ["ask"] * len(losing)
    assert verdicts(agent, "git reset --hard", "git submodule update", "git switch -c new") == ["allow"] * 3


def test_damage_to_the_git_dir_or_the_guard_is_refused(box, repo):
    sh(box, repo, f"git worktree add -q {repo}-w; git worktree add -q {repo}-gone; rm -r {repo}-gone")
    agent, linked = SimulatedAgent(box, repo), SimulatedAgent(box, Path(f"{repo}-w"))
    damaging = ["rm -rf .git", "mv .git /tmp/x", f"rm -rf {repo}", "rm -rf .git/worktrees", "rm .git/index"]
    damaging += [f"rm {repo}-w/.git", "echo x >>.git/config", "git config synapse.land.agents allow"]
    damaging += ["git config --remove-section synapse", "git config core.bare true", "synapse-git uninstall"]
    assert verdicts(agent, *damaging) == ["deny"] * len(damaging)
    fine = [f"rm -r .git/worktrees/{repo.name}-gone", "echo x >>.git/info/exclude", "git config user.email a@b"]
    assert verdicts(agent, *fine) == ["allow"] * len(fine)
    assert "git config KEY" in agent.write(".git/config", check=False).refusal
    assert linked.run(way(linked.dry_run("git config user.email a@b").reason, "For one") + " --allow-empty -qm x").ok
    assert "synapse-git land" in linked.dry_run("git update-ref refs/heads/main HEAD").reason
    assert linked.run(way(linked.dry_run("git update-ref refs/heads/main HEAD").reason, "To move")).ok
    assert sh(box, repo, "git log -1 --format=%ae") == "a@b\n"


def test_the_index_lock_may_be_removed_only_if_no_git_holds_it(box, repo):
    agent = SimulatedAgent(box, repo)
    box.write("src/a.py", cwd=repo)
    env = box.env | {"GIT_EDITOR": "echo open; read -r _; echo mine >"}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["git", *PAST, "commit", "-qa"], cwd=repo, env=env, **pipes) as committing:
        committing.stdout.readline()
        assert verdicts(agent, "rm -f .git/index.lock") == ["deny"]
        committing.communicate(b"\n")
    (repo / ".git/index.lock").touch()
    assert agent.run("rm .git/index.lock").ok


def test_commits_are_protected_from_every_forced_move_until_they_are_merged(box, repo):
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    sh(box, repo, "seq 20 >list; git add list; git commit -qm list")
    assert one.run("git switch -qc task; echo 21 >>list; git commit -qam a; echo 22 >>list; git commit -qam b").ok
    assert one.run("git switch -q main").ok
    forced = ["git branch -D task", "git branch -f task", "git switch -C task", "git branch -M side task"]
    forced += ["git update-ref -d refs/heads/task", "git worktree add -B task ../x", "git fetch . +main:task"]
    assert verdicts(two, *forced) == ["deny"] * len(forced)
    assert verdicts(one, *forced) == ["allow"] * len(forced)
    assert "Keep them" not in two.dry_run(forced[0]).reason, "a kept branch does not serve a deletion"
    assert two.run(way(two.dry_run(forced[1]).reason, "Keep them")).ok and two.dry_run(forced[0]).reason == FREE
    sh(box, repo, "git branch -qD task-kept; sed -i.x s/^1$/one/ list; git commit -qam before")
    sh(box, repo, "git merge -q --squash task; git commit -qm squashed; echo 23 >>list; git commit -qam after")
    assert verdicts(two, "git branch -D task") == ["allow"]
    sh(box, repo, "git switch -q side; echo x >>src/a.py; git commit -qam mine; git switch -q main")
    assert verdicts(two, "git branch -D side", "git merge side && git branch -D side") == ["ask", "allow"]


def test_a_forced_push_keeps_the_commits_of_others(box, repo):
    sh(box, repo, f"git clone -q --bare . {repo}.git; git remote add origin {repo}.git; git worktree add -q {repo}-w")
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, Path(f"{repo}-w"))
    assert one.write("src/a.py").ok and one.run("git commit -qam one && git push -q origin HEAD:fix").ok
    assert two.write("src/b.py").ok and two.run("git commit -qam two").ok
    assert verdicts(two, "git push -f origin HEAD:fix", "git push origin +HEAD:fix") == ["deny"] * 2
    refused = two.run("git config my.refspec HEAD:fix; git push -f origin $(git config my.refspec)", check=False).result
    assert refused.code and 'would remove 1 commit from origin/fix: "one" (claude-' in refused.text
    assert two.run(way(two.dry_run("git push -f origin HEAD:fix").reason, "Pull them")).ok
    assert two.run("git push -q origin HEAD:fix; git commit -q --amend -m better").ok
    assert two.run("git push -qf origin HEAD:fix").ok
    sh(box, Path(f"{repo}.git"), "git update-ref refs/heads/fix $(git commit-tree -p fix -m unfetched fix^{tree})")
    refused = two.run("git push -qf origin HEAD:fix", check=False).result
    assert refused.code and "would remove commits from origin/fix that were never fetched" in refused.text
    assert verdicts(two, "git push -qf origin HEAD:fix") == ["ask"]


def test_a_pull_asks_only_if_it_changes_a_file_the_user_edited(box, repo):
    sh(box, repo, "git switch -q side; echo x >>src/b.py; git commit -qam b; git switch -q main; git branch -qu side")
    agent = SimulatedAgent(box, repo)
    box.write("src/a.py", cwd=repo)
    assert verdicts(agent, "git pull --ff-only") == ["allow"]
    box.write("src/b.py", cwd=repo)
    assert verdicts(agent, "git pull --ff-only") == ["ask"]


@reads_advice
def test_the_users_partial_staging_is_protected(box, repo):
    sh(box, repo, "echo chosen >>src/a.py; git add src/a.py; echo later >>src/a.py")
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok
    assert verdicts(agent, "git add src/a.py", "git reset", "git commit -am x") == ["ask"] * 3
    sh(box, repo, "echo more >>src/a.py")
    assert agent.run(way(agent.dry_run("git add -A").reason, "Only your own")).ok
    assert sh(box, repo, "git status --porcelain") == "MM src/a.py\nM  src/b.py\n"
    assert verdicts(agent, "git commit -m x") == ["ask"]


def test_a_declined_git_add_does_not_authorize_a_later_commit(box, repo):
    sh(box, repo, "echo chosen >>src/a.py; git add src/a.py; echo later >>src/a.py")
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok
    assert verdicts(agent, "git add src/a.py", "git add src/b.py && git commit -m b") == ["ask"] * 2


def test_an_index_staged_by_an_agent_is_not_the_users_choice(box, repo):
    agent = SimulatedAgent(box, repo)
    box.write("src/a.py", cwd=repo)
    assert agent.write("src/b.py").ok and agent.run("git add -A").ok and agent.run("git commit -qm own src/b.py").ok
    assert verdicts(agent, "git commit -m rest") == ["ask"]
    assert agent.run("git commit -qm rest", yes=True).ok
    assert sh(box, repo, "git status --porcelain") == ""


@reads_advice
def test_the_users_later_lines_are_committed_but_earlier_ones_need_approval(box, repo):
    """The user's lines count as later or earlier than the agent's edit of the same file."""
    agent = SimulatedAgent(box, repo)
    assert agent.run("echo agent >>src/a.py").ok
    sh(box, repo, "echo later >>src/a.py")
    assert agent.run("git commit -qam a").ok
    sh(box, repo, "echo earlier >>src/b.py")
    assert agent.run("echo agent >>src/b.py").ok
    assert agent.write("new.py").ok
    assert agent.run(way(agent.dry_run("git add -A && git commit -m b").reason, "Commit only your own")).ok
    assert "+earlier" in sh(box, repo, "git diff") and "+agent" in sh(box, repo, "git show")


def test_an_agent_may_commit_its_new_file_after_the_user_rewrote_it(box, repo):
    agent = SimulatedAgent(box, repo)
    assert agent.run("echo draft >src/new.py").ok
    sh(box, repo, "echo 'final wording' >src/new.py")
    assert agent.run("git add -A && git commit -qm new").ok
    assert sh(box, repo, "git status --porcelain") == ""


def test_naming_a_shared_file_does_not_commit_another_agents_lines(box, repo):
    sh(box, repo, "echo old >CHANGELOG.md; git add .; git commit -qm log")
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.run("echo one >>CHANGELOG.md").ok and two.run("echo two >>CHANGELOG.md").ok
    assert verdicts(two, "echo >CHANGELOG.md", "git checkout CHANGELOG.md", "git switch side") == ["deny"] * 3
    refused = two.run("git commit -qm two CHANGELOG.md", check=False).result
    assert refused.code and "synapse-git commit" in refused.text


def test_the_users_rebase_and_bisect_are_protected(box, repo):
    agent = SimulatedAgent(box, repo)
    sh(box, repo, "for b in side main; do git switch -q $b; echo $b >src/a.py; git commit -qam $b; done")
    sh(box, repo, "git rebase side || true")
    assert verdicts(agent, "git rebase --abort", "git switch side") == ["allow", "ask"]
    sh(box, repo, "echo both >src/a.py; git commit -qam both")
    assert verdicts(agent, "git rebase --abort", "git rebase --quit", "rm -rf .git/rebase-merge") == ["ask"] * 3
    sh(box, repo, "git rebase --continue; git bisect start HEAD HEAD~3")
    assert verdicts(agent, "git bisect reset", "git bisect good", "git checkout main") == ["ask"] * 3
    sh(box, repo, "git bisect reset")
    assert agent.run("git bisect start HEAD HEAD~3").ok and agent.run("git bisect reset").ok


@pytest.mark.parametrize(
    "move",
    [
        "git worktree add -q $PWD-w; cd $PWD-w; echo x >>src/b.py; echo x >new; git add .; git commit -qm landed; "
        "git update-ref refs/heads/main HEAD",
        "export GIT_INDEX_FILE=$PWD-index; git read-tree HEAD; echo x >>src/b.py; echo x >new; git add .; "
        "git commit -qm landed",
    ],
)
def test_a_commit_from_a_stale_index_is_refused(box, repo, move):
    sh(box, repo, move)
    sh(box, repo, "echo x >>docs/guide.md; git commit -qm alone docs/guide.md")
    sh(box, repo, "echo mine >>src/a.py; git add src/a.py")
    refused = box.git("commit", "-qm", "mine", cwd=repo)
    assert refused.code and "new, src/b.py" in refused.err
    sh(box, repo, way(refused.err, "Bring them") + "; git commit -qm mine")
    assert sh(box, repo, "git show --name-only --format=; git status --porcelain") == "src/a.py\n"
    sh(box, repo, "git rm -q --cached new; git commit -qm 'on purpose'")


def test_codex_is_told_to_name_its_directory(box, repo):
    box.done("synapse-git", "agents", "install", "codex", "--user")
    box.write("src/a.py", cwd=repo)
    codex = SimulatedAgent(box, repo, program="codex")
    assert "git -C DIR" in codex.begin_command("git reset --hard").reason


def test_a_repository_that_the_agent_made_inside_the_checkout_is_its_own(box, repo):
    agent = SimulatedAgent(box, repo)
    assert agent.run("mkdir -p scratch/repro && git init -q scratch/repro").ok
    assert agent.run("cd scratch/repro && echo x >x && git add x && git commit -qm x").ok
    sh(box, repo, "git init -q theirs && git -C theirs commit -q --allow-empty -m x")
    assert verdicts(agent, "rm -rf scratch", "rm -rf theirs") == ["allow", "ask"]


def test_a_discard_is_still_judged_after_a_treeless_fetch(box, repo):
    sh(
        box,
        repo,
        f"""
        git clone -q . {box.home}/remote && git remote add treeless file://{box.home}/remote
        (cd {box.home}/remote && git config uploadpack.allowFilter true
         echo theirs >new && git add . && git commit -qm new)
        git fetch -q --filter=tree:0 treeless; echo mine >>src/a.py
    """,
    )
    assert "the user's uncommitted edits in src/a.py" in SimulatedAgent(box, repo).dry_run("git restore .").question


def test_discarding_both_copies_of_the_users_edit_needs_approval(box, repo):
    sh(box, repo, f"git worktree add -q {repo}-w side; echo mine | tee src/a.py >{repo}-w/src/a.py")
    # This makes the hub record the edit in that worktree.
    box.synapse("diff", cwd=f"{repo}-w")
    agent = SimulatedAgent(box, repo)
    both = f"git reset --hard && git -C {repo}-w reset --hard"
    assert verdicts(agent, "git reset --hard", both) == ["allow", "ask"]
