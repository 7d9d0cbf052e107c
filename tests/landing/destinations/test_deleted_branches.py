"""`land --pr --all` does not publish a branch again after somebody has deleted it from the remote."""

import pytest

PUSHES = {
    "by land": "synapse-git land --pr",
    "with an upstream": "git push -qu origin one",
    "without an upstream": "git push -q origin one",
    "under another name": "git push -qu origin one:feature",
    "in a single-branch clone": "git remote set-branches origin main; git push -qu origin one",
}


def land_all(project, remote, *options):
    (found,) = project.land("--all", "--pr", "--json", *options, env=remote.env).json()["branches"]
    return found


@pytest.mark.parametrize("name", PUSHES)
def test_a_deleted_branch_is_pushed_again_only_by_name(project, remote, name):
    project.sh(PUSHES[name], project.branch("one"), env=remote.env)
    (pushed,) = remote.branches().keys() - {"main"}
    remote.sh(f"git branch -qD {pushed}")
    for options in ([], ["--dry-run"], []) if "single" not in name else ([], []):
        found = land_all(project, remote, *options)
        assert found["status"] == "skipped" and f"{pushed} was deleted" in found["detail"]
    assert [*remote.branches()] == ["main"]
    project.sh(found["detail"].partition("name it: ")[2], env=remote.env)
    assert project.at("one") in remote.branches().values()


@pytest.mark.parametrize("start", ["main", "origin/main", "origin/lower"])
def test_a_branch_that_was_never_pushed_is_published(project, remote, start):
    project.sh(f"git push -q origin main:lower; git worktree add -q ../one -b one {start}")
    project.sh("echo one >one; git add one; git commit -qm one", project.root.parent / "one")
    remote.sh("git branch -qD lower")
    assert land_all(project, remote)["status"] == "pushed"


def test_a_dry_run_in_a_single_branch_clone_reports_no_deletion(project, remote):
    script = f"{PUSHES['in a single-branch clone']}; git commit -q --allow-empty -m more"
    project.sh(script, project.branch("one"))
    assert land_all(project, remote, "--dry-run")["status"] == "planned"
