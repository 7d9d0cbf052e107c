"""`land` with different checkouts: finding the main branch, `--all`, `--dry-run`, and submodules."""


def test_the_first_checkouts_branch_decides_between_main_and_master(project):
    project.sh("git branch -m main master; git branch main")
    project.branch("one")
    assert project.land("one", "--json").json()["main"] == "master"


def test_all_skips_the_first_checkouts_branch_and_ignores_compiled_files(project):
    project.sh("mkdir __pycache__; echo >__pycache__/a.pyc", project.branch("one"))
    project.sh("git switch -qc mine")
    project.commit("echo mine >mine.txt")
    found = project.land("--all", "--json").json()["branches"]
    assert {one["branch"]: one["status"] for one in found} == {"one": "landed", "mine": "skipped"}
    assert project.files() == {"one.txt"}


def test_the_plan_names_a_file_that_is_in_the_way(project):
    project.branch("one", "echo one >>src/a.py")
    project.sh("echo mine >>src/a.py")
    (note,) = project.outcome("one", "--dry-run")["notes"]
    assert "src/a.py (yours)" in note


def test_a_failure_names_files_changed_by_the_tests_and_says_if_main_fails_too(project):
    one = project.branch("one")
    project.tests("echo formatted >src/a.py; false")
    found = project.outcome("one")
    assert "changed during the tests, and not landed: src/a.py" in found["notes"]
    assert found["fix"].startswith("Fix main") and project.status(one) == "## one\n M src/a.py"


def test_submodules_are_updated_before_the_tests_after_landing_and_after_a_rollback(project):
    library = project.box.init(str(project.root.parent / "library"))
    submodule = "git -c protocol.file.allow=always submodule -q"
    project.commit(f"{submodule} add {library} lib")
    project.branch("one", f"{submodule} update --init; (cd lib; echo >new; git add new; git commit -qm unpushed)")
    two = project.branch("two", f"{submodule} update --init; echo >two.txt")
    assert project.outcome("one")["notes"] == []
    assert project.status() == "## main" and (project.root / "lib/new").exists()

    project.tests("test ! -e two.txt")
    assert project.outcome("two")["reason"] == "tests"
    assert project.status(two) == "## two" and not (two / "lib/new").exists()
    project.tests("test -e lib/new")
    assert project.outcome("two")["status"] == "landed"


def test_the_advice_after_a_conflict_can_be_pasted_where_land_ran(project):
    one = project.branch("one", "echo one >src/a.py")
    project.commit("echo main >src/a.py")
    project.sh(f"{project.outcome('one')['fix'].partition('again: ')[2]} || true")
    assert "UU src/a.py" in project.status(one)


def test_a_bare_clone_in_dot_git_needs_no_worktree_for_main(project):
    project.sh("git clone -q --bare . ../bare/.git; git -C ../bare worktree add -q one")
    one = project.root.parent / "bare/one"
    project.sh("synapse-git install; echo >one.txt; git add one.txt; git commit -qm one", one)
    landed = project.land(cwd=one)
    assert landed.code == 0, landed.text
    assert project.sh("git rev-parse main", one) == project.sh("git rev-parse HEAD", one)
    assert not (one.parent / "one.txt").exists()


def test_the_checkout_of_a_separate_git_dir_moves_with_main_once_the_hub_knows_it(project):
    project.sh("git clone -q --separate-git-dir ../store . ../apart; git -C ../apart worktree add -q ../one")
    apart, one = project.root.parent / "apart", project.root.parent / "one"
    project.sh("synapse-git install; echo >one.txt; git add one.txt; git commit -qm one", one)
    project.sh(project.outcome(cwd=one)["fix"].partition("land again: ")[2], apart)
    assert project.outcome(cwd=one)["status"] == "landed"
    assert (apart / "one.txt").exists()
    assert project.status(apart) == "## main...origin/main [ahead 1]"
