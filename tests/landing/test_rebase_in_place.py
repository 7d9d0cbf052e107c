"""In the caller's own clean worktree, `land --rebase` runs `git rebase` in place.

In any other checkout, a conflict changes nothing, and `land` prints how to resolve it.
"""

import subprocess

import pytest

from tests.landing.rebases import REBASE, change, commit, conflict, rebase, upstream, working
from tests.support.waiting import until


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


def printed(text, start):
    """Return ``text`` from the first occurrence of ``start`` to the end of that line."""
    return start + text.partition(start)[2].splitlines()[0]


def hook(project, name, script):
    project.box.write(f".git/hooks/{name}", f"#!/bin/sh\n{script}\n", cwd=project.root).chmod(0o755)
    project.sh("synapse-git install")


def test_the_worktrees_settings_and_hooks_apply(project, cart):
    commit(project, cart, "echo mine >mine")
    upstream(project, "echo theirs >theirs")
    project.sh("git config extensions.worktreeConfig true; git config --worktree user.email work@example.org", cart)
    hook(project, "post-rewrite", "echo rewritten in ${PWD##*/}")
    assert "| rewritten in cart" in rebase(project, cart)["notes"]
    assert project.sh("git log -1 --format=%ce", cart) == "work@example.org"


@pytest.mark.parametrize("landed", ["other", "cart"])
def test_a_rebase_waits_only_for_a_landing_of_the_same_branch(project, cart, landed):
    commit(project, cart, "echo mine >mine")
    upstream(project, "echo theirs >theirs")
    project.branch("other")
    end = cart.parent / "end"
    project.tests(f"until [ -e {end} ]; do sleep 0.1; done")
    with subprocess.Popen(["synapse-git", "land", landed], cwd=project.root, env=project.box.env) as landing:
        try:
            until(project.tested)
            with subprocess.Popen(REBASE.split(), cwd=cart, env=project.box.env, stderr=subprocess.PIPE) as rebasing:
                if landed == "cart":
                    assert b"waiting for the landing" in rebasing.stderr.readline()
                    end.touch()
                rebasing.communicate(timeout=60)
        finally:
            end.touch()
    assert (landing.returncode, rebasing.returncode) == (0, 0)
    assert project.at("cart^") == project.at("origin/main")


def test_a_hook_that_refuses_the_rebase_changes_nothing(project, cart):
    commit(project, cart, "echo mine >mine")
    upstream(project, "echo theirs >theirs")
    hook(project, "pre-rebase", "echo not today; exit 1")
    before = project.status(cart)
    outcome = rebase(project, cart)
    assert (outcome["reason"], project.status(cart)) == ("git", before)
    assert "not today" in outcome["output"] and outcome["fix"].startswith("Nothing has changed")


def test_a_hook_that_refuses_a_commit_pauses_the_rebase(project, cart):
    commit(project, cart, "echo mine >mine")
    commit(project, cart, "echo more >>mine", "more")
    upstream(project, "echo theirs >theirs")
    hook(project, "prepare-commit-msg", "[ -e ../mended ] && exit; echo not today; exit 1")
    outcome = rebase(project, cart)
    assert "not today" in outcome["output"] and "Nothing has changed" not in outcome["fix"]
    project.sh(f"touch ../mended; {printed(outcome['fix'], 'synapse-git land')}", cart)
    assert project.sh("git log --format=%s origin/main..cart; cat mine", cart).split() == [
        "more",
        *["mine"] * 2,
        "more",
    ]


def test_a_file_that_is_saved_during_a_failing_rebase_is_not_reset(project, cart):
    commit(project, cart, "echo mine >mine")
    upstream(project, "echo theirs >theirs")
    hook(project, "prepare-commit-msg", "echo saved >>n; exit 1")
    assert rebase(project, cart)["status"] == "failed"
    assert project.sh("tail -n 1 n", cart) == "saved"


@pytest.mark.parametrize(("path", "reason"), [("NEWS", "git"), ("mine", None)])
def test_a_shared_claim_never_stops_the_rebase_midway(project, cart, path, reason):
    commit(project, cart, "echo mine >mine")
    commit(project, cart, "printf -- '- mine\\n- old\\n' >NEWS")
    upstream(project, "echo '- theirs' >>NEWS")
    project.sh(f"synapse-git claim --shared {path}", agent="bob")
    assert rebase(project, cart, agent="ann")["reason"] == reason
    assert project.status(cart).startswith("## cart")
    assert "rebase (abort)" not in project.sh("git reflog", cart)


@pytest.mark.parametrize(("has_file", "stops"), [(False, True), (True, False)])
def test_an_idle_agent_prevents_stopping_in_place_only_with_uncommitted_work(project, cart, has_file, stops):
    conflict(project, cart)
    agent = working(project, cart)
    if has_file:
        agent.write("draft")
    agent.event("Stop")
    outcome = rebase(project, cart)
    assert outcome["fix"].startswith("Nothing has changed") is not stops
    assert ("UU n" in project.status(cart)) is stops
    agent.exit()


@pytest.mark.parametrize(("edit", "stops"), [("echo secret >>NEWS", False), ("true", True)])
def test_an_edit_that_git_status_hides_counts_as_uncommitted(project, cart, edit, stops):
    conflict(project, cart)
    before = project.sh(f"git update-index --assume-unchanged NEWS; {edit}; cat NEWS", cart)
    assert rebase(project, cart)["fix"].startswith("Nothing has changed") is not stops
    assert project.sh("cat NEWS", cart) == before


def test_a_later_commit_may_reword_its_changelog_entry(project, cart):
    commit(project, cart, "echo '- mine' >>NEWS")
    commit(project, cart, "printf -- '- old\\n- mine, reworded\\n' >NEWS")
    upstream(project, "echo '- theirs' >>NEWS")
    assert rebase(project, cart)["notes"] == ["kept the new entries of both in NEWS"]
    assert project.sh("cat NEWS", cart) == "- old\n- theirs\n- mine, reworded"


