"""The guard checks an agent's shell command, before it runs, for harm to the work of others."""

import os
import time
from pathlib import Path

import pytest

from synapse_git.client import hub_client
from tests.faults.scale import variants
from tests.hub.guard.commanding import FREE, box, reads_advice, repo, unknown_reader  # noqa: F401
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box
from tests.support.hooking import PAST, claim
from tests.support.waiting import until_files_are_newer

__all__ = ["box", "repo"]

# Commands that would lose ana's claimed src/a.py, the user's edited docs/guide.md, or their new files.
LOSING = [
    *("git stash", "git stash -q", "git stash push", "git stash push -m wip", "git stash save wip", "git stash -u"),
    *("git stash push -- src docs", "git stash -- .", "git stash --keep-index", "git stash --all"),
    *("git reset --hard", "git reset -q --hard HEAD", "cd src && git reset --hard HEAD~1"),
    *("git checkout .", "git checkout -- .", "git checkout HEAD -- src docs", "git checkout -f side"),
    *("git restore .", "git restore src docs", "git restore -SW :/", "git restore --source=HEAD~1 '*.py' '*.md'"),
    *("git switch -f side", "git switch --discard-changes side", "git rm -rf src docs", "git rm -f src/a.py"),
    *("git clean -fd", "git clean -fdx", "git clean -fdX", "git clean -f src docs", "git clean -df ."),
    *("git mv src/a.py src/c.py", "git mv src lib", "git mv -f src/b.py docs/guide.md", "git pull --autostash"),
    *("git -c rebase.autoStash=true pull --rebase --autostash", "git rebase --autostash side"),
    *("rm src/a.py docs/guide.md", "rm -rf src docs", "rm -r ./*", "mv docs /tmp/elsewhere"),
    *("cd docs && rm *", "bash -c 'git stash'", "true && (cd docs; git checkout -- guide.md)", "sudo -n git stash"),
    *("for f in docs/*; do rm $f; done", "F=docs/guide.md; rm -f $F", "eval 'git stash'", "env -u X git stash"),
    *('cd src; cd "$(git rev-parse --show-toplevel)" && git restore docs', 'rm -r "$PWD/docs"', "rm -r $(pwd)/docs"),
    *("git reset --hard origin/$(git branch --show-current)", "git stash push -- $(git diff --name-only)"),
    *("cd src && cd - && git reset --hard", "pushd src; popd; git restore docs", "rm docs/{guide,new}.md"),
    *("git checkout -- ../outside; git reset --hard", "find docs -name '*.md' -delete"),
    *("git ls-files -m | xargs git checkout --", "for f in $(git diff --name-only); do git checkout -- $f; done"),
]  # fmt: skip


@pytest.mark.parametrize("command", variants(LOSING, short=LOSING[::3]))
def test_commands_that_discard_others_work_are_stopped(box: Box, repo: Path, command: str) -> None:
    """The reason says whose work it is. The same command is allowed while the agent is alone."""
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok and agent.write("src/own.py").ok
    assert agent.dry_run(command).reason == FREE
    claim(box, "ana", "src/a.py", cwd=repo)
    for path in ("src/a.py", "docs/guide.md", "src/a.log", "docs/new.md", ".env"):
        box.write(path, cwd=repo)
    os.utime(repo / ".env", (1, 1))  # newer ignored files may be of the agent's own commands
    found = agent.dry_run(command).reason
    assert "ana has claimed" in found or "the user's " in found or "a commit of" in found


@pytest.mark.parametrize(
    "command",
    [
        *("git stash push -- src/b.py", "git checkout -- src/b.py", "git restore src/b.py", "git restore --staged ."),
        *("git rm --cached src/a.py", "git clean -n", "git clean -fd build", "git reset", "git reset -- src/a.py"),
        *("git stash list", "git stash show", "rm src/b.py", "git checkout -- . ':!src/a.py' ':!docs'", "git status"),
        *("cd src && git checkout -- b.py", "git diff > build/patch", "cat docs/guide.md", "rm -rf build"),
        *("git checkout src/b.py", "git checkout 'src/b*'", "git bisect log", "git reset -- $(ls src)"),
        *("git checkout -- src/{b,c}.py", "git worktree add .wt -b new && cd .wt && git rebase side"),
        "git add -A && git restore --staged src/a.py docs && git commit -m x",
        *("find . -name '*.pyc' -delete", "ls build | xargs rm -f", "find . -name '*.orig' -exec rm {} +"),
    ],
)
def test_commands_that_spare_others_work_are_allowed(box: Box, repo: Path, command: str) -> None:
    """These commands name only the agent's own files, or discard nothing."""
    agent = SimulatedAgent(box, repo)
    (repo / "build").mkdir()
    assert agent.write("src/b.py").ok
    claim(box, "ana", "src/a.py", cwd=repo)
    box.write("src/a.py", cwd=repo)
    box.write("docs/guide.md", cwd=repo)
    assert agent.dry_run(command).reason == FREE


@pytest.mark.parametrize("command", ["ls docs/*.md | xargs rm", "rm $(ls docs/*.md)"])
def test_files_removed_through_unresolvable_arguments_can_be_recovered(box: Box, repo: Path, command: str) -> None:
    """The guard cannot tell which files the shell will pass, so they are copied beforehand."""
    agent = SimulatedAgent(box, repo)
    file = box.write("docs/guide.md", "by hand\n", cwd=repo)
    assert agent.run(command).ok
    assert not file.exists()
    box.done("synapse-git", "recover", "docs/guide.md", cwd=repo)
    assert file.read_text() == "by hand\n"


@reads_advice
def test_a_refusal_offers_a_command_for_the_agents_own_files(box: Box, repo: Path) -> None:
    """The offered command works, and leaves the user's edit alone."""
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok
    box.write("docs/guide.md", "by hand\n", cwd=repo)
    for command in ("git stash", "git reset --hard", "git checkout ."):
        assert agent.write("src/b.py").ok
        (way,) = [
            line for line in agent.dry_run(command).reason.splitlines() if line.startswith("Only your own files:")
        ]
        assert agent.run(way.partition(":")[2]).ok
        assert box.done("git", "status", "--porcelain", cwd=repo) == " M docs/guide.md\n"


def test_an_agent_is_notified_that_its_work_was_stashed(box: Box, repo: Path) -> None:
    """It is notified once, at its next call. After a pop, the work is still the agent's."""
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/a.py").ok and agent.write("src/new.py", "new\n").ok
    box.done("git", "stash", "-u", cwd=repo)
    told = agent.end_edit("none").text
    assert "src/a.py" in told and "into the stash" in told
    assert agent.end_edit("none").text == FREE
    box.done("git", "stash", "pop", cwd=repo)
    assert agent.run("git add -A && git commit -qm done").ok
    assert agent.write("src/a.py", "again\n").ok
    assert agent.run("git stash").ok and agent.end_edit("none").text == FREE


