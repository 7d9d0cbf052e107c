"""`commit --if-tested` commits only a tree on which tests run with `alone` have passed."""

import json

import pytest

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from tests.changes.recorded import Recorded, numbered
from tests.simulated_agent.agent import SimulatedAgent

COMMIT = ("commit", "--if-tested", "-m", "work", "--of", "ana")


@pytest.fixture
def project(box, tmp_path):
    box.env["TMPDIR"] = str(tmp_path / "temporary")
    project = Recorded(box, {"long.txt": numbered(), "old.txt": "old\n"})
    project.edit("ana", "long.txt", "line 2\n", "by ana\n")
    return project


def alone(project, line="true"):
    return project.box.synapse("alone", "--of", "ana", "--", "sh", "-c", line)


def refusal(project, *more):
    head = project.git("rev-parse", "HEAD")
    ended = project.box.synapse(*COMMIT, *more)
    assert ended.code == 1 and project.git("rev-parse", "HEAD") == head, ended.text
    return ended.text


def change_record(tmp_path, change):
    (file,) = tmp_path.glob("temporary/*/*/.run-*.json")
    record = json.loads(file.read_text())
    change(record)
    file.write_text(json.dumps(record))


def test_the_last_run_must_have_passed(project):
    assert "synapse-git alone --of ana -- TESTS" in refusal(project)
    alone(project)
    alone(project, "exit 3")
    assert "status 3" in refusal(project)
    alone(project, "echo scribble >new.txt")
    project.edit("ben", "long.txt", "line 9\n", "by ben\n")
    project.synapse(*COMMIT)
    assert "by ana" in project.git("show", "HEAD:long.txt")


@pytest.mark.parametrize("change", ["echo new >old.txt", "rm old.txt", "chmod +x old.txt"])
def test_a_change_after_the_test_run_is_named_in_the_refusal(project, change):
    """It makes no difference whether the change has been committed."""
    alone(project)
    project.run("ana", change)
    assert "in old.txt." in refusal(project)
    project.git("commit", "-qm", "other", "old.txt")
    text = refusal(project)
    assert "in old.txt." in text and "Repeat" in text and "leave out" not in text


def test_no_copy_is_advised_for_a_file_with_another_agents_lines(project):
    project.edit("ben", "long.txt", "line 9\n", "by ben\n")
    assert "cp --" not in alone(project, "echo fixed >>long.txt").err
    text = refusal(project)
    assert "the tests have changed long.txt" in text and "`cp`" not in text


@pytest.mark.parametrize("path", ["long.txt", "old.txt", "added.txt"])
def test_changes_made_by_the_tests_must_be_copied_back_first(project, path):
    project.write("ana", "added.txt", "added\n")
    fix = f"grep -q fixed {path} || echo fixed >>{path}"
    advice = alone(project, fix).err.partition("To bring that over: ")[2]
    text = refusal(project)
    assert f"the tests have changed {path}" in text and "leave out --if-tested" in text
    project.run("ana", advice)
    alone(project, fix)
    project.synapse(*COMMIT)
    assert "fixed" in project.git("show", f"HEAD:{path}")


def test_the_tests_may_rewrite_identical_content_and_rebuild_a_deleted_file(project):
    project.run("ana", "rm old.txt")
    alone(project, "cp long.txt copy && mv copy long.txt && echo built >old.txt")
    project.synapse(*COMMIT)


def test_a_partial_commit_is_not_called_tested_if_the_tests_changed_its_files(project):
    project.edit("ben", "long.txt", "line 9\n", "by ben\n")
    alone(project, "echo fixed >>old.txt")
    assert "passed on another version of old.txt" in project.synapse("commit", "-m", "work", "--of", "ana")


def test_head_may_move_if_the_result_is_the_tested_tree(project):
    project.run("ana", f"rm old.txt; ln -s long.txt link; head -c {HISTORY_MAX_FILE_BYTES + 1} /dev/zero >'large é'")
    alone(project)
    part = ("--", "old.txt", "link", "large é")
    assert "commit a part without --if-tested" in refusal(project, *part)
    project.synapse("commit", "-m", "part", "--of", "ana", *part)
    project.synapse(*COMMIT)
    assert not project.status()


