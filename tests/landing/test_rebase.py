"""`land --rebase BASE` updates the current branch. In the caller's own worktree it can stop at a conflict."""

import pytest

from tests.landing.rebases import REBASE, change, commit, conflict, rebase, upstream, working


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


def test_rebase_lists_new_commits_and_keeps_changelog_entries_and_edits(project, cart):
    commit(project, cart, "echo '- mine' >>NEWS")
    upstream(project, f"echo '- theirs' >>NEWS; {change(1, 'theirs')}")
    project.sh("echo edit >>n", cart)
    before = project.at("cart")
    plan = rebase(project, cart, "origin/main", "--dry-run")
    assert (plan["status"], [one["subject"] for one in plan["commits"]]) == ("planned", ["theirs"])
    assert project.at("cart") == before

    printed = project.sh(REBASE, cart)
    assert printed.startswith("rebased cart on origin/main")
    assert f"new: {project.at('origin/main')[:7]}" in printed
    assert project.at("cart^") == project.at("origin/main")
    assert project.sh("cat NEWS; git diff --numstat; git stash list", cart) == "- old\n- theirs\n- mine\n1\t0\tn"
    assert project.sh(REBASE, cart).startswith("cart is already up to date with ")


def test_a_local_base_is_not_moved_and_fork_point_is_not_used(project, cart):
    """The branch keeps a commit that it got from main, although main has since dropped that commit."""
    project.commit("echo handed >handed")
    project.sh("git reset -q --hard main; git branch -qu main", cart)
    project.sh("git reset -q --hard HEAD^")
    project.commit("echo other >other")
    main = project.at("main")
    assert rebase(project, cart, "main")["status"] == "landed"
    assert project.at("main") == project.at("cart^") == main
    assert "handed" in project.files("cart")


def test_shared_commits_long_lived_branches_and_bad_arguments_are_refused(project, cart):
    commit(project, cart, "echo mine >mine")
    project.sh("git push -q origin cart cart:other", cart)
    upstream(project, "echo theirs >theirs")
    before = project.at("cart main")
    assert "pushed to origin/cart" in rebase(project, cart)["detail"]
    assert "long-lived" in rebase(project, project.root, "cart")["detail"]
    for words in ([], ["nothing"], ["main", "cart"], ["main", "--pr"], ["--all"]):
        assert project.land("--rebase", *words, cwd=cart).code == 2
    assert project.at("cart main") == before
    assert rebase(project, project.root)["status"] == "landed"


def test_a_conflict_stops_in_place_and_reruns_say_what_is_missing(project, cart):
    conflict(project, cart)
    commit(project, cart, "echo '- mine' >>NEWS", "entry")
    upstream(project, "echo '- theirs' >>NEWS")
    project.sh("git config color.ui always; git config core.editor false")
    stopped = project.land("--rebase", "origin/main", cwd=cart)
    assert stopped.code == 1
    assert "|    9: 9\n  |   10: <<<<<<< HEAD\n  |   11: theirs\n  |   12: =======\n  |   13: mine\n" in stopped.text
    assert "\x1b" not in stopped.text

    assert rebase(project, cart)["detail"] == "conflict markers are left in n:10"
    project.sh("git add n", cart)
    assert rebase(project, cart)["detail"] == "conflict markers are left in n:10"
    project.sh(f"seq 20 >n; {change(10, 'both')}", cart)
    assert rebase(project, cart)["detail"] == "your resolution is not staged in n"
    assert "on origin/main is unfinished" in rebase(project, cart, "main")["detail"]

    upstream(project, "echo later >later")
    (printed,) = [line for line in stopped.text.splitlines() if "git add" in line]
    project.sh(printed, cart / "src")
    assert project.at("cart~2") == project.at("origin/main")
    assert project.sh("cat NEWS; git log -2 --format=%s", cart) == "- old\n- theirs\n- mine\nentry\nmine"


