"""`tidy --branches` deletes merged local branches that have no worktree."""


def test_only_merged_branches_are_deleted_and_their_tips_are_printed(project, remote):
    for name in ("squashed", "merged", "old", "open", "continued"):
        project.sh(f"git switch -qc {name} main; echo >{name}.txt; git add .; git commit -qm {name}")
    project.sh("git switch -q main; git push -q origin --all; git branch mark; git branch release/1.x")
    project.sh("git branch -m mark bookmark; git symbolic-ref refs/heads/alias refs/heads/release/1.x")
    project.sh("git reflog expire --expire=all old")
    remote.colleague("git merge -q origin/merged origin/old -m merge; git merge -q --squash origin/squashed")
    remote.colleague("git merge -q --squash origin/continued")
    project.sh("git switch -q continued; echo more >continued.txt; git commit -qam more; git switch -q main")

    def left():
        return project.sh("git branch --format='%(refname:short)'").split()

    before, tip = left(), project.at("squashed")
    project.sh("synapse-git tidy; synapse-git tidy --branches --dry-run")
    assert left() == before
    assert f"removed squashed (was {tip[:10]})" in project.sh("synapse-git tidy --branches")
    assert left() == ["alias", "bookmark", "continued", "main", "open", "release/1.x"]


def test_permanent_branches_and_configured_bases_are_kept(project, remote):
    """While the configuration with the list of bases cannot be read, every branch is kept."""
    names = ["customer", "dev", "release/spring", "topic"]
    for name in names:
        project.sh(f"git push -q origin main:{name}; git branch -qt {name} origin/{name}")
    remote.colleague("""printf '[land]\\nbases = ["customer"\\n' >.synapse.toml""")
    assert "origin/main:.synapse.toml cannot be read" in project.sh("synapse-git tidy --branches")
    remote.colleague("echo ] >>.synapse.toml")
    assert "removed topic" in project.sh("synapse-git tidy --branches")
    assert project.sh("git branch --format='%(refname:short)'").split() == ["customer", "dev", "main", "release/spring"]


def test_a_renamed_default_branch_is_followed(project, remote):
    project.branch("one")
    project.sh("git push -q origin one")
    remote.sh("git branch -m main stem")
    remote.colleague("git merge -q --squash origin/one", "stem")
    before = project.sh("git for-each-ref")
    assert "is now origin/stem" in project.sh("synapse-git tidy --branches --dry-run 2>&1")
    assert project.sh("git for-each-ref") == before
    assert "removed one" in project.sh("synapse-git tidy --branches")
    project.branch("two")
    assert remote.land("two")["into"] == "origin/stem"


def test_the_tracking_ref_of_a_deleted_default_branch_is_kept(project, remote):
    """It is the last ref to that branch's commits."""
    project.commit("git switch -q --detach; echo unreleased >d.txt")
    project.sh("git push -q origin HEAD:refs/heads/develop; git remote set-head origin develop; git switch -q main")
    remote.sh("git branch -qD develop")
    assert "origin/develop is gone" in project.sh("synapse-git tidy 2>&1")
    assert "d.txt" in project.files("origin/develop")
