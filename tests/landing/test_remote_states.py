"""How the views describe the state of a branch relative to its pushed copy."""

from synapse_git.views import branch_states


def on_remote(project):
    return branch_states.read(f"{project.root}/.git")[str(project.root)].remote


def test_a_new_branch_without_commits_is_not_shown_as_merged(project, remote):
    """Main's last commit was made in the same checkout, which must not make it the branch's commit."""
    project.commit("echo >docs.txt")
    project.sh("git push -q; git switch -qc feature")
    assert on_remote(project) == ""


def test_a_single_branch_clone_does_not_report_not_pushed(project, remote):
    project.commit("git switch -qc feature; echo >feature.txt")
    assert on_remote(project) == "not pushed"
    project.sh("git remote set-branches origin main; git push -q origin feature")
    assert on_remote(project) == ""


def test_an_outdated_pushed_tip_has_no_conflicts_until_it_is_edited(project, remote):
    root = project.branch("one")
    project.branch("two", "echo other >one.txt")
    project.sh("git push -qu origin one")
    remote.colleague("git mv one.txt moved.txt; git commit -q --amend --no-edit; git push -qf", "one")
    project.sh("git fetch -q; synapse-git conflicts")
    project.sh("echo more >>one.txt", root)
    assert project.box.synapse("conflicts", cwd=project.root).code == 1
