"""Tests that a symlink cannot replace an ignored folder unapproved, and that nested worktrees are not committed."""

import pytest

from tests.hub.guard.commanding import box, reads_advice, repo, sh, unknown_reader, verdicts, way
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo", "unknown_reader"]

COMMIT_ALL = "git add -A && git commit -qm all"


@pytest.fixture
def data(box, repo):
    """The user's ignored folder."""
    sh(box, repo, "echo 'data/' >>.gitignore; git commit -qam ignore; mkdir data; echo labelled >data/labels.csv")
    return repo / "data"


def committed(box, root):
    return box.git("ls-tree", "-r", "--name-only", "HEAD", cwd=root).out.splitlines()


@pytest.mark.parametrize("name", ["data", "my [env]"])
def test_committing_a_link_to_an_ignored_folder_is_refused_with_advice(box, repo, data, name):
    sh(box, repo, f"mkdir 'my [env]'; echo '*' >'my [env]/.gitignore'; git worktree add -q {repo}-two")
    agent = SimulatedAgent(box, repo.with_name(f"{repo.name}-two"))
    agent.run(f"ln -s '{repo}/{name}' '{name}' && echo new >new.txt")
    refused = agent.run(COMMIT_ALL, check=False)
    assert "as a link that leads out" in refused.text

    agent.run(way(refused.text, "Leave that out"))
    agent.run(COMMIT_ALL)
    assert "new.txt" in committed(box, agent.cwd)
    assert name not in committed(box, agent.cwd)


def test_ordinary_links_and_an_override_are_allowed(box, repo):
    agent = SimulatedAgent(box, repo)
    agent.run(f"ln -s src code && ln -s src/a.py main.py && ln -s {box.home} home && {COMMIT_ALL}")
    assert {"code", "main.py", "home"} <= set(committed(box, repo))

    agent.run(f"ln -s {box.home} build && git add build && rm build")  # no worktree has that ignored folder
    assert "as a link that leads out" in agent.run("git commit -qm build", check=False).text
    agent.run("SYNAPSE_OVERRIDE=wanted git commit -qm build")


@reads_advice
def test_any_command_that_checks_out_the_link_counts_as_removing_the_folder(box, repo, data):
    sh(box, repo, f"git worktree add -q {repo}-two -b two; cd {repo}-two; ln -s {data} data; {COMMIT_ALL}")
    sh(
        box,
        repo,
        f"git worktree remove {repo}-two; git remote add origin .; git update-ref refs/remotes/origin/far two",
    )
    sh(box, repo, "git branch behind; git branch -qu two behind")
    agent = SimulatedAgent(box, repo)
    bringing = ["merge two", "pull . two", "pull origin far", "switch two", "switch far", "switch -c new two"]
    bringing += ["rebase two", "reset --hard two", "cherry-pick two", "cherry-pick main..two"]
    bringing += ["checkout two -- .", "restore --source two 'd*'", "-C src restore -s two ..", "checkout --detach two"]
    bringing += ["checkout -f --detach two", "rebase main two", "rebase --onto two main", "read-tree -u --reset two"]
    bringing += ["switch behind && git pull", "branch new two && git merge new", "reset two && git restore ."]
    for command in bringing:
        assert "the user's data/labels.csv" in agent.dry_run(f"git {command}").question, command
    harmless = ["git merge side", "git switch side", "git reset --soft two", "git switch -c new"]
    harmless += ["git checkout two -- src", "git restore -s two . ':!data'", "git restore --staged -s two ."]
    harmless += ["git checkout --detach two~", "git rebase main side", "git switch behind && git switch - && git pull"]
    assert verdicts(agent, *harmless) == ["allow"] * len(harmless)

    agent.run("git merge -q two", yes=True)
    advice = box.synapse("recover", "data/labels.csv", cwd=repo).err
    sh(box, repo, advice.partition("try again: ")[2])
    box.done("synapse-git", "recover", "data/labels.csv", cwd=repo)
    assert (data / "labels.csv").read_text() == "labelled\n"

    # HEAD has the link now, and the folder is back in its place.
    for command in ("git restore .", "git reset --hard", "git stash"):
        assert "data/labels.csv" in agent.dry_run(command).question, command


def test_a_stash_replaces_the_folder_only_with_a_link_that_was_staged(box, repo, data):
    agent = SimulatedAgent(box, repo)
    agent.run(f"git worktree add -q {repo}-two")
    agent.run(f"ln -s {data} {repo}-two/data")
    there = f"git -C {repo}-two"
    assert "data/labels.csv" in agent.dry_run(f"{there} add -A && {there} stash && git stash pop").question

    agent.run(f"{there} stash -u && ! git stash pop")
    agent.run("! git stash apply")
    assert (data / "labels.csv").exists()

    agent.run(f"{there} stash pop && {there} add -A && {there} stash")
    for command in ("git stash pop", "git stash apply 0", "git stash branch new"):
        assert "data/labels.csv" in agent.dry_run(command).question, command


def test_a_merge_that_only_adds_to_an_ignored_folder_is_allowed(box, repo, data):
    sh(box, repo, "git switch -qc two; touch data/.keep; git add -f data/.keep; git commit -qm keep; git switch -q -")
    SimulatedAgent(box, repo).run("git merge -q two")
    assert (data / "labels.csv").exists()


def test_a_nested_worktree_is_left_out_and_not_called_the_users_edit(box, repo):
    sh(box, repo, "git worktree add -q trees/one")
    agent = SimulatedAgent(box, repo)
    agent.write("new.txt")
    refused = agent.dry_run(COMMIT_ALL)
    assert refused.decision == "deny"
    assert "the worktree trees/one" in refused.reason and "the user's" not in refused.reason

    agent.run(way(refused.reason, "Leave that out"))
    agent.run(COMMIT_ALL)
    assert "trees/one" not in committed(box, repo)


@pytest.mark.parametrize("before", ["true", "git switch -qc other"])
def test_a_stale_index_is_not_mistaken_for_the_users_edits(box, repo, before):
    agent = SimulatedAgent(box, repo)
    agent.write("more.txt")
    sh(box, repo, f"git worktree add -q --detach {repo}-two; cd {repo}-two; echo fix >fix.txt; {COMMIT_ALL}")
    sh(box, repo, f"git -C {repo}-two update-ref refs/heads/main HEAD")
    agent.run(before)
    refused = agent.run("git add more.txt && git commit -qm more", check=False)
    assert "the index was left behind" in refused.text and "the user's" not in refused.text

    agent.run(way(refused.text, "Bring them up to date") + " && git commit -qm more")
    assert {"fix.txt", "more.txt"} <= set(committed(box, repo))


def test_a_stale_index_is_refused_beforehand_where_git_runs_no_hooks(box, repo):
    agent = SimulatedAgent(box, repo, program="gemini")
    agent.dry_run("true")
    sh(box, repo, f"git worktree add -q --detach {repo}-two; cd {repo}-two; echo fix >fix.txt; {COMMIT_ALL}")
    sh(box, repo, f"git -C {repo}-two update-ref refs/heads/main HEAD")
    assert "the index was left behind" in agent.dry_run("git commit -qam more").reason
