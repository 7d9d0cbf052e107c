"""What the views say of a branch and its pushed copy."""

from synapse_git.views import branch_states


def on_remote(project):
    return branch_states.read(f"{project.root}/.git")[str(project.root)].remote


def test_a_new_branch_is_not_merged_because_main_s_last_commit_was_made_in_its_checkout(project, remote):
    project.commit("echo >docs.txt")
    project.sh("git push -q; git switch -qc feature")
    assert on_remote(project) == ""


def test_a_single_branch_clone_does_not_claim_that_a_branch_is_not_pushed(project, remote):
    project.commit("git switch -qc feature; echo >feature.txt")
    assert on_remote(project) == "not pushed"
    project.sh("git remote set-branches origin main; git push -q origin feature")
    assert on_remote(project) == ""


def test_an_earlier_pushed_tip_has_no_conflicts_until_it_is_edited(project, remote):
    root = project.branch("one")
    project.branch("two", "echo other >one.txt")
    project.sh("git push -qu origin one")
    remote.colleague("git mv one.txt moved.txt; git commit -q --amend --no-edit; git push -qf", "one")
    project.sh("git fetch -q; synapse-git conflicts")
    project.sh("echo more >>one.txt", root)
    assert project.box.synapse("conflicts", cwd=project.root).code == 1
