"""`synapse-git land` when the user runs it."""

import os
import subprocess

import pytest

from tests.landing.project import Project
from tests.support.box import PROGRAMS
from tests.support.hooking import GIT


def test_all_lands_every_branch_except_one_that_breaks_an_earlier_one(project):
    for name in "abcdefgh":
        project.branch(name)
    before = project.at("f")
    project.tests("! { test -e c.txt && test -e f.txt && echo c breaks f; }")
    ended = project.land("--all")
    assert ended.code == 1
    assert "| c breaks f" in ended.err
    assert project.files() == {f"{name}.txt" for name in "abcdegh"}
    assert len(project.tested()) == 8
    assert project.tested()[-1] == project.at("main")
    assert (project.at("f"), project.status(project.root.parent / "f")) == (before, "## f")


@pytest.mark.parametrize(("options", "commits", "parents"), [((), 2, 1), (("--merge",), 3, 2), (("--squash",), 1, 1)])
def test_main_moves_to_the_tested_commit_and_keeps_its_uncommitted_edits(project, options, commits, parents):
    one = project.branch("one")
    project.sh("echo more >>one.txt; git commit -qam more --author 'Ana <ana@example.invalid>'", one)
    project.commit("echo m >m.txt")
    base = project.at("main")
    project.sh("echo staged >>src/a.py; git add src/a.py; echo edit >>src/b.py; git config merge.autoStash true")
    project.tests("test -e m.txt && test -e one.txt")
    assert project.outcome(*options, cwd=one)["commit"] == project.at("main") == project.at("one")
    assert project.tested() == [project.at("main")]
    assert int(project.sh(f"git rev-list --count {base}..main")) == commits
    assert len(project.at("main^@").split()) == parents
    assert "more" in project.sh(f"git log --format=%B {base}..main")
    assert (project.status(), project.status(one)) == ("## main\nM  src/a.py\n M src/b.py", "## one")
    assert (project.root / "one.txt").read_text() == "one\nmore\n"
    assert project.outcome("one")["status"] == "already"


@pytest.mark.parametrize("options", [(), ("--merge",), ("--squash",)])
def test_a_conflict_is_named_and_leaves_the_branch_as_it_was(project, options):
    one = project.branch("one", "echo one >src/a.py")
    project.commit("echo main >src/a.py")
    before = project.at("main one")
    found = project.outcome("one", *options)
    assert (found["reason"], found["paths"]) == ("conflict", ["src/a.py"])
    assert (project.at("main one"), project.status(one)) == (before, "## one")
    assert "took away" not in project.box.synapse("status", cwd=project.root).text


def test_a_branch_that_resolved_a_conflict_by_merging_keeps_the_resolution(project):
    one = project.branch("one", "echo one >src/a.py")
    project.commit("echo main >src/a.py")
    project.sh("git merge -q main || true; echo both >src/a.py; git commit -qam both", one)
    project.commit("echo m >m.txt")
    assert project.outcome("one")["status"] == "landed"
    assert (project.root / "src/a.py").read_text() == "both\n"


@pytest.mark.parametrize(
    ("theirs", "mine", "path"),
    [
        ("echo one >>src/a.py", "echo mine >>src/a.py", "src/a.py"),
        ("echo one >.env; git add -f .env", "echo mine >.env", ".env"),
        ("mkdir new; echo one >new/file", "echo mine >new", "new"),
        ("echo one >new", "mkdir new; echo mine >new/file", "new/file"),
    ],
)
def test_a_file_in_the_way_on_main_is_named_with_its_owner_before_any_test(project, theirs, mine, path):
    project.sh("echo .env >.git/info/exclude")
    project.branch("one", theirs)
    project.sh(mine)
    project.tests("true")
    before = project.at("main one")
    found = project.outcome("one")
    assert (found["reason"], found["paths"]) == ("in_the_way", [path])
    assert f"{path} (yours)" in found["detail"]
    assert (project.at("main one"), project.tested()) == (before, [])
    assert "mine" in (project.root / path).read_text()


def test_an_edit_or_a_claim_that_comes_during_the_tests_is_honoured(project):
    project.branch("one", "echo one >>src/a.py")
    before = project.at("main")
    project.tests(f"echo mine >>{project.root}/src/a.py")
    assert project.outcome("one")["reason"] == "in_the_way"
    project.sh("git checkout -q src/a.py")
    project.tests(f"cd {project.root} && synapse-git claim src --agent ana")
    found = project.outcome("one")
    assert found["reason"] == "claimed"
    assert "ana" in found["detail"]
    assert project.at("main") == before


def test_the_rebase_overwrites_no_ignored_file_of_the_worktree(project):
    project.commit("echo sample >.env")
    one = project.branch("one", "git rm -q --cached .env; echo .env >.gitignore; echo secret >.env")
    project.commit("echo m >m.txt")
    assert project.outcome("one")["paths"] == [".env"]
    assert (one / ".env").read_text() == "secret\n"