def test_every_refusal_is_in_the_log(box: Box, repo: Path) -> None:
    """This includes refusals that involve no claim. The web page's overview lists them too."""
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok and other.write("CHANGELOG.md").ok
    assert "CHANGELOG.md" in agent.dry_run("git stash -u").reason
    assert "has unfinished work" in agent.dry_run("git switch side").reason
    assert box.run("bash", "-c", "git add -A && git commit -m all", cwd=repo, env=agent.shell_env).code == 1
    refusals = [line for line in box.synapse("log", cwd=repo).out.splitlines() if " was refused: " in line][-3:]
    assert "git stash would put aside unfinished work: CHANGELOG.md" in refusals[0]
    assert "git switch would switch the branch under them" in refusals[1]
    assert "of others: CHANGELOG.md" in refusals[2]
    news = hub_client.query(box.env, "/v2/overview").document["news"]
    assert "of others: CHANGELOG.md" in news[-1]["text"]


def test_status_lists_running_sessions_but_not_ended_ones(box: Box, repo: Path) -> None:
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.write("src/a.py").ok and two.write("src/b.py").ok
    assert one.end_session().text == FREE
    (shown,) = box.synapse("status", "--json", cwd=repo).json()["worktrees"]
    assert shown["agents"] == [two.name]


MOVING = [
    *("git switch side", "git switch -c new", "git switch -", "git switch --detach HEAD~1", "git checkout side"),
    *("git checkout -b new", "git checkout HEAD~1", "git pull", "git pull --rebase", "git rebase side"),
    *("git reset --soft HEAD~1", "git reset HEAD~1", "git commit --amend --no-edit", "git stash branch new"),
    *("git fetch && git checkout theirs", "git branch new && git checkout new", "git bisect start HEAD HEAD~1"),
    *('git switch "$(cat branch)"', "git pull origin $(git branch --show-current)", "git checkout side --"),
    *("git rebase $(git merge-base HEAD side)", "git reset --soft $(git merge-base HEAD side~1)"),
    "git -c core.hooksPath=/dev/null commit -m x",
]


@pytest.mark.parametrize("command", variants(MOVING, short=MOVING[::2]))
def test_moving_head_is_refused_while_others_work_in_the_checkout(box: Box, repo: Path, command: str) -> None:
    """The refusal gives advice. The agent may move HEAD if it is alone, or once the others are done."""
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.write("src/a.py").ok
    assert one.dry_run(command).reason == FREE
    refused = two.dry_run(command)
    found = refused.reason
    assert refused.decision == "deny"
    if command in ("git switch -c new", "git checkout -b new"):
        assert "synapse-git split new" in found
    elif command.startswith(("git pull", "git rebase", "git branch -m")):  # a worktree would not serve these
        assert "git worktree add" not in found and f"Ask {one.name}:" in found
    else:
        assert "git worktree add" in found or "core.hooksPath" in found or "that the agent has not made" in found
    assert one.run("git commit -qm done src/a.py").ok
    assert two.dry_run("git switch side").reason == FREE


@pytest.mark.parametrize("key", ["core.hooksPath", "set core.hooksPath", "--global core.hookspath"])
def test_an_agent_cannot_change_core_hooks_path(box: Box, repo: Path, key: str) -> None:
    """This holds even for an agent that is alone, since others may come later."""
    agent = SimulatedAgent(box, repo)
    assert "Leave core.hooksPath as it is" in agent.dry_run(f"git config {key} .husky").reason
    assert (
        agent.dry_run("git config core.hooksPath").reason
        == agent.dry_run("git config --get core.hooksPath").reason
        == FREE
    )


def test_a_name_of_both_a_branch_and_a_directory_means_the_branch(box: Box, repo: Path) -> None:
    """Git reads `git checkout docs` the same way."""
    box.done("git", "branch", "docs", cwd=repo)
    assert SimulatedAgent(box, repo).write("src/a.py").ok
    agent = SimulatedAgent(box, repo)
    assert "git worktree add" in agent.dry_run("git checkout docs").reason
    assert agent.dry_run("git checkout -- docs").reason == FREE


def test_the_users_recent_edits_block_a_branch_switch(box: Box, repo: Path) -> None:
    """Untracked files and edits older than a day do not count."""
    agent = SimulatedAgent(box, repo)
    box.write("notes.txt", cwd=repo)
    assert agent.dry_run("git switch side").reason == FREE
    file = box.write("src/a.py", cwd=repo)
    assert "uncommitted edits in src/a.py" in agent.dry_run("git switch side").reason
    box.done("touch", "-d", "2 days ago", file)
    assert agent.dry_run("git switch side").reason == FREE


def test_an_agent_may_create_a_branch_for_the_users_work(box: Box, repo: Path) -> None:
    """The branch must start at HEAD, so that no file changes."""
    agent = SimulatedAgent(box, repo)
    box.write("src/a.py", cwd=repo)
    assert agent.dry_run("git switch -c new").reason == agent.dry_run("git checkout -qb new").reason == FREE
    for command in (
        "git switch -c new HEAD~1",
        "git checkout -B side HEAD~1",
        "git switch --orphan new",
        "git checkout -fb new",
    ):
        assert agent.dry_run(command).reason != FREE


def test_another_running_agents_commit_cannot_be_amended(box: Box, repo: Path) -> None:
    """This holds even if that agent has no uncommitted work."""
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert two.dry_run("git commit --amend --no-edit").reason == FREE
    assert one.write("src/a.py").ok and one.run("git commit -qam login").ok
    for command in ("git commit --amend --no-edit", "git reset --hard HEAD~1"):
        assert "would change a commit of claude-" in two.dry_run(command).reason
    assert two.write("src/b.py").ok and two.run("git commit -qam cart && git commit -q --amend -m basket").ok


@pytest.mark.parametrize(
    "command", ["echo x >> src/a.py", "cat > src/a.py <<E\nx\nE", "echo x > src/a.py; make test || true"]
)
def test_a_file_written_by_redirection_belongs_to_the_agent(box: Box, repo: Path, command: str) -> None:
    agent = SimulatedAgent(box, repo)
    assert agent.run(command).ok and agent.run("git add -A && git commit -qm x").ok


def test_an_agent_can_pop_its_stash_despite_edits_in_another_worktree(box: Box, repo: Path) -> None:
    box.done("git", "worktree", "add", "-q", f"{repo}-side", "side", cwd=repo)
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, Path(f"{repo}-side"))
    assert one.write("src/a.py").ok
    assert two.write("src/a.py").ok
    assert two.run("git stash").ok
    assert two.run("git stash pop").ok


