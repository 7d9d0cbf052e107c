"""Tests for Git setups that keep the hub from recording edits, and for the fixes that `doctor` offers.

If the hub cannot run a Git filter, only the files that use that filter are affected.
"""

import os
import sys
import time
from pathlib import Path

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.support import systemd


def failed_findings(box):
    return [finding for finding in box.synapse("doctor", "--json").json()["findings"] if finding["ok"] is False]


@pytest.fixture
def notebook(box, repo):
    """A committed and then edited notebook whose Git filter was added to PATH after the hub started."""
    box.done("synapse-git", "hub", "start")
    program = box.write("filters/strip-outputs", "#!/bin/sh\ngrep -v ^output\n", cwd=box.home)
    program.chmod(0o755)
    box.env["PATH"] = f"{program.parent}:{box.env['PATH']}"
    for key, value in (("clean", "strip-outputs"), ("smudge", "cat"), ("required", "true")):
        box.done("git", "config", f"filter.strip.{key}", value)
    box.write(".gitattributes", "*.ipynb filter=strip\n")
    box.write("study.ipynb", "cell\n")
    box.write("other.ipynb", "cell\n")
    box.done("git", "add", ".")
    box.done("git", "commit", "-m", "notebook")
    return box.write("study.ipynb", "cel2\n")


@pytest.mark.parametrize("kind", ["clean", "process"])
def test_other_files_are_still_recorded(box, repo, notebook, kind):
    box.done("git", "config", f"filter.strip.{kind}", "strip-outputs")
    mine = box.write("notes.txt", "mine\n")
    agent = SimulatedAgent.started(box)
    agent.run_script("rm notes.txt")
    box.done("synapse-git", "recover", "notes.txt")
    assert mine.read_text() == "mine\n"
    assert agent.dry_run("git checkout -- study.ipynb").refusal


@pytest.mark.parametrize("staging", ["true", "git add src/a.py"])
def test_other_files_can_still_be_undone(box, repo, notebook, staging):
    tomorrow = time.time() + 86_400
    os.utime(repo / "other.ipynb", (tomorrow, tomorrow))  # Git compares such a file whenever it writes the index
    box.done("git", "add", "other.ipynb")
    agent = SimulatedAgent.started(box)
    agent.write("src/a.py")
    agent.run(staging)
    agent.event("Stop")
    box.done("synapse-git", "undo", agent.name)
    assert box.done("git", "status", "--porcelain").split() == ["M", "study.ipynb"]


def test_a_commit_that_includes_the_users_edit_is_still_refused(box, notebook):
    agent = SimulatedAgent.started(box)
    assert "would include" in agent.run("git add -A && git commit -m all", check=False).text


def test_doctors_fix_makes_the_filter_available_to_the_hub(box, notebook):
    """The fix restarts the hub with the current PATH."""
    notebook.write_text("cell\noutput\n")
    SimulatedAgent.started(box).write("other.ipynb", "by the agent\noutput\n")
    assert "study.ipynb" in box.done("synapse-git", "diff", "--stat")
    (fault,) = failed_findings(box)
    assert "filter strip" in fault["what"]
    box.done("sh", "-c", fault["fix"])
    assert "study.ipynb" not in box.synapse("diff", "--stat").text + box.synapse("recover").text
    assert "other.ipynb" in box.synapse("diff", "claude-1").text
    assert "other.ipynb" not in box.synapse("diff", "you").text


@pytest.mark.skipif(not sys.platform.startswith("linux"), reason="plays systemd's part")
def test_doctor_fix_adds_the_filters_directory_to_the_systemd_unit(box, notebook):
    systemd.provide(box)
    filters = f"{box.home}/filters"
    earlier = {"PATH": box.env["PATH"].replace(f"{filters}:", "")}
    unit = Path(box.run("synapse-git", "hub", "install-service", "--json", env=earlier).json()["file"])
    assert filters not in unit.read_text()
    box.done("synapse-git", "doctor", "--fix")
    assert filters in unit.read_text()


def test_doctor_fails_where_git_cannot_compare_files(box, repo):
    (repo / ".git/index").write_text("damaged")
    assert "are not recorded" in failed_findings(box)[0]["what"]


def test_doctors_fix_repairs_a_checkout_wrongly_marked_as_bare(box, repo):
    box.done("git", "config", "core.bare", "true")
    box.done("sh", "-c", failed_findings(box)[0]["fix"])
    box.done("git", "status")