def test_the_worktree_is_claimed_during_the_tests_and_a_claim_of_its_agent_is_no_obstacle(project):
    one, two = project.branch("one"), project.branch("two")
    project.tests("! synapse-git check --agent ben src/a.py")
    project.commit("echo m >m.txt")
    assert project.outcome("one", agent="lander")["status"] == "landed"
    assert project.box.synapse("inbox", "--json", agent="lander").json()["messages"] == []
    assert project.box.synapse("check", "src/a.py", agent="ben", cwd=one).code == 0
    project.box.done("synapse-git", "claim", "src", "two.txt", agent="ana", cwd=two)
    assert project.outcome("two")["status"] == "landed"


def test_the_strictest_guard_allows_a_landing(project):
    project.branch("one")
    project.branch("two")
    project.commit("echo m >m.txt")
    project.sh("git worktree remove ../two; synapse-git install --strict; git config synapse.guard.unclaimed refuse")
    ended = project.land("one", "two", agent="ana")
    assert (ended.code, project.files()) == (0, {"m.txt", "one.txt", "two.txt"}), ended.text


def test_the_tests_run_again_if_main_moves_meanwhile(project):
    project.branch("one")
    project.tests(f"cd {project.root}; test -e m.txt || {{ echo m >m.txt; git add m.txt; git commit -qm m; }}")
    assert project.outcome("one")["status"] == "landed"
    assert project.tested()[1:] == [project.at("main")]
    assert project.files() == {"one.txt", "m.txt"}


@pytest.mark.parametrize("verdict", ["true", "false"])
def test_a_commit_that_arrives_during_the_tests_stays_on_the_branch_and_does_not_land(project, verdict):
    one = project.branch("one")
    project.commit("echo m >m.txt")
    project.tests(f"echo late >late.txt; git add late.txt; git commit -qm late; {verdict}")
    assert project.outcome("one")["notes"]
    assert project.files() == ({"m.txt", "one.txt"} if verdict == "true" else {"m.txt"})
    assert {"late.txt", "one.txt"} <= project.files("one")
    assert project.status(one) == "## one"


def test_files_that_tests_leave_do_not_stop_the_next_landing_until_somebody_edits_them(project):
    one = project.branch("one")
    project.tests("echo run >report.xml; false")
    assert "main itself is red" in project.outcome("one")["notes"][0]
    assert project.status(one) == "## one\n?? report.xml"
    assert project.outcome("one")["reason"] == "tests"
    (one / "report.xml").write_text("mine\n")
    assert project.outcome("one")["reason"] == "uncommitted"


def test_all_lands_in_the_order_with_the_fewest_conflicts_and_skips_unfinished_work(project):
    project.branch("both", "echo both >src/a.py; echo both >src/b.py")
    project.branch("left", "echo left >src/a.py")
    project.branch("right", "echo right >src/b.py")
    (project.branch("unfinished") / "new.py").write_text("new\n")
    project.sh("git worktree add -q ../fresh")
    before = project.sh("git for-each-ref")
    plan = project.land("--all", "--dry-run")
    assert plan.out.splitlines() == [
        "would land left",
        f'  {project.at("left")[:7]} "left"',
        "would land right",
        f'  {project.at("right")[:7]} "right"',
        "would land both",
        f'  {project.at("both")[:7]} "both"',
        "  it will conflict with left and right",
        "skipped unfinished: its worktree has uncommitted work: new.py (yours)",
    ]
    assert (plan.code, project.sh("git for-each-ref")) == (0, before)
    done = project.land("--all", "--remove", "--json").json()
    assert [one["status"] for one in done["branches"]] == ["landed", "landed", "failed", "skipped"]
    assert "no test command" in done["notes"][0]
    assert project.sh("git branch --format='%(refname:short)'").split() == ["both", "fresh", "main", "unfinished"]


def test_remove_keeps_a_worktree_that_is_in_use_or_has_a_unique_file(project):
    project.sh("printf '.env\nnode_modules\n' >.git/info/exclude; echo shared >.env")
    one = project.branch("one", "mkdir node_modules; touch one node_modules/x.js; echo own >.env")
    assert "runs in its worktree" in project.outcome("--remove", cwd=one)["notes"][0]
    assert "nowhere else: .env" in project.outcome("one", "--remove")["notes"][0]
    (one / ".env").write_text("shared\n")
    assert project.outcome("one", "--remove")["removed"]
    assert not one.exists()
    project.branch("two")
    assert project.outcome("two", "--remove", agent="ana")["removed"]