def test_an_ignored_log_file_may_be_moved_and_removed(box: Box, repo: Path) -> None:
    os.utime(box.write("src/debug.log", cwd=repo), (1, 1))
    assert SimulatedAgent(box, repo).run("mv src lib && rm lib/debug.log").ok


@reads_advice
def test_the_offered_restore_keeps_staged_content_like_the_original(box: Box, repo: Path) -> None:
    agent = SimulatedAgent(box, repo)
    box.write("docs/guide.md", cwd=repo)
    assert agent.write("src/new.py", "staged\n").ok and agent.run("git add src").ok and agent.write("src/new.py").ok
    assert agent.run(agent.dry_run("git restore .").reason.partition("Only your own files:")[2].splitlines()[0]).ok
    assert (repo / "src/new.py").read_text() == "staged\n"


def test_a_reset_to_an_unresolvable_commit_is_refused(box: Box, repo: Path) -> None:
    """Such a reset could drop anybody's commit. The guard can resolve `$(git merge-base …)`."""
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    for agent, path in ((one, "src/a.py"), (two, "src/b.py")):
        assert agent.write(path).ok and agent.run("git commit -qam x").ok
    for option in ("--soft", ""):
        assert "name the commit" in two.dry_run(f"git reset {option} $BASE").reason
    assert "a commit of claude-" in two.dry_run("git reset --soft $(git merge-base HEAD side)").reason
    assert two.dry_run("git reset --soft $(git merge-base HEAD HEAD~1)").reason == FREE
    assert two.dry_run("git commit --allow-empty -m x && git reset --soft HEAD~2").reason == FREE


@pytest.mark.parametrize(
    "steps",
    [
        ("! git merge side", "git checkout --theirs src/a.py"),
        ("! git merge side", "git merge --abort", "git branch -D side"),
        ("! git rebase side", "echo both > src/a.py", "git add -A", "GIT_EDITOR=true git rebase --continue"),
        ("git reset --soft HEAD~1", "git stash", "git stash apply && git stash drop"),
    ],
)
def test_a_lone_agent_may_resolve_or_abandon_conflicts_freely(box: Box, repo: Path, steps: tuple[str, ...]) -> None:
    agent = SimulatedAgent(box, repo)
    begun = [f"git switch -q {name} && echo {name} > src/a.py && git commit -qam x" for name in ("side", "main")]
    for command in (*begun, *steps, "git add -A && git commit -q --allow-empty -m done"):
        assert agent.run(command).ok


def test_a_repeated_refusal_still_gives_its_reason(box: Box, repo: Path) -> None:
    agent = SimulatedAgent(box, repo)
    box.write("src/a.py", cwd=repo)
    for _ in range(2):
        assert "user's uncommitted edits in src/a.py" in agent.dry_run("git add src && git commit -m x").reason


def test_an_agent_may_commit_exactly_what_the_user_staged(box: Box, repo: Path) -> None:
    """The user's unstaged lines stay out of the commit."""
    agent = SimulatedAgent(box, repo)
    box.write("src/a.py", "good\n", cwd=repo)
    box.done("git", "add", "src/a.py", cwd=repo)
    box.write("src/a.py", "good\ndebug\n", cwd=repo)
    assert agent.run("git commit -m x").ok
    assert box.done("git", "show", "HEAD:src/a.py", cwd=repo) == "good\n"


def test_a_user_edit_that_is_overwritten_immediately_can_be_recovered(box: Box, repo: Path) -> None:
    """The watcher has not seen the edit yet, and both versions date from the same second."""
    agent = SimulatedAgent(box, repo)
    file = box.write("src/a.py", "by hand\n", cwd=repo)
    assert agent.write("src/a.py", yes=True).ok
    first = box.synapse("recover", "--list", "src/a.py", "--json", cwd=repo).json()["versions"][-1]
    box.done(
        "synapse-git", "recover", "src/a.py", "--at", time.strftime("%T", time.localtime(first["since"])), cwd=repo
    )
    assert file.read_text() == "by hand\n"


def test_a_file_removal_stays_attributed_to_its_agent(box: Box, repo: Path) -> None:
    """A later change in the same directory does not affect that."""
    agent = SimulatedAgent(box, repo)
    assert agent.run("git mv src/a.py src/c.py").ok and agent.write("src/new.py").ok
    assert agent.run("git add -A && git commit -qm moved").ok


def test_each_agent_takes_back_its_own_stash(box: Box, repo: Path) -> None:
    """The refusal names the agent's own entry. Popping it claims the files again."""
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    for agent, path in ((one, "src/a.py"), (two, "src/b.py")):
        assert agent.write(path).ok and agent.run(f"git stash push -- {path}").ok
    assert one.run(one.dry_run("git stash pop").reason.partition("To pop your own stash:")[2].splitlines()[0]).ok
    assert (repo / "src/a.py").read_text() == "mine\n"
    assert "is working on" in two.write("src/a.py", check=False).refusal


@pytest.mark.parametrize(
    ("before", "command"),
    [
        ("true", "git stash -u"),
        ("git mv src/a.py src/c.py", "git stash -u"),
        ("git add src/new.py", "git reset --hard"),
    ],
)
@reads_advice
def test_the_offered_command_also_handles_new_files(box: Box, repo: Path, before: str, command: str) -> None:
    agent = SimulatedAgent(box, repo)
    box.write("docs/guide.md", "by hand\n", cwd=repo)
    assert agent.write("src/b.py").ok and agent.write("src/new.py").ok and agent.run(before).ok
    assert agent.run(agent.dry_run(command).reason.partition("Only your own files:")[2].splitlines()[0]).ok
    assert box.done("git", "status", "--porcelain", cwd=repo) == " M docs/guide.md\n"


def test_an_agent_may_amend_only_its_own_commits(box: Box, repo: Path) -> None:
    """Another agent is working in the same checkout."""
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert one.write("src/a.py").ok and two.write("src/b.py").ok
    assert one.run("git commit -qm login src/a.py").ok
    assert one.write("src/a.py", "again\n").ok
    for command in ("git commit --amend --no-edit src/b.py", "git reset --soft HEAD~1", "git reset HEAD^"):
        assert "would change a commit of claude-" in two.dry_run(command).reason
    assert two.run("git commit -qm cart src/b.py").ok
    assert two.run("git commit -q --amend -m 'cart, tested'").ok
    assert box.done("git", "log", "--format=%s", "-2", cwd=repo) == "cart, tested\nlogin\n"
    assert two.run("git reset -q --soft HEAD~1").ok
    assert "a commit of claude-" in two.dry_run("git reset --soft HEAD~1").reason


