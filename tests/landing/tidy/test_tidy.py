"""What `status` says of a branch on the remote, and what `tidy` removes."""

import pytest

from tests.faults.scale import variants
from tests.landing.tidy.tidying import tidy

SUBMODULE = "git -c protocol.file.allow=always submodule -q"


def progress(project):
    rows = project.box.synapse("status", "--json", cwd=project.root).json()["branches"]
    return {row["name"]: row["progress"] for row in rows if not row["main"]}


MERGES = ["merge -q --squash origin/one", "merge -q --no-ff --no-edit origin/one", "cherry-pick ..origin/one"]


@pytest.mark.parametrize("merge", variants(MERGES, short=MERGES[:1]))
def test_status_tracks_a_branch_until_it_is_merged_and_tidied(project, remote, merge):
    one = project.branch("one")
    project.branch("open")
    project.sh("git worktree add -q ../new; git push -q origin one open")
    project.sh("echo more >>one.txt; git commit -qam more", one)
    assert progress(project) == {"one": "2 ahead, not pushed", "open": "1 ahead, pushed", "new": ""}
    project.sh("git push -q origin one")
    remote.colleague("echo >theirs.txt")
    remote.colleague(f"git {merge}")
    remote.colleague("echo rewritten >one.txt")
    assert progress(project)["one"] == "2 ahead, pushed"  # status does not fetch
    assert tidy(project, "--dry-run") == {"one": "planned"}
    project.sh("git merge -q origin/main", project.root.parent / "new")
    assert progress(project) == {"one": "merged", "open": "1 ahead, pushed", "new": ""}
    assert tidy(project) == {"one": "removed"}
    assert not one.exists() and project.sh("git branch --format='%(refname:short)'").split() == ["main", "new", "open"]
    assert "one" in remote.branches()


def test_a_worktree_is_kept_if_anything_would_be_lost(project, remote):
    project.sh(f"echo .env >.git/info/exclude; echo DB={project.root}/db >.env")
    afterwards = {
        "later": "echo ' later' >later.txt; git commit -qam indent",
        "edited": "echo more >>edited.txt",
        "secret": "echo secret >.env",
        "locked": "git worktree lock .",
        "reused": "git reset -q --hard main",
        "copied": "synapse-git prepare && grep -q $PWD .env",
    }
    roots = {name: project.branch(name) for name in afterwards}
    project.sh(f"git push -q origin {' '.join(afterwards)}; git worktree add -q ../stacked -b stacked edited")
    remote.colleague("; ".join(f"git cherry-pick origin/{name}" for name in afterwards))
    for name, script in afterwards.items():
        project.sh(script, roots[name])
    found = tidy(project)
    assert found.pop("copied") == "removed"
    assert found.keys() == {"edited", "secret", "locked", "stacked"} and ".env" in found["secret"]
    assert [name for name, root in roots.items() if not root.exists()] == ["copied"]


def test_a_branch_counts_as_merged_despite_a_reviewers_extra_commit(project, remote):
    project.branch("one")
    project.sh("git push -qu origin one")
    remote.colleague("echo better >one.txt", "one")
    remote.colleague("git merge -q --squash origin/one")
    project.sh("git fetch -q")
    assert tidy(project) == {"one": "removed"}


def test_tidy_uses_the_last_fetch_offline_and_local_main_without_a_remote(project, remote):
    project.branch("one")
    project.sh(f"git merge -q one; git remote set-url origin {remote.root}.gone")
    ended = project.box.synapse("tidy", cwd=project.root)
    assert (ended.code, "could not fetch" in ended.err, "kept one" in ended.out) == (0, True, True)
    project.sh("git remote remove origin")
    assert tidy(project) == {"one": "removed"}