@pytest.mark.parametrize("base", ["origin/main", "main"])
def test_commit_advises_rerunning_the_stopped_rebase(project, cart, base):
    """Following that advice keeps the changelog entries of both sides."""
    conflict(project, cart)
    commit(project, cart, "echo '- mine' >>NEWS", "entry")
    upstream(project, "echo '- theirs' >>NEWS")
    project.sh("git merge -q --ff-only origin/main")
    agent = working(project, cart)
    agent.run(f"synapse-git land --rebase {base}", check=False)
    agent.write("n", "both\n")
    refusal = agent.run("synapse-git commit -m resolved", check=False).result
    printed = refusal.err.partition("Finish it first: ")[2].strip()
    assert (refusal.code, printed) == (4, f"git add :/n && synapse-git land --rebase {base}")
    agent.run(printed)
    assert project.sh("cat NEWS; git log -2 --format=%s", cart) == "- old\n- theirs\n- mine\nentry\nmine"
    agent.exit()


def test_rerunning_the_whole_command_line_keeps_the_conflicting_commits_message(project, cart):
    conflict(project, cart)
    agent = working(project, cart)
    agent.write("second")
    line = f"git add -A && git commit -qm second && {REBASE}"
    agent.run(line, check=False)
    agent.write("n", "both\n")
    assert agent.run(line).told == ""
    assert project.sh("git log -3 --format=%s; cat n", cart) == "second\nmine\ntheirs\nboth"
    agent.exit()


def test_an_agent_may_abort_and_needs_approval_only_if_configured(project, cart):
    """The setting is the one that makes a pull need approval."""
    conflict(project, cart)
    agent, before = working(project, cart), project.at("cart")
    agent.run(REBASE, check=False)
    assert agent.run("git rebase --abort").reason == ""
    assert project.at("cart") == before
    project.sh("git config synapse.land.agents ask")
    assert "needs the user's yes" in agent.run(REBASE, check=False).result.text
    assert project.status(cart).startswith("## cart")
    assert "<<<<<<<" in agent.run(REBASE, yes=True, check=False).result.text
    agent.write("n", "both\n")
    agent.run(f"git add -u && {REBASE}")
    assert project.at("cart^") == project.at("origin/main")
    agent.exit()


def test_an_unresolvable_changelog_conflict_works_with_gits_abort_and_continue(project, cart):
    commit(project, cart, "echo '- mine' >>NEWS")
    upstream(project, "printf '# 1.0\\n- theirs\\n' >>NEWS")
    before = project.at("cart")
    assert "   6: - mine" in rebase(project, cart)["output"]
    project.sh("git rebase --abort", cart)
    assert project.at("cart") == before
    rebase(project, cart)
    project.sh("echo both >NEWS; git add NEWS; GIT_EDITOR=true git rebase --continue", cart)
    assert rebase(project, cart)["status"] == "already"


def test_a_rebase_started_by_somebody_else_is_not_continued(project, cart):
    conflict(project, cart)
    project.sh("! git rebase origin/main; echo both >n; git add n", cart)
    assert rebase(project, cart, agent="ann")["reason"] == "busy"
    project.sh("git rebase --abort", cart)
    assert rebase(project, cart, agent="ann")["reason"] == "conflict"
    project.sh("echo both >n; git add n", cart, agent="ann")
    assert rebase(project, cart, agent="bob")["reason"] == "busy"
    assert rebase(project, cart, "origin/main", "--dry-run", agent="ann")["status"] == "planned"
    assert rebase(project, cart, agent="ann")["status"] == "landed"


@pytest.mark.parametrize("successor", ["session", "person"])
def test_others_may_continue_the_rebase_of_an_ended_session(project, cart, successor):
    conflict(project, cart)
    first = working(project, cart)
    first.run(REBASE, check=False)
    first.write("n", "both\n")
    first.exit()
    if successor == "person":
        project.sh(f"git add -u && {REBASE}", cart)
    else:
        second = working(project, cart)
        second.run(f"git add -u && {REBASE}")
        second.exit()
    assert project.at("cart^") == project.at("origin/main")


def test_the_advice_works_after_selecting_the_checkout_with_dash_c(project, cart):
    conflict(project, cart)
    stopped = project.box.synapse("-C", str(cart), "land", "--rebase", "origin/main", cwd=project.root)
    project.sh("echo both >../cart/n; echo edit >>NEWS")
    before = project.status()
    (printed,) = [line for line in stopped.text.splitlines() if " add :/n" in line]
    project.sh(printed)
    assert project.at("cart^") == project.at("origin/main")
    assert project.status() == before