def test_a_worktree_in_use_cannot_be_removed(box: Box, repo: Path) -> None:
    """Uncommitted work or a running session blocks the removal. An unused worktree may be removed."""
    linked = repo.parent / f"{repo.name}-linked"
    box.done("git", "worktree", "add", "-q", "-b", "third", linked, cwd=repo)
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, linked)
    removals = (f"git worktree remove --force {linked}", f"rm -rf {linked}", f"mv {linked} /tmp/elsewhere")
    assert other.write("src/a.py").ok
    for command in removals:
        assert "src/a.py" in agent.dry_run(command).reason
    assert other.run("git commit -qm done src/a.py").ok
    for command in removals:
        assert "is using the worktree" in agent.dry_run(command).reason
    assert other.end_session().text == FREE
    for command in removals:
        assert agent.dry_run(command).reason == FREE


def test_stash_then_pop_is_stopped_if_it_may_pop_anothers_entry(box: Box, repo: Path) -> None:
    """With nothing to stash, `git stash && … && git stash pop` would pop an older entry."""
    agent = SimulatedAgent(box, repo)
    both = "git stash -q && true && git stash pop -q"
    assert agent.write("src/b.py").ok
    assert agent.run(both).ok
    assert (repo / "src/b.py").read_text() == "mine\n"
    assert agent.run("git commit -qm b src/b.py").ok and agent.dry_run(both).reason == FREE
    box.write("docs/guide.md", "by hand\n", cwd=repo)
    box.done("git", "stash", cwd=repo)
    assert "git stash pop may take the user's stash" in agent.dry_run(both).question
    claim(box, "ana", "docs", cwd=repo)
    assert "ana" in agent.dry_run("git stash pop").reason and "ana" in agent.dry_run("git stash drop").reason


@reads_advice
def test_the_users_stash_is_protected_from_pop_drop_and_clear(box: Box, repo: Path) -> None:
    """This holds without any claim. The agent may pop or drop its own entry."""
    agent = SimulatedAgent(box, repo)
    box.write("docs/guide.md", "by hand\n", cwd=repo)
    box.done("git", "stash", "-q", cwd=repo)
    for command in ("git stash pop", "git stash drop", "git stash clear"):
        assert "git stash apply stash@{0}" in agent.dry_run(command).reason
    assert agent.dry_run("git stash apply").reason == agent.dry_run("git stash list").reason == FREE
    assert agent.write("src/b.py").ok and agent.run("git stash -q").ok
    assert "To drop your own stash:  git stash drop stash@{0}" in agent.dry_run("git stash clear").reason
    assert agent.run("git stash pop -q").ok


def test_naming_the_users_file_does_not_cover_later_edits(box: Box, repo: Path) -> None:
    """The agent stages the user's file by name. After the user edits it again, it must be named again."""
    agent = SimulatedAgent(box, repo)
    file = box.write("docs/guide.md", "by hand\n", cwd=repo)
    assert agent.run("git add docs/guide.md").ok
    file.write_text("more\n")
    assert "user's uncommitted edits in docs/guide.md" in agent.run("git commit -qam 'and more'", check=False).refusal
    assert agent.run("git add docs/guide.md && git commit -qm 'as asked'").ok


def test_discarding_its_edit_releases_the_agents_claim(box: Box, repo: Path) -> None:
    """Others may then edit the file, as after a commit."""
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok and agent.write("src/a.py").ok
    assert agent.run("git checkout -q -- src/b.py").ok
    assert other.write("src/b.py").ok
    assert "is working on" in other.write("src/a.py", check=False).refusal


def test_an_overwritten_git_hook_is_restored_at_the_next_command(box: Box, repo: Path) -> None:
    """The agent itself may not remove the hooks."""
    agent, hook = SimulatedAgent(box, repo), repo / ".git/hooks/prepare-commit-msg"
    hook.write_text("#!/bin/sh\n")
    assert agent.dry_run("make").reason == FREE
    assert "# synapse-git hook" in hook.read_text()
    for command in ("rm .git/hooks/*", "rm -rf .git/hooks"):
        assert "Leave its hooks as they are" in agent.dry_run(f"{command} && git commit -qam x").reason


def test_files_written_by_a_command_are_claimed(box: Box, repo: Path) -> None:
    """The claim lasts until the commit. Files that are only named, or that Git ignores, are not claimed."""
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    written = "sed -i s/b/B/ src/b.py; cat >new.txt <<'EOF'\nx\nEOF\necho >build.log; false && echo >docs/guide.md"
    assert agent.run(f"{written}; true").ok
    for path in ("src/b.py", "new.txt"):
        assert "is working on" in other.write(path, check=False).refusal
    assert other.write("docs/guide.md").ok and other.write("build.log").ok
    assert agent.run("git add new.txt && git commit -qm written new.txt src/b.py").ok
    assert other.write("src/b.py").ok and other.write("new.txt").ok


TEXTS = [
    'git commit -qm "fix: never git reset --hard; rm src/a.py; git stash" src/b.py',
    "git commit -F - src/b.py <<'EOF'\ndocs: do not\nrm src/a.py\ngit checkout -- .\nEOF",
    "git commit src/b.py -m \"$(cat <<'EOF'\nfix: x > src/a.py\n\nrm -rf src\nEOF\n)\"",
    'echo "rm src/a.py && git clean -fd"; grep -c "git stash" docs/guide.md || true',
    "cat > src/b.py <<'EOF'\necho x > src/a.py\ngit reset --hard\nEOF",
    "# git stash\ntrue",
    "printf '%s\\n' 'a > src/a.py'",
    "python3 - <<'EOF'\nprint('rm src/a.py')\nEOF",
    "[ 1 > 0 ] || [[ a > src/a.py ]]",
]


@pytest.mark.parametrize("command", TEXTS)
def test_commands_inside_quotes_heredocs_and_comments_are_ignored(box: Box, repo: Path, command: str) -> None:
    """A here-document that is fed to a shell is still checked."""
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok
    claim(box, "ana", "src/a.py", cwd=repo)
    box.write("src/a.py", cwd=repo)
    assert agent.dry_run(command).reason == FREE
    assert "ana" in agent.dry_run("bash <<'EOF'\necho x > src/a.py\nEOF").reason


def test_git_clean_may_not_remove_the_agent_hooks_settings(box: Box, repo: Path) -> None:
    """Git ignores that file, and without it the other agents would run unchecked."""
    agent = SimulatedAgent(box, repo)
    box.done("synapse-git", "agents", "install", "claude", cwd=repo)
    claim(box, "ana", "src/a.py", cwd=repo)
    assert ".claude/settings.local.json, which holds the guard's agent hooks" in agent.dry_run("git clean -fdx").reason
    assert agent.dry_run("git clean -fdx -e .claude").reason == FREE


