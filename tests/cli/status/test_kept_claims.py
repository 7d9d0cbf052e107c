"""`status TASK` says what keeps a claim that lasts until a merge."""

from tests.support.waiting import settle


def test_status_names_the_unmerged_branch_and_the_uncommitted_file(box, repo):
    box.done("git", "switch", "-qc", "work")
    box.done("synapse-git", "claim", "src", "-t", "basket", "--until-merged", agent="ana")
    settle(box)
    assert "kept by:  no change is committed yet" in box.done("synapse-git", "status", "basket")
    script = "echo more | tee -a src/a.py >>src/b.py && git commit -qm change src/a.py"
    box.done("sh", "-c", script, agent="ana")
    settle(box)
    said = box.done("synapse-git", "status", "basket")
    assert "unmerged work on work; uncommitted or stashed changes of src/b.py" in said