def test_a_submodule_keeps_a_worktree_only_if_it_has_work(project):
    library = project.box.init(str(project.root.parent / "library"))
    project.commit(f"{SUBMODULE} add {library} lib")
    inside = {
        "clean": "true",
        "file": "echo >notes.txt",
        "commit": "git switch -qc mine; git commit -q --allow-empty -m mine; git switch -q --detach HEAD^",
        "emptied": "git switch -qc mine; git commit -q --allow-empty -m mine; cd ..; git submodule -q deinit -f lib",
    }
    for name, script in inside.items():
        project.sh(f"{SUBMODULE} update --init; cd lib; {script}", project.branch(name))
        project.sh(f"git merge -q --no-edit {name}")
    assert tidy(project) == {
        "clean": "removed",
        "file": "its submodule lib has files that exist nowhere else: notes.txt",
        "commit": "its submodule lib has commits that may exist nowhere else",
        "emptied": "its submodule lib has commits that may exist nowhere else",
    }


def test_changelog_conflicts_appear_in_status_only_with_pull_requests(project, remote):
    """A local landing would keep both entries. No agent has to be running for the conflict to appear."""
    project.commit("printf '# Changes\\n\\n- old\\n' >CHANGELOG.md")
    project.sh("git push -q")
    for name in ("one", "two"):
        project.branch(name, f"echo '- {name}' >>CHANGELOG.md")
    assert "conflict" not in project.sh("synapse-git status")
    assert project.land("--pr", "--all", env=remote.env).code == 0
    assert project.box.synapse("conflicts", "--refs", "refs/remotes/origin", cwd=project.root).code == 1
    project.sh("git config synapse.land.by pr")
    assert "one and two conflict in CHANGELOG.md" in project.sh("synapse-git status")
    remote.colleague("git merge -q --squash origin/one")
    project.sh("git fetch -q")
    assert progress(project) == {"one": "merged", "two": "1 ahead, conflicts, pushed"}
    assert remote.land("two")["status"] == "pushed"
    assert progress(project) == {"one": "merged", "two": "1 ahead, pushed"}
    project.sh("echo '- again' >>CHANGELOG.md", project.root.parent / "one")
    remote.colleague("echo '- theirs' >>CHANGELOG.md")
    project.sh("git fetch -q")
    assert progress(project)["one"] == "merged; its new changes conflict with main"


def test_work_that_git_status_does_not_show_keeps_a_worktree(project):
    library = project.box.init(str(project.root.parent / "library"))
    project.commit(f"{SUBMODULE} add {library} lib")
    inside = {
        "empty": "git update-ref refs/worktree/start main",
        "unfetched": "mkdir lib/src; echo >lib/src/patch.py",
        "nested": "git init -q src",
        "tagged": f"{SUBMODULE} update --init; cd lib; git tag x $(git commit-tree -m x HEAD^{{tree}})",
        "left": f"{SUBMODULE} update --init; git -C lib commit -q --allow-empty -m x; {SUBMODULE} update",
        "ref": "git update-ref refs/worktree/saved $(git commit-tree -m saved HEAD^{tree})",
    }
    for name, script in inside.items():
        project.sh(script, project.branch(name))
        project.sh(f"git merge -q --no-edit {name}")
    found = tidy(project)
    keep = found.pop("ref")
    assert found == {
        "empty": "removed",
        "unfetched": "its worktree has files that exist nowhere else: lib/src/patch.py",
        "nested": "its worktree has files that exist nowhere else: src/.git",
        "left": "its submodule lib has commits that may exist nowhere else",
        "tagged": "its submodule lib has commits that may exist nowhere else",
    }
    project.sh(keep.partition("first: ")[2])
    assert (tidy(project)["ref"], project.sh("git log -1 --format=%s NAME")) == ("removed", "saved")


def test_a_branch_is_deleted_only_with_its_last_worktree(project):
    project.branch("one")
    project.sh("git merge -q one; git worktree add -qf ../twice one; git worktree add -qf ../busy one")
    project.sh("echo >../busy/notes.txt")
    assert project.sh("synapse-git tidy --dry-run").count("the branch stays") == 2
    found = tidy(project)
    assert (found["one"], found["twice"], "notes.txt" in found["busy"]) == ("removed", "removed", True)
    assert project.status(project.root.parent / "busy") == "## one\n?? notes.txt"
    project.sh("rm ../busy/notes.txt; git worktree add -qf ../again one")
    assert "the branch stays" in project.outcome("one", "--remove")["notes"][-1]
    assert [*tidy(project).values()] == ["removed"] and not project.sh("git branch --list one")