def test_files_generated_during_a_command_belong_to_its_agent(box: Box, repo: Path) -> None:
    """The agent may commit or discard them."""
    agent = SimulatedAgent(box, repo)
    assert agent.run("echo 1 | tee lock.json src/b.py; mkdir gen; echo 1 >gen/a.py; echo 1 >.env").ok
    assert agent.dry_run("git clean -fdx && git reset --hard").reason == FREE
    box.write("docs/guide.md", cwd=repo)
    assert "user's uncommitted edits in docs/guide.md" in agent.dry_run("git stash -u").reason
    assert agent.run("git add -- lock.json gen src && git commit -qm generated -- lock.json gen src").ok


def test_a_refusal_lists_all_obstacles_at_once(box: Box, repo: Path) -> None:
    """It names others' claims and the user's edits, and offers a command for the agent's own files."""
    agent = SimulatedAgent(box, repo)
    claim(box, "ana", "src/a.py", cwd=repo)
    for path in ("src/a.py", "docs/guide.md"):
        box.write(path, cwd=repo)
    assert agent.write("src/b.py").ok
    for found in (agent.dry_run("git add -A && git commit -qm all").reason, agent.dry_run("git reset --hard").reason):
        assert "ana has claimed" in found and "docs/guide.md" in found and "-- src/b.py" in found
    assert agent.run("git commit -qm own -- src/b.py").ok


def test_a_resumed_session_still_owns_its_work(box: Box, repo: Path) -> None:
    """`claude --continue` resumes a session. Meanwhile, others need approval to stash that work."""
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert other.dry_run("true").reason == FREE and agent.write("src/b.py").ok and agent.run("echo 1 >generated").ok
    agent.end_session()
    assert "which has ended)" in other.dry_run("git stash -u").question
    assert agent.run("git add -A && git commit -qm 'gone on'").ok


def test_an_agent_without_hooks_may_commit_any_unclaimed_file(box: Box, repo: Path) -> None:
    """Without hooks, the hub cannot know what the agent wrote."""
    box.write("src/b.py", cwd=repo)
    unheard = {"CLAUDECODE": "1", "CLAUDE_CODE_SESSION_ID": "unheard"}
    box.done("git", "commit", "-qam", "all", cwd=repo, env=unheard)


def test_an_agent_may_finish_the_users_rebase(box: Box, repo: Path) -> None:
    """The stopped rebase includes files that the agent never touched. Other edits stay out."""
    for branch, text in (("side", "side\n"), ("main", "main\n")):
        box.done("git", "switch", "-q", branch, cwd=repo)
        box.write("src/a.py", text, cwd=repo)
        box.write(f"{branch}.txt", cwd=repo)
        box.done("git", "add", "-A", cwd=repo)
        box.done("git", *PAST, "commit", "-qm", branch, cwd=repo)
    assert box.git("rebase", "side", cwd=repo).code
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/a.py", "both\n").ok
    box.write("docs/guide.md", cwd=repo)
    refused = agent.run("git add -A && GIT_EDITOR=true git rebase --continue", check=False).result
    assert refused.code and "user's uncommitted edits in docs/guide.md" in refused.text
    box.done("git", "reset", "-q", "docs/guide.md", cwd=repo)
    assert agent.run("GIT_EDITOR=true git commit -q").ok


def _diverge(box: Box, repo: Path) -> None:
    """Have ``main`` and ``side`` conflict in src/a.py."""
    for branch in ("side", "main"):
        box.done("git", "switch", "-q", branch, cwd=repo)
        box.write("src/a.py", f"{branch}\n", cwd=repo)
        box.done("git", *PAST, "commit", "-qam", branch, cwd=repo)


def test_an_agent_cannot_accidentally_commit_or_abort_the_users_merge(box: Box, repo: Path) -> None:
    """It may not commit the conflict markers, or abort a half-resolved merge.

    It may commit the merge after it has resolved the conflict itself.
    """
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    assert box.git("merge", "side", cwd=repo).code
    assert agent.write("src/b.py").ok
    for command in ("git add -A && git commit -qm b", "git commit -qam b"):
        assert "user's uncommitted edits in src/a.py" in agent.dry_run(command).reason
    assert agent.dry_run("git merge --abort").reason == FREE
    box.write("src/a.py", "half resolved\n", cwd=repo)
    for command in ("git merge --abort", "git reset -q --merge"):
        assert "src/a.py" in agent.dry_run(command).reason
    box.done("git", "checkout", "--merge", "src/a.py", cwd=repo)
    assert agent.write("src/a.py", "both\n").ok
    assert agent.run("git add -A && git commit -qm merged").ok
    assert box.git("merge", "side~1", cwd=repo).code == 0


def test_an_agent_may_abort_its_own_merge(box: Box, repo: Path) -> None:
    """This holds even if the user has edited another file meanwhile."""
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    assert agent.run("git merge -q side || true").ok
    box.write("docs/guide.md", cwd=repo)
    assert (
        "user's uncommitted edits in docs/guide.md" in agent.dry_run("git add docs src; git commit -qm merged").reason
    )
    assert agent.run("git merge --abort").ok


def test_a_refused_commit_leaves_the_index_as_it_was(box: Box, repo: Path) -> None:
    """Otherwise `git add -A` would stage all of a file that the user has staged only in part."""
    agent = SimulatedAgent(box, repo)
    box.write("src/a.py", "staged\n", cwd=repo)
    box.done("git", "add", "src/a.py", cwd=repo)
    box.write("src/a.py", "not yet\n", cwd=repo)
    assert agent.write("src/b.py").ok
    assert "src/a.py" in agent.dry_run("git add -A && git commit -qm b").reason
    assert box.done("git", "status", "--porcelain", cwd=repo) == "MM src/a.py\n M src/b.py\n"


def test_a_resumed_session_may_still_edit_the_worktree_it_created(box: Box, repo: Path) -> None:
    """Another agent may edit that worktree only after a `cd` into it."""
    agent, linked = SimulatedAgent(box, repo), f"{repo}-linked"
    assert agent.run(f"git worktree add -q {linked} -b feature-{repo.name}").ok
    assert agent.write(f"{linked}/src/a.py").ok
    agent.end_session()
    other = SimulatedAgent(box, repo)
    other.start_session()
    assert "is in another worktree" in other.write(f"{linked}/src/b.py", check=False).refusal
    assert agent.write(f"{linked}/src/b.py").ok
    assert other.run(f"cd {linked}").ok and other.write(f"{linked}/docs/guide.md").ok