def test_the_refusal_suggests_omitting_if_tested_for_slow_tests(project, tmp_path):
    alone(project)
    change_record(tmp_path, lambda record: record.update(started_at=record["ended_at"] - 300))
    project.write("ana", "old.txt", "new\n")
    assert "leave out --if-tested" in refusal(project)


def test_the_refusal_suggests_omitting_if_tested_after_two_lost_races(project):
    """Twice in a row, somebody else commits between the test run and the commit."""

    def overtaken(text):
        alone(project)
        project.write("ben", "old.txt", text)
        project.git("commit", "-qm", "other", "old.txt")
        return refusal(project)

    assert "leave out" not in overtaken("first\n") + refusal(project)
    assert "leave out --if-tested" in overtaken("second\n")
    alone(project)
    project.synapse(*COMMIT)
    project.write("ana", "more.txt", "more\n")
    assert "leave out" not in overtaken("third\n")


def test_the_commit_is_refused_if_the_comparison_fails(project, tmp_path):
    alone(project)
    change_record(tmp_path, lambda record: record["tree"].update(head="1" * 40))
    assert "cannot be compared" in refusal(project)
    change_record(tmp_path, dict.clear)
    assert "cannot be compared" in refusal(project)
    project.synapse("commit", "-m", "anyway", "--of", "ana")


def test_a_lock_file_that_tests_update_must_be_committed_with_its_manifest(project):
    update = "echo locked >Cargo.lock"
    alone(project, update)
    project.synapse(*COMMIT)
    project.write("ana", "member/Cargo.toml", "[dependencies]\n")
    advice = alone(project, update).err.partition("To bring that over: ")[2]
    assert "Cargo.lock" in refusal(project)
    project.run("ana", advice)
    assert "Cargo.lock" not in alone(project, update).err
    project.synapse(*COMMIT)
    assert "locked" in project.git("show", "HEAD:Cargo.lock")


def test_the_advised_commit_of_omitted_lines_needs_no_test_run(project):
    project.write(("ana", "ben"), "unsure.txt", "1\n")
    alone(project)
    advice = project.box.synapse(*COMMIT).err.partition("name the files: ")[2].partition("    ")[0]
    project.box.done("sh", "-c", advice)
    assert not project.status()


def test_alone_needs_no_write_access_to_the_repository(project):
    project.box.done("chmod", "-R", "a-w", ".git")
    ended = alone(project)
    project.box.done("chmod", "-R", "u+w", ".git")
    assert ended.code == 0, ended.text
    project.synapse(*COMMIT)


def test_the_suggested_commit_and_push_command_can_be_repeated(box, repo, tmp_path):
    """The greeting suggests one command that tests, commits and pushes.

    After a rejected push, repeating it pushes the existing commit. For an agent without changes, it stops at "nothing
    to commit".
    """
    box.env["TMPDIR"] = str(tmp_path / "temporary")
    box.done("sh", "-ec", "git init -q --bare ../up.git; git remote add up ../up.git; git push -qu up main")
    writer, bystander = SimulatedAgent.started(box), SimulatedAgent.started(box)
    bystander.event("UserPromptSubmit", prompt="look")
    told = writer.event("UserPromptSubmit", prompt="work").told
    (line,) = (line.replace("TESTS", "true") for line in told.splitlines() if "TESTS" in line)
    writer.append("src/a.py")
    box.done("sh", "-ec", "git clone -qb main ../up.git ../colleague; cd ../colleague; touch new; git add new")
    box.done("git", "-C", "../colleague", "commit", "-qm", "new")
    overtaken = line.replace("git push", "git -C ../colleague push -q && git push")
    assert "rejected" in writer.run(overtaken, check=False).result.text

    assert "nothing to commit" in bystander.run(line, check=False).result.text
    writer.event("SessionEnd", reason="clear")
    writer.start_session("cleared", source="clear")
    writer.event("UserPromptSubmit", prompt="try again")
    assert "differs" in writer.run("synapse-git commit --if-tested -m work", check=False).result.text
    assert "Nothing new to commit" in writer.run(line).result.text
    assert box.done("git", "log", "--format=%s", "up/main").count("MESSAGE") == 1
    assert "nothing to commit" in writer.run(line, check=False).result.text

    writer.append("src/b.py")
    writer.run(line)
    assert "Nothing new to commit" in writer.run(line).result.text