def test_the_advice_in_the_main_checkout_rebases_the_branch_itself(project, cart):
    project.sh("git switch -qc feature")
    conflict(project, project.root)
    project.sh(f"! {printed(rebase(project, project.root)['fix'], 'git rebase')}; echo both >n; git add n")
    assert rebase(project, project.root)["status"] == "landed"
    assert project.at("feature^") == project.at("origin/main")


def test_the_advised_rebase_resolves_a_landings_conflict(project, cart):
    commit(project, cart, change(10, "mine"))
    project.commit(change(10, "theirs"))
    advice = project.outcome("cart")["fix"].partition("land again: ")[2]
    assert advice.endswith("synapse-git land --rebase main")
    project.sh(f"! ({advice}); echo both >{cart}/n; git -C {cart} add n; {advice}")
    assert project.outcome("cart")["status"] == "landed"


@pytest.mark.parametrize("is_agent", [False, True])
def test_the_callers_own_git_rebase_is_continued_with_both_changelog_entries(project, cart, is_agent):
    conflict(project, cart)
    commit(project, cart, "echo '- mine' >>NEWS", "entry")
    upstream(project, "echo '- theirs' >>NEWS")
    steps = ("! git rebase origin/main", f"echo both >n; git add n; {REBASE}")
    if is_agent:
        agent = working(project, cart)
        for step in steps:
            agent.run(step)
        agent.exit()
    else:
        project.sh("; ".join(steps), cart)
    assert project.sh("cat NEWS", cart) == "- old\n- theirs\n- mine"


@pytest.mark.parametrize("start", [REBASE, "git rebase --exec true origin/main"])
def test_a_rebase_that_land_cannot_continue_gets_working_advice(project, cart, start):
    conflict(project, cart)
    project.sh(f"! {start}; echo both >n; git add n", cart)
    advice = rebase(project, cart, agent="ann" if start == REBASE else None)["fix"]
    project.sh(printed(advice, "GIT_EDITOR=true"), cart)
    assert project.sh("cat n; git rev-parse cart^", cart) == f"both\n{project.at('origin/main')}"


def test_a_resolved_commit_keeps_a_subject_that_looks_like_a_comment(project, cart):
    project.sh(f"{change(10, 'mine')}; git commit -qa -m '#12 Add a cart' -m Because", cart)
    upstream(project, change(10, "theirs"))
    project.sh(f"! {REBASE}; echo both >n; git add n; {REBASE}", cart)
    assert project.sh("git log -1 --format=%B", cart) == "#12 Add a cart\n\nBecause"


@pytest.mark.parametrize("message", ["Add a cart", "#12 Add a cart\n\n; because"])
@pytest.mark.parametrize("setting", ["commit.cleanup whitespace", "commit.cleanup scissors", "core.commentChar ';'"])
def test_a_resolved_commit_keeps_its_message_whatever_the_cleanup(project, cart, setting, message):
    project.sh(f"{change(10, 'mine')}; git commit -qa -m '{message}'; git config {setting}", cart)
    upstream(project, change(10, "theirs"))
    project.sh(f"! {REBASE}; echo both >n; git add n; {REBASE}", cart)
    assert project.sh("git log -1 --format=%B", cart) == message


@pytest.mark.parametrize("resolution", ['git rm -q "a b*"', 'rm "a b*"', "true"])
def test_the_advice_stages_a_file_that_one_side_has_deleted(project, cart, resolution):
    upstream(project, 'seq 9 >"a b*"')
    project.sh(REBASE, cart)
    commit(project, cart, 'echo mine >>"a b*"; echo mine >mine')
    upstream(project, 'rm "a b*"')
    advice = printed(rebase(project, cart)["fix"], "git -C")
    project.sh(f"{resolution}; {advice}", cart)
    assert (project.at("cart^"), (cart / "a b*").exists()) == (project.at("origin/main"), resolution == "true")


def test_the_advice_does_not_revert_a_submodule_update(project, cart):
    library = project.box.init(f"{cart.parent.name}/library")
    project.sh(f"git -c protocol.file.allow=always submodule add -q {library} lib; git commit -qm lib", cart)
    project.sh("git push -q origin HEAD:main; git -C lib commit -q --allow-empty -m newer", cart)
    newer = project.sh("git -C lib rev-parse HEAD; git -C lib checkout -q HEAD^", cart)
    conflict(project, cart)
    project.sh(f"cd ../up; git update-index --cacheinfo 160000,{newer},lib; git commit -qm update")
    project.sh("git fetch -q --no-recurse-submodules")
    project.sh(f"echo both >n; {printed(rebase(project, cart)['fix'], 'git add')}", cart)
    assert project.at("cart:lib") == newer


@pytest.mark.parametrize(
    ("lower", "setup", "moves"),
    [("lower", "true", True), ("develop", "true", False), ("lower", "echo edit >>n", False)],
)
def test_update_refs_moves_a_lower_branch_or_reports_it_left_behind(project, cart, lower, setup, moves):
    if "update-refs" not in project.box.git("rebase", "-h", cwd=cart).text:
        pytest.skip("needs Git 2.38")
    commit(project, cart, "echo one >one")
    project.sh(f"git config rebase.updateRefs true; git branch {lower}", cart)
    commit(project, cart, "echo two >two")
    upstream(project, "echo theirs >theirs")
    project.sh(setup, cart)
    notes = rebase(project, cart)["notes"]
    assert (project.at(lower) == project.at("cart^")) is moves
    assert any(note.endswith(f"Left at the old commits: {lower}") for note in notes) is not moves