@reads_advice
def test_the_users_ignored_files_are_protected(box: Box, repo: Path) -> None:
    """Git could not restore them. Wholly ignored directories count as build output, and may be removed."""
    agent = SimulatedAgent(box, repo)
    for path in (".env", "build/app.js"):
        os.utime(box.write(path, cwd=repo), (1, 1))
    assert "the user's .env, which" in agent.dry_run("rm .env").reason
    assert "ls -l -- .env" in agent.dry_run("rm .env").reason
    assert agent.dry_run("rm -rf build").reason == agent.dry_run("rm build/app.js").reason == FREE


@reads_advice
def test_a_refused_autostash_pull_does_not_advise_discarding_work(box: Box, repo: Path) -> None:
    """The refusal offers a pull without the stash, which is allowed."""
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok
    box.write("docs/guide.md", cwd=repo)
    assert "git checkout HEAD" not in agent.dry_run("git pull --rebase --autostash").reason
    way = "git pull --ff-only --no-rebase --no-autostash"
    assert way in agent.dry_run("git pull --rebase --autostash").reason
    assert agent.dry_run(way).reason == FREE


def test_the_users_edit_during_a_test_run_stays_the_users(box: Box, repo: Path) -> None:
    """Tests write new reports, which are the agent's, but no tracked files.

    Another command, such as plain `make`, may have written a tracked file too.
    """
    agent = SimulatedAgent(box, repo)
    for command in ("make test", "make"):
        assert agent.begin_command(command).text == FREE
        box.write("docs/guide.md", f"during {command}\n", cwd=repo)
        box.write("report.xml", cwd=repo)
        agent.end()
        said = agent.dry_run("git stash -u").reason
        assert ("user's uncommitted edits in docs/guide.md" in said) == (
            command == "make test"
        ) and "report.xml" not in said.partition("\n")[0]
        box.done("git", "reset", "-q", "--hard", cwd=repo)


def test_a_commit_releases_the_claim_of_an_unreported_edit(box: Box, repo: Path) -> None:
    """An interrupted agent sends no hook after its edit, and commits later."""
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert agent.begin_edit(repo / "src/a.py", "write").text == FREE
    box.write("src/a.py", "mine\n", cwd=repo)
    assert agent.run("git commit -qm done src/a.py").ok and other.write("src/a.py").ok


def test_an_unedited_worktree_belongs_to_the_agent_that_created_it(box: Box, repo: Path) -> None:
    """This still holds after the session has ended and is resumed."""
    agent, linked = SimulatedAgent(box, repo), f"{repo}-mine"
    assert agent.run(f"git worktree add -q {linked} -b mine-{repo.name}").ok
    agent.end_session()
    SimulatedAgent(box, repo).start_session()
    assert agent.write(f"{linked}/new.txt").ok


def test_a_commit_that_loses_a_race_is_advised_to_retry(box: Box, repo: Path) -> None:
    """It appears to revert the other commit. The agent must not be advised to add that commit's files."""
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/b.py").ok
    box.write("src/a.py", cwd=repo)
    box.done("git", "add", "src/a.py", cwd=repo)
    other = box.done("sh", "-c", "git commit-tree -p HEAD -m other $(git write-tree)", cwd=repo)
    box.write(".git/hooks/pre-commit", f'#!/bin/sh\nrm "$0"; git update-ref HEAD {other}', cwd=repo).chmod(0o755)
    refused = agent.run("git commit -qm own -- src/b.py", check=False).result
    assert refused.code and "Run the same command again" in refused.text
    assert agent.run("git commit -qm own -- src/b.py").ok
    assert box.done("git", "log", "--format=%s", "-2", cwd=repo) == "own\nother\n"


@pytest.mark.parametrize("command", ["git merge -m both side", "git cherry-pick side", "git revert --no-edit side"])
def test_a_conflicting_merge_is_refused_while_others_work(box: Box, repo: Path, command: str) -> None:
    """Git would let nobody commit until the conflict is resolved.

    Resolving it in a new worktree works, as the refusal advises, and a clean merge is allowed.
    """
    agent, other, linked = SimulatedAgent(box, repo), SimulatedAgent(box, repo), f"{repo}-resolved"
    _diverge(box, repo)
    assert agent.dry_run(command).reason == FREE and other.write("src/b.py").ok
    assert "would stop at a conflict in src/a.py" in agent.dry_run(command).reason
    assert agent.dry_run("git merge -X theirs side").reason == agent.dry_run("git revert HEAD").reason == FREE
    assert agent.run(f"git worktree add -q {linked} -b resolved").ok and agent.run(f"cd {linked}; ! {command}").ok
    assert agent.write(f"{linked}/src/a.py", "both\n").ok and agent.run(f"git -C {linked} commit -qam both").ok
    assert agent.run("git merge -q --ff-only resolved").ok and other.run("git commit -qam other").ok


def test_a_commit_releases_its_claim_despite_a_lagging_index(box: Box, repo: Path) -> None:
    """Git moves HEAD before it writes the index, and the hub may look in between."""
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert agent.write("src/a.py").ok
    pause = '#!/bin/sh\n[ "$1" != committed ] || [ ! -f .git/index.lock ] || sleep 0.5\n'
    box.write(".git/hooks/reference-transaction", pause, cwd=repo).chmod(0o755)
    assert agent.run("git commit -qm done src/a.py").ok and other.write("src/a.py").ok


def test_a_declined_command_is_not_credited_with_later_edits(box: Box, repo: Path) -> None:
    """No hook reports its end. What the user writes before the agent's next call stays the user's."""
    agent = SimulatedAgent(box, repo)
    assert agent.begin_command("npm run deploy").text == FREE
    until_files_are_newer(box)
    box.write("docs/guide.md", cwd=repo)
    assert "user's uncommitted edits in docs/guide.md" in agent.dry_run("git reset --hard").reason


def test_edits_during_a_permission_prompt_are_not_the_commands(box: Box, repo: Path) -> None:
    """Claude Code reports afterwards how long the command really ran."""
    agent = SimulatedAgent(box, repo)
    assert agent.begin_command("make generate").text == FREE
    until_files_are_newer(box)
    box.write("docs/guide.md", cwd=repo)
    time.sleep(2.1)  # a hook may come two seconds after its tool
    box.write("src/a.py", cwd=repo)
    agent.end(duration_ms=10)
    assert "the user's uncommitted edits in docs/guide.md." in agent.dry_run("git reset --hard").reason