def test_a_lone_conflict_marker_blocks_until_the_printed_override_is_run(project, cart):
    conflict(project, cart)
    agent = working(project, cart)
    agent.run(REBASE, check=False)
    agent.write("n", "Title\n=======\n")
    refusal = agent.run(f"git add -u && {REBASE}", check=False).result.text
    assert "markers are left in n:2" in refusal
    agent.run(refusal.partition("Then: ")[2].splitlines()[0])
    assert project.at("cart^") == project.at("origin/main")
    agent.exit()


def test_committed_conflict_markers_block_the_rebase(project, cart):
    conflict(project, cart)
    rebase(project, cart)
    project.sh("git commit -qam mine", cart)
    assert rebase(project, cart)["detail"] == "conflict markers are left in n:10"


def test_an_edit_of_another_file_is_not_called_a_resolution(project, cart):
    conflict(project, cart)
    rebase(project, cart)
    project.sh("echo both >n; echo edit >>NEWS", cart)
    assert rebase(project, cart)["detail"].startswith("Git cannot go on with unstaged edits in NEWS")


def test_secret_and_binary_files_are_named_without_their_lines(project, cart):
    project.sh("git config filter.crypt.clean cat; echo 'vault filter=crypt' >.git/info/attributes")
    script = "echo KEY=$side >.env; echo KEY=$side >vault; printf 'a\\0%s' $side >image"
    commit(project, cart, f"side=mine; {script}")
    upstream(project, f"side=theirs; {script}")
    outcome = rebase(project, cart)
    assert outcome["paths"] == [".env", "image", "vault"]
    assert "KEY" not in str(outcome)
    assert "may be binary" in str(outcome["output"])


@pytest.mark.parametrize("obstacle", ["first checkout", "edit", "detached edit", "agent"])
def test_a_conflict_changes_nothing_in_a_shared_or_dirty_checkout(project, cart, obstacle):
    root = project.root if obstacle == "first checkout" else cart
    conflict(project, root)
    if "detached" in obstacle:
        project.sh("git switch -q --detach", root)
    if "edit" in obstacle:
        project.sh("echo edit >>NEWS", root)
    agents = [working(project, root)] if obstacle == "agent" else []
    before = project.status(root)
    outcome = rebase(project, root)
    assert (outcome["reason"], outcome["paths"]) == ("conflict", ["n"])
    assert outcome["fix"].startswith("Nothing has changed")
    assert project.status(root) == before
    for agent in agents:
        agent.exit()


@pytest.mark.parametrize("base", ["origin/main", "main"])
def test_an_agent_reruns_its_command_line_without_questions_or_warnings(project, cart, base):
    project.tests("false")
    neighbour, agent = working(project, project.root), working(project, cart)
    neighbour.write("theirs")
    line = f"git fetch -q; git add -A && git commit -qm mine && synapse-git land --rebase {base}"
    line += " && git push -q origin HEAD:main"
    agent.edit("n", "10\n", "mine\n")
    upstream(project, change(10, "theirs"))
    project.sh("git merge -q --ff-only origin/main")
    agent.heard_by_next_call()

    calls = [agent.run(line, check=False)]
    assert "<<<<<<< HEAD" in calls[0].result.text
    calls += [agent.write("n", "both\n"), agent.run(line)]
    assert project.sh("git log -2 --format=%s origin/main; git show origin/main:n") == "mine\ntheirs\nboth"
    agent.write("more")
    upstream(project, "echo later >later")
    project.sh("git merge -q --ff-only origin/main")
    calls += [agent.run(line), agent.run("true"), agent.event("Stop")]
    assert [call.reason + call.told + call.shown for call in calls] == [""] * len(calls)
    assert project.status(cart) == "## cart...origin/main"
    assert project.sh("synapse-git recover", cart).startswith("No loss")
    assert "landed" not in neighbour.heard_by_next_call()
    neighbour.exit()
    agent.exit()


def test_the_advice_works_when_the_resolution_leaves_nothing_to_commit(project, cart):
    conflict(project, cart)
    stopped = project.land("--rebase", "origin/main", cwd=cart)
    assert "needs no `git commit`" in stopped.text
    (printed,) = [line for line in stopped.text.splitlines() if "git add" in line]
    project.sh(f"git checkout --ours n; {printed}", cart)
    assert project.status(cart) == "## cart...origin/main"
