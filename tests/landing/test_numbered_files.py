"""Detecting that two branches add files with the same number, such as two migrations `0003_*.sql`."""

import time

import pytest

from synapse_git.merging import numbered_files


def added(*paths):
    return dict.fromkeys(paths, "A")


@pytest.mark.parametrize(
    ("ours", "theirs", "twice"),
    [
        ("m/0003_users.sql", "m/0003_orders.sql", True),
        ("adr/12-cache.md", "adr/012-queue.md", True),
        ("m/000101_users.up.sql", "m/000101_orders.up.sql", True),
        ("m/0003_2fa.sql", "m/0003_3d.sql", True),
        ("m/V1_2__users.sql", "m/V1_2__orders.sql", True),
        ("m/V1_2__users.sql", "m/V1_3__orders.sql", False),
        ("a/0003_users.sql", "b/0003_orders.sql", False),
        ("m/0003_users.up.sql", "m/0003_users.down.sql", False),
        ("notes/1.2.0.md", "notes/1.3.0.md", False),
        ("2fa.py", "2d.py", False),
        *((f"p/{date}-a.md", f"p/{date}-b.md", False) for date in ("2026-03-01", "20260301", "260301", "01-03-2026")),
        ("p/2026-03-01-a.md", "p/2026-04-02-b.md", False),
        ("m/20260301120000_a.rb", "m/20260301120000_b.rb", False),
    ],
)
def test_new_files_with_the_same_number_are_detected(ours, theirs, twice):
    assert numbered_files.taken_twice(added(ours), added(theirs)) == [(ours, theirs)] * twice


@pytest.mark.parametrize(
    ("names", "free"),
    [
        ("0002_a.sql 0002_b.sql 0007_c.sql 2026-03-01.sql", "0008"),
        ("9-a.md 9-b.md", "10"),
        ("V1_2__a.sql V1_2__b.sql V1_10__c.sql", "1_11"),
        ("ADR-007-a.md ADR-007-b.md RFC-900-c.md", "008"),
        ("02_a.up.sql 02_b.up.sql 02_a.down.sql 02_b.down.sql", "03"),
        ("03_a.sql 03_b.sql 02_a.sql 02_b.sql", "05"),
    ],
)
def test_the_second_file_gets_the_next_free_number(names, free):
    first, second, *_ = paths = [f"db/{name}" for name in names.split()]
    assert numbered_files.free_number(second, first, {path: at for at, path in enumerate(paths)}) == free


def test_a_renamed_file_does_not_count_as_a_new_number():
    assert not numbered_files.taken_twice({"1_old.sql": "D", "1_new.sql": "A"}, added("1_other.sql"))


def test_conflicts_reports_duplicate_numbers_between_worktrees_and_against_main(project):
    project.branch("one", "echo >0002_one.sql; echo >0003_one.sql")
    project.sh("git branch stacked one")
    (project.branch("two") / "0003_two.sql").write_text("not committed\n")
    project.commit("echo >0002_main.sql")
    ended = project.box.synapse("conflicts", "--only", "one", "--json", cwd=project.root)
    files = [(file["kind"], file["path"], file["other"]) for one in ended.json()["conflicts"] for file in one["files"]]
    assert ended.code == 1
    assert files == [("numbered", "0002_one.sql", "0002_main.sql"), ("numbered", "0003_one.sql", "0003_two.sql")]
    heading = project.box.synapse("conflicts", "--only", "two", cwd=project.root).out.splitlines()[0]
    assert heading.endswith("will break when they are merged")


@pytest.mark.parametrize(
    ("theirs_in_s", "advice"), [(-3600, "Give 0002_one.sql another number: take 0003"), (3600, "came first")]
)
def test_of_a_fetched_branch_and_yours_only_the_later_one_is_to_renumber(project, theirs_in_s, advice):
    """Without a team, each of two colleagues sees only the other's pushed branch."""
    now = int(time.time())
    project.sh("git clone -q . ../up; git remote add origin ../up")
    theirs = "git switch -qc theirs; echo theirs >0002_theirs.sql; git add .; git commit -qm theirs"
    project.sh(f"(cd ../up; export GIT_COMMITTER_DATE='{now + theirs_in_s} +0000'; {theirs}); git fetch -q")
    root = project.branch("one", "echo one >0002_one.sql")
    assert advice in project.box.synapse("conflicts", cwd=root).out