def test_staging_then_discarding_the_users_new_file_is_stopped(box: Box, repo: Path) -> None:
    """Neither command alone would remove the untracked file."""
    agent = SimulatedAgent(box, repo)
    box.write("notes.txt", cwd=repo)
    for command in ("git reset --hard", "git stash"):
        assert "user's uncommitted edits in notes.txt" in agent.dry_run(f"git add -A && {command}").reason
        assert (
            agent.dry_run(f"git add -u && {command}").reason
            == agent.dry_run(f"git add src && {command}").reason
            == FREE
        )


def test_a_rebase_abort_may_not_discard_the_users_edit(box: Box, repo: Path) -> None:
    """Unlike `git merge --abort`, it resets every file."""
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    assert agent.run("! git rebase side").ok and agent.dry_run("git rebase --abort").reason == FREE
    box.write("docs/guide.md", cwd=repo)
    assert "user's uncommitted edits in docs/guide.md" in agent.dry_run("git rebase --abort").reason


def test_a_command_does_not_write_into_the_worktree_of_others(box: Box, repo: Path) -> None:
    """An agent in the main checkout may prepare a worktree that nobody uses yet."""
    linked = Path(f"{repo}-other")
    box.done("git", "worktree", "add", "-q", linked, cwd=repo)
    assert SimulatedAgent(box, repo).dry_run(f"cp src/a.py {linked}/.env").reason == FREE
    assert (
        f"edit {linked}/src/a.py instead"
        in SimulatedAgent(box, linked).dry_run(f"cd {repo} && sed -i s/a/b/ src/a.py").reason
    )
    assert "is in another worktree" in SimulatedAgent(box, repo).dry_run(f"echo >{linked}/src/a.py").reason


def test_committing_the_users_file_then_rebasing_is_allowed(box: Box, repo: Path) -> None:
    """No uncommitted work is left when HEAD moves, unless the commit leaves out a file."""
    agent, line = SimulatedAgent(box, repo), "git add docs/guide.md && git commit -m asked && git rebase side"
    box.write("docs/guide.md", cwd=repo)
    assert agent.dry_run(line).reason == FREE
    box.write("src/a.py", cwd=repo)
    assert "uncommitted edits in src/a.py" in agent.dry_run(line.replace("rebase", "switch")).reason


def test_a_file_that_is_staged_after_the_commit_still_counts_as_uncommitted(box: Box, repo: Path) -> None:
    box.write("src/a.py", cwd=repo)
    agent = SimulatedAgent(box, repo)
    assert agent.dry_run("git add src/a.py && git commit -m asked && git switch side").reason == FREE
    staged_last = "git commit --allow-empty -m asked && git add src/a.py && git switch side"
    assert "uncommitted edits in src/a.py" in agent.dry_run(staged_last).reason


def test_a_command_may_take_over_an_ended_sessions_work(box: Box, repo: Path) -> None:
    """An edit tool may do the same."""
    gone, agent = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert gone.write("src/a.py").ok and gone.end_session().text == FREE
    assert agent.run("sed -i s/mine/ours/ src/a.py").ok and agent.run("git commit -qam finished").ok


def test_committing_the_other_files_releases_an_ignored_file(box: Box, repo: Path) -> None:
    """No commit will ever contain the ignored file itself."""
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert agent.write(".env").ok and agent.write("src/a.py").ok
    assert "is working on" in other.write(".env", check=False).refusal
    assert agent.run("git commit -qam done").ok
    assert other.dry_run("git switch side").reason == FREE
    assert other.write(".env").ok


def test_an_agent_is_notified_of_a_commit_that_bypassed_the_hooks(box: Box, repo: Path) -> None:
    """An editor's built-in Git can make such a commit."""
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/a.py").ok
    box.done("git", *PAST, "commit", "-qam", "unasked", cwd=repo)
    assert "Somebody has committed src/a.py" in agent.end_edit("none").text


@pytest.mark.parametrize("new", [1, 60])
@pytest.mark.parametrize(("advice", "left"), [("Commit only your own", " M docs/guide.md\n"), ("If you were", "")])
@reads_advice
def test_the_commands_in_a_refusal_work(box: Box, repo: Path, new: int, advice: str, left: str) -> None:
    """The agent is in a subdirectory, has renamed a file, and has new files that are not staged."""
    agent = SimulatedAgent(box, repo / "src")
    box.write("docs/guide.md", cwd=repo)
    assert agent.run(f'git mv b.py c.py; for n in $(seq {new}); do echo >"new $n"; done').ok
    (line,) = [
        line for line in agent.dry_run("git add -A && git commit -m all").reason.splitlines() if line.startswith(advice)
    ]
    assert agent.run(f"export GIT_EDITOR='echo own >'; {line.partition(':')[2]}").ok
    assert box.done("git", "status", "--porcelain", cwd=repo) == left


def test_a_stale_index_is_not_treated_as_somebodys_work(box: Box, repo: Path) -> None:
    """Of two concurrent commits, the second may write the index as it was before the first."""
    box.write("src/a.py", cwd=repo)
    box.done("git", *PAST, "commit", "-qam", "first", cwd=repo)
    box.done("git", "read-tree", "HEAD^", cwd=repo)
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/a.py").ok and agent.run("git commit -qam mine").ok


@pytest.mark.parametrize(
    ("begin", "end"),
    [
        ("merge", "git merge --abort"),
        ("cherry-pick", "git cherry-pick --abort"),
        ("merge", "git commit --no-edit"),
        ("rebase", "GIT_EDITOR=true git rebase --continue"),
    ],
)
@reads_advice
def test_a_file_staged_by_mistake_during_a_conflict_survives(box: Box, repo: Path, begin: str, end: str) -> None:
    """The file is neither discarded nor committed, and the refusal says how to continue without it."""
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    assert agent.run(f"! git {begin} side").ok and agent.write("src/a.py", "both\n").ok
    box.write("notes.txt", cwd=repo)
    if "--abort" in end:
        assert "user's uncommitted edits in notes.txt" in agent.dry_run(f"git add -A && {end}").reason
    assert agent.run("git add -A").ok
    ended = agent.run(f"! {end} 2>.git/said", check=False)
    assert ended.refusal or ended.ok
    refused = ended.refusal or (repo / ".git/said").read_text()
    (way,) = [line.partition(":")[2] for line in refused.splitlines() if line.startswith("Unstage that work")]
    assert agent.run(way).ok and agent.run(end).ok
    assert box.done("git", "status", "--porcelain", cwd=repo) == "?? notes.txt\n"


def test_an_ignored_file_the_user_writes_mid_session_is_protected(box: Box, repo: Path) -> None:
    agent = SimulatedAgent(box, repo)
    assert agent.write(".env").ok and agent.dry_run("git clean -fdX").reason == FREE
    os.utime(box.write("src/.env", cwd=repo), (0, time.time() + 60))
    assert "the user's src/.env, which" in agent.dry_run("git clean -fdX").reason


