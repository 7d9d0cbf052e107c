"""`land --rebase` rewrites a branch's own pushed commits, and nobody else's."""

import pytest

from tests.landing.rebases import REBASE, commit, conflict, rebase, upstream, working

COLLEAGUE = (
    "git -C ../up switch -q cart; git -C ../up commit -q --allow-empty -m colleague; git -C ../up switch -q main"
)


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


def advised_push(text):
    return text.partition("To update the remote branch: ")[2].splitlines()[0]


@pytest.mark.parametrize(
    ("before", "name", "after"),
    [
        ("true", "cart", "true"),
        ("true", "review", "true"),
        ("true", "cart", "echo edit >>n"),
        ("git switch -q --detach", "review", "true"),
    ],
)
def test_an_agent_rebases_its_pushed_commits_and_runs_the_printed_push(project, cart, before, name, after):
    project.sh(before, cart)
    agent = working(project, cart)
    agent.run(f"echo '- mine' >>NEWS && git commit -qam mine && git push -q origin HEAD:refs/heads/{name}; {after}")
    upstream(project, "echo '- theirs' >>NEWS")
    rebased = agent.run(REBASE)
    pushed = agent.run(advised_push(rebased.result.text))
    assert rebased.reason + rebased.told + pushed.reason + pushed.told == ""
    assert project.sh(f"git -C ../up show {name}:NEWS") == "- old\n- theirs\n- mine"
    agent.exit()


def test_the_push_printed_after_a_conflict_cannot_overwrite_newer_commits(project, cart):
    conflict(project, cart)
    printed = project.sh(f"git push -q origin cart; ! {REBASE}; echo both >n; git add n; {REBASE}", cart)
    project.sh(f"{COLLEAGUE}; git fetch -q; ! {advised_push(printed)}", cart)
    assert project.sh("git -C ../up log -1 --format=%s cart") == "colleague"


@pytest.mark.parametrize(
    ("script", "why"),
    [
        (f"{COLLEAGUE}; git pull -q origin cart", "not known to have been made in this clone"),
        (f"{COLLEAGUE}; git fetch -q; git cherry-pick --ff --allow-empty origin/cart", "not known to have been made"),
        (f"{COLLEAGUE}; git fetch -q", "has commits which cart lacks"),
        ("git push -q origin cart:other", "others may build on that"),
        ("git branch lower; git push -q origin :cart lower", "others may build on that"),
        ("git push -q origin :cart cart:develop", "others may build on that"),
        ("git tag v1", "it is tagged"),
        ("git merge -q --no-edit origin/main; git push -q origin cart", "resolved in its merges"),
    ],
)
@pytest.mark.parametrize("pull_rebase", ["true", "false"])
def test_a_merge_is_advised_when_pushed_commits_must_not_be_rewritten(project, cart, script, why, pull_rebase):
    commit(project, cart, "echo '- mine' >>NEWS")
    upstream(project, "echo earlier >earlier")
    project.sh(f"git push -q origin cart; {script}; git config pull.rebase {pull_rebase}", cart)
    upstream(project, "echo '- theirs' >>NEWS")
    before = project.at("cart")
    outcome = rebase(project, cart)
    assert why in outcome["detail"]
    project.sh(outcome["fix"].partition("To merge instead: ")[2], cart)
    assert project.at("cart^1") == before
    assert sorted(project.sh("cat NEWS", cart).splitlines()) == ["- mine", "- old", "- theirs"]


def test_another_agents_pushed_commit_is_rewritten_only_after_its_session_has_ended(project, cart):
    other = working(project, cart)
    other.run("echo his >his && git add his && git commit -qm his && git push -q origin cart")
    other.event("Stop")
    upstream(project, "echo theirs >theirs")
    agent = working(project, cart)
    assert "it has commits of claude" in agent.run(REBASE, check=False).result.text
    other.exit()
    assert advised_push(agent.run(REBASE).result.text)
    agent.exit()


def test_a_rebase_in_the_advised_extra_worktree_can_be_pushed(project, cart):
    conflict(project, cart)
    project.sh("git push -qu origin cart; echo edit >>NEWS", cart)
    rebasing, pushing = (line.partition(":  ")[2] for line in rebase(project, cart)["fix"].splitlines()[1:])
    project.sh(f"! ({rebasing}); cd ../cart-*; echo both >n; git add n; GIT_EDITOR=true git rebase --continue", cart)
    project.sh(pushing, cart)
    assert project.sh("git -C ../up show cart:n") == "both"


def test_the_push_is_printed_even_if_the_next_rebase_is_refused(project, cart):
    conflict(project, cart)
    project.sh(f"git push -q origin cart; ! {REBASE}; echo both >n; git add n; echo mine >later", cart)
    upstream(project, "echo theirs >later")
    outcome = rebase(project, cart)
    assert outcome["reason"] == "in_the_way"
    assert advised_push("\n".join(outcome["notes"])).startswith("git push --force-with-lease=cart:")


def test_land_merges_any_fetched_base_but_not_into_main(project, cart):
    project.sh("git -C ../up switch -qc lower")
    upstream(project, "echo '- theirs' >>NEWS")
    commit(project, cart, "echo '- mine' >>NEWS")
    assert project.outcome("origin/lower", cwd=cart)["status"] == "landed"
    assert project.at("cart^2") == project.at("origin/lower")
    assert project.land("origin/lower").code == 2


def test_squashed_commits_are_left_out_and_not_reported_as_lost(project, cart):
    agent = working(project, cart)
    agent.run("echo 1 >a && git add a && git commit -qm one && echo 2 >a && git commit -qam two")
    agent.run("git push -q origin cart")
    upstream(project, "git merge -q --squash cart; git branch -qD cart")
    agent.run("git fetch -qp; echo 3 >a && git commit -qam three")
    call = agent.run(REBASE)
    assert "merged already, so they are left out" in call.result.text
    assert (call.told, project.sh("git log --format=%s origin/main..cart")) == ("", "three")
    agent.exit()
