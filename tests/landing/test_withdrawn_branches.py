"""`land --pr --all` does not push a branch again that was deleted from the remote."""

import pytest

LAND_ALL = "synapse-git land --pr --all || true"


@pytest.fixture(autouse=True)
def oops(project, remote):
    project.sh("synapse-git install; git config synapse.land.test true")
    project.branch("oops")


@pytest.mark.parametrize("push", ["git push -q origin oops", "git push -q --no-verify origin oops"])
def test_a_branch_that_was_deleted_by_a_push_is_pushed_only_by_name(project, remote, push):
    project.sh(f"{push}; git push -q origin --delete oops; {LAND_ALL}")
    assert "oops" not in remote.branches()
    project.sh("synapse-git land --pr oops")
    assert "oops" in remote.branches()


def test_a_branch_that_was_deleted_on_the_forge_and_pruned_is_skipped(project, remote):
    project.sh("git push -q origin oops")
    remote.sh("git branch -qD oops")
    project.sh(f"git fetch -q --prune; git -C ../oops commit -q --allow-empty -m more; {LAND_ALL}")
    assert "oops" not in remote.branches()


@pytest.mark.parametrize(
    "earlier",
    [
        "git push -q --dry-run origin oops",
        "git init -q --bare ../backup.git; git push -q ../backup.git oops",
        "git commit -q --allow-empty -m x; git push -q origin HEAD:oops; git reset -q HEAD^; git push -q origin :oops",
    ],
)
def test_a_branch_that_never_was_on_the_remote_is_pushed(project, remote, earlier):
    project.sh(f"{earlier}; {LAND_ALL}")
    assert "oops" in remote.branches()


def test_a_landing_whose_push_was_rejected_can_be_repeated(project, remote):
    remote.sh("mkdir -p hooks; printf '#!/bin/sh\\nexit 1' >hooks/update; chmod +x hooks/update")
    project.sh(LAND_ALL)
    assert "oops" not in remote.branches()
    remote.sh("rm hooks/update")
    project.sh(LAND_ALL)
    assert "oops" in remote.branches()