def test_an_agent_is_not_notified_of_a_switch_that_it_reverted(box: Box, repo: Path) -> None:
    one, two = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert two.run("ls").ok and one.run("git switch -q side").ok
    assert two.begin_command("git switch main").text == FREE
    box.done("git", "switch", "-q", "main", cwd=repo)
    assert two.end().told == FREE
    assert "is on main now" in one.end_edit("none").text


def test_taking_one_side_of_a_conflict_is_no_loss_of_work(box: Box, repo: Path) -> None:
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    assert agent.write("src/a.py").ok and agent.run("git commit -qam mine").ok
    assert agent.run("! git merge side").ok and agent.run("git checkout --ours src/a.py").ok
    command = "git add src/a.py && git commit -q --no-edit"
    assert agent.begin_command(command).text == FREE
    box.done("bash", "-c", command, cwd=repo, env=agent.shell_env)
    assert agent.end().told == FREE


def test_changes_staged_by_a_merge_do_not_block_its_abort(box: Box, repo: Path) -> None:
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    box.done("git", "merge", "--no-commit", "-Xtheirs", "side", cwd=repo)
    until_files_are_newer(box)
    assert agent.run("git merge --abort").ok
    assert box.done("git", "status", "--porcelain", cwd=repo) == ""


def _user_edits_a_merged_file(box: Box, repo: Path, verb: str, name: str = "src/b.py") -> SimulatedAgent:
    """Stop ``git <verb> side`` at a conflict, and return the agent, which has resolved it.

    The user then appends to ``name``, a file that was merged cleanly.
    """
    agent = SimulatedAgent(box, repo)
    box.write("src/b.py", "brought\n", cwd=repo)
    _diverge(box, repo)
    (repo / "src/b.py").rename(repo / name)
    box.done("git", "add", "src", cwd=repo)
    box.done("git", *PAST, "commit", "-q", "--amend", "--no-edit", cwd=repo)
    assert agent.run(f"! git {verb} side").ok and agent.write("src/a.py", "both\n").ok and agent.run("git status").ok
    until_files_are_newer(box)
    box.write(name, "brought\nunfinished\n", cwd=repo)
    until_files_are_newer(box)
    return agent


@pytest.mark.parametrize("verb", ["merge", "cherry-pick"])
def test_the_users_edit_of_a_merged_file_stays_out_of_the_commit(box: Box, repo: Path, verb: str) -> None:
    agent = _user_edits_a_merged_file(box, repo, verb)
    assert "user's uncommitted edits in src/b.py" in agent.dry_run("git add -A && git commit -qm merged").reason
    assert agent.run("git add src/a.py && git commit -qm merged").ok
    assert box.done("git", "show", "HEAD:src/a.py", "HEAD:src/b.py", cwd=repo) == "both\nbrought\n"
    assert (repo / "src/b.py").read_text() == "brought\nunfinished\n"


@pytest.mark.parametrize("name", ["src/b.py", "src/renamed.py"])
@reads_advice
def test_a_refusal_never_advises_unstaging_a_merged_file(box: Box, repo: Path, name: str) -> None:
    """The commit would lack the file's change, and Git would still count it as merged."""
    agent = _user_edits_a_merged_file(box, repo, "merge", name)
    refused = agent.dry_run("git add -A && git commit -qm merged").reason
    assert f"user's uncommitted edits in {name}" in refused and "reset" not in refused
    assert agent.run(refused.rpartition(":  ")[2].splitlines()[0]).ok and agent.run("git commit -qam merged").ok
    assert box.done("git", "show", f"HEAD:{name}", cwd=repo) == "brought\nunfinished\n"


def test_an_agent_may_format_and_commit_the_users_merge(box: Box, repo: Path) -> None:
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    box.done("git", "merge", "--no-commit", "-Xtheirs", "side", cwd=repo)
    box.write(".git/format", "echo formatted >src/a.py\n", cwd=repo)
    until_files_are_newer(box)
    assert agent.run(". .git/format").ok and agent.run("git add -A && git commit -qm merged").ok


@reads_advice
def test_the_users_edit_of_a_merged_file_survives_the_abort(box: Box, repo: Path) -> None:
    agent = _user_edits_a_merged_file(box, repo, "merge")
    assert agent.run("git add -A").ok
    why, way = agent.dry_run("git merge --abort").reason.splitlines()
    assert why.endswith("git merge --abort would discard the user's uncommitted edits in src/b.py.")
    assert agent.run(way.rpartition(":  ")[2]).ok and agent.run("git merge --abort").ok
    assert (repo / "src/b.py").read_text() == "brought\nunfinished\n"


@pytest.mark.parametrize("end", ["git rebase --abort", "git add -A && git -c core.editor=true rebase --continue"])
def test_an_agent_is_not_warned_of_its_own_rebase(box: Box, repo: Path, end: str) -> None:
    agent = SimulatedAgent(box, repo)
    _diverge(box, repo)
    assert agent.run("! git rebase side").ok and agent.write("src/a.py", "both\n").ok and agent.run(end).ok
    assert "changed under you" not in box.done("synapse-git", "inbox", cwd=repo, env=agent.shell_env)


def test_a_loss_through_an_unresolvable_pathspec_is_reported_and_recoverable(box: Box, repo: Path) -> None:
    agent = SimulatedAgent(box, repo)
    file = box.write("docs/guide.md", "by hand\n", cwd=repo)
    assert agent.dry_run('git clean -fd "$X"; git stash push -- "$X"; git stash pop').reason == FREE
    assert "docs/guide.md" in agent.dry_run('git restore "$X" docs').reason
    assert agent.begin_command('git checkout -- "$X"').ok
    box.done("git", "checkout", "--", "docs", cwd=repo, env=agent.shell_env)
    assert "synapse-git recover" in agent.end().told
    box.done("synapse-git", "recover", "docs/guide.md", cwd=repo)
    assert file.read_text() == "by hand\n"


def test_wildcards_and_listings_do_not_count_as_naming_a_file(box: Box, repo: Path) -> None:
    earlier, agent = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert earlier.write("src/a.py").ok and earlier.end_session().text == FREE
    for command in ("git checkout -- src/*.py", "git restore $(git diff --name-only)"):
        assert "left by an earlier session" in agent.dry_run(command).reason
    assert agent.run("git restore src/a.py").ok
    box.write("docs/guide.md", cwd=repo)
    assert (
        "user's uncommitted edits in docs/guide.md"
        in agent.dry_run("git add $(git diff --name-only) && git commit -m x").reason
    )
