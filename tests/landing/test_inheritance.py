"""What `land` does about commits and lock files that come from other branches."""

import pytest


def test_the_dry_run_and_the_landing_list_inherited_commits_with_their_branch(project):
    project.branch("feature")
    project.sh("git worktree add -q ../typo -b typo feature; git -C ../typo commit -qm typo --allow-empty")
    assert '"feature", inherited from feature\n' in project.land("typo", "--dry-run").out
    commits = project.outcome("typo")["commits"]
    assert {commit["subject"]: commit["inherited_from"] for commit in commits} == {"feature": "feature", "typo": None}


@pytest.fixture
def purged(project, remote):
    """A project whose branch cart starts from a commit that a force-push has since removed from main."""
    project.commit("echo private >dump.sql")
    project.branch("cart")
    project.sh("git push -q; git reset -q --hard HEAD~; git push -qf")
    return project


def test_a_purged_commit_is_refused_until_the_printed_rebase_has_run(purged, remote):
    assert remote.land("cart", "--dry-run")["reason"] == purged.outcome("cart")["reason"] == "base"
    refused = remote.land("cart")
    assert purged.at("cart~")[:7] in refused["detail"]
    purged.sh(refused["fix"].split("    ")[0].partition(": ")[2])
    assert remote.land("cart")["status"] == "pushed"
    assert purged.files("origin/cart") == {"cart.txt"}


def test_the_printed_push_publishes_a_purged_commit_on_the_branch_alone(purged, remote):
    purged.sh(remote.land("cart")["fix"].rpartition(": ")[2])
    assert remote.branches() == {"main": purged.at("main"), "cart": purged.at("cart")}


def test_a_merge_does_not_bring_back_the_history_of_a_purged_file(project, remote):
    for script in ("echo private >dump.sql", "rm dump.sql", "echo m >m.txt"):
        project.commit(script)
    project.branch("cart")
    project.sh("git push -q; git rebase -q --onto HEAD~3 HEAD~; git push -qf")
    assert remote.land("cart", "--merge", "--dry-run")["reason"] == "base"
    assert remote.land("cart", "--dry-run")["status"] == "planned"
    assert remote.land("cart", "--merge")["reason"] == "base"
    assert remote.land("cart")["status"] == "pushed"
    assert "dump.sql" not in remote.sh("git log --all --name-only")


def test_a_failure_after_a_lock_file_change_advises_an_install_and_does_not_blame_main(project):
    project.commit("echo node_modules >.gitignore; mkdir web; echo old >web/yarn.lock")
    root = project.branch("docs", "mkdir web/node_modules; touch -t 202001010000 web/node_modules/old d.txt")
    project.commit("echo extra >web/yarn.lock")
    project.tests('test -e "web/node_modules/$(cat web/yarn.lock)"')
    first = project.outcome("docs")
    project.sh("git rebase -q main", root)
    for failed in (first, project.outcome("docs")):
        assert "web/yarn.lock" in failed["fix"] and "is red" not in str(failed["notes"])
    project.sh("git reset -q --hard ORIG_HEAD", root)
    project.sh('yarn() { touch "node_modules/$(cat yarn.lock)"; }; ' + first["fix"].rpartition(": ")[2])
    assert project.outcome("docs")["status"] == "landed"


def test_the_advice_takes_a_colleague_s_purged_commit_out_of_the_pushed_branch_too(project, remote):
    remote.colleague("echo private >dump.sql")
    project.sh("git pull -q")
    project.sh("git push -qu origin cart", project.branch("cart"))
    remote.sh("git update-ref refs/heads/main main~")
    project.sh(remote.land("cart")["fix"].split("    ")[0].partition(": ")[2])
    project.sh(remote.land("cart")["fix"].rpartition(": ")[2])
    assert project.files("origin/cart") == {"cart.txt"}


def test_the_printed_rebase_names_a_merge_whose_edits_it_would_drop(purged, remote):
    purged.commit("echo later >later.txt")
    purged.sh("git push -q; cd ../cart; git merge -q --no-commit main; echo fix >>cart.txt; git commit -qam merge")
    assert f"edits made in the merge {purged.at('cart')[:10]}" in remote.land("cart")["fix"]