@pytest.mark.parametrize("name", ["-x", "a$(touch${IFS}pwned);'\"", "ä/\u202eb"])
def test_a_branch_with_an_unusual_name_lands_without_any_checkout(project, name):
    """Neither the branch nor the main branch, here called trunk, is checked out."""
    project.branch("one")
    project.commit("echo m >m.txt")
    project.box.done("git", "update-ref", f"refs/heads/{name}", "one", cwd=project.root)
    project.sh("git branch -m trunk; git switch -qc other; git worktree remove ../one")
    project.tests("test -e one.txt")
    ended = project.land("--merge", "--remove", "--", name)
    assert ended.code == 0, ended.text
    assert "\u202e" not in ended.text
    assert project.tested() == [project.at("trunk")]
    assert project.status() == "## other"
    assert project.sh("git worktree list").count("\n") == 0
    assert project.sh("git branch --format='%(refname:short)'").split() == ["one", "other", "trunk"]


def test_land_pushes_nothing_and_reports_differences_from_the_remote(project):
    project.branch("one", "echo >0002_one.sql")
    project.commit("echo >0002_main.sql")
    project.commit("echo later >later.txt")
    project.sh("git init -q --bare ../origin; git remote add origin ../origin; git push -qu origin main one")
    project.sh("git reset -q --hard HEAD^")
    pushed = project.sh("git ls-remote origin")
    ended = project.land("one")
    assert ended.code == 0
    assert "main is 1 commit behind origin/main" in ended.err
    assert "origin/one still has its earlier commits" in ended.out
    assert "0002_one.sql and 0002_main.sql have the same number" in ended.out
    assert project.sh("git ls-remote origin") == pushed


def test_mains_files_are_restored_when_a_hook_refuses_the_ref_update(project):
    project.branch("one")
    hook = project.root / ".git/hooks/reference-transaction"
    hook.write_text('#!/bin/sh\n[ "$1" != prepared ] || ! grep -q refs/heads/main || { echo frozen >&2; exit 1; }\n')
    hook.chmod(0o755)
    found = project.outcome("one")
    assert (found["reason"], found["output"][0]) == ("git", "frozen")
    assert project.status() == "## main"


def test_concurrent_landings_run_one_after_the_other(project):
    roots = [project.branch("one"), project.branch("two")]
    project.tests(f"mkdir {project.root}/../busy && sleep 0.3 && rmdir {project.root}/../busy")
    both = [subprocess.Popen([PROGRAMS / "synapse-git", "land"], cwd=root, env=project.box.env) for root in roots]
    assert [one.wait(60) for one in both] == [0, 0]
    assert (project.files(), len(project.tested())) == ({"one.txt", "two.txt"}, 2)


def test_wrong_usage_says_what_to_type(project):
    for arguments, text in [((), "land --all"), (("main",), "land BRANCH"), (("nope",), "git branch")]:
        ended = project.land(*arguments)
        assert (ended.code, text in ended.err) == (2, True), ended.text


def test_a_state_file_of_a_newer_release_is_refused_and_a_damaged_one_is_not(project):
    project.branch("one")
    state = project.box.write(".git/synapse/land/state.json", '{"format": 2}', cwd=project.root)
    assert project.land("one").code == 4
    state.write_text('{"form')
    assert project.land("one").code == 0


def test_it_lands_with_sha_256_and_reftable(account):
    root = account.cwd / "formats/repo"
    account.done("git", "init", "-q", "--object-format=sha256", *["--ref-format=reftable"] * (GIT >= (2, 45)), root)
    project = Project(account, root)
    project.commit("echo base >base.txt")
    account.done("synapse-git", "install", cwd=root)
    project.branch("one")
    project.branch("two")
    project.tests("test ! -e bad.txt")
    assert project.land("--all", "--remove").code == 0
    bad = project.branch("bad")
    assert project.land("--squash", "bad").code == 1
    assert (project.files(), project.status(bad)) == ({"base.txt", "one.txt", "two.txt"}, "## bad")


def test_the_output_of_tests_keeps_its_layout(project):
    project.branch("one")
    project.tests(r"test ! -e one.txt || { printf 'Error\n\n    assert 1 == 2\n\t\033[31m^\033[0m\n\n'; false; }")
    assert project.outcome("one")["output"] == ["Error", "", "    assert 1 == 2", "        ^"]


def test_a_locked_worktree_is_removed_only_if_the_lock_names_an_ended_process(project):
    ended = subprocess.Popen(["true"])
    ended.wait()
    reasons = {"ended": f"session (pid {ended.pid} start 1)", "running": f"session (pid {os.getpid()})", "wish": "keep"}
    roots = {name: project.branch(name) for name in reasons}
    for name, reason in reasons.items():
        project.sh(f"git worktree lock --reason '{reason}' {roots[name]}")
    assert project.land("--all", "--remove").out.count("its worktree is locked") == 2
    assert [name for name, root in roots.items() if root.exists()] == ["running", "wish"]
