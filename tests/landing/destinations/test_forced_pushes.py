"""`land --pr` forces a push only if the branch keeps the work that was pushed before.

`--all` skips local copies of other people's branches.
"""

import pytest

from synapse_git.landing.destinations import pushed_commits
from synapse_git.landing.destinations.push_target import Target
from synapse_git.repo import checkout, git
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

CONTINUE = "git add -A; GIT_EDITOR=true git rebase --continue"
RESOLVE = f"seq 20 | sed 's/^5$/both/' >long.txt; {CONTINUE}"


def todo(edit):
    """Return a `git rebase -i` command that edits its todo list with the sed script ``edit``."""
    return f"GIT_EDITOR=true GIT_SEQUENCE_EDITOR=\"sed -i.bak '{edit}'\" git rebase -i"


@pytest.fixture
def one(project, remote):
    """A pushed worktree with three commits, whose subjects are five, two and three.

    `with_conflict` makes main change the same line as the first commit.
    """
    project.commit("seq 20 >long.txt")
    project.sh("git push -q; git worktree add -q ../one -b one")
    root = project.root.parent / "one"
    commit = "git add -A; git commit -qm"
    project.sh(f"seq 20 | sed 's/^5$/five/' >long.txt; {commit} five", root)
    project.sh(f"echo 2 >two.txt; {commit} two; echo 3 >three.txt; {commit} three; git push -qu origin one", root)
    return root


def with_conflict(project, remote):
    remote.colleague("seq 20 | sed 's/^5$/theirs/' >long.txt")
    project.sh("git fetch -q")


REWRITES = {
    "amend": "echo other >three.txt; git commit -qa --amend -m other",
    "squash": "git reset -q --soft main; git commit -qm all",
    "squash with more lines": "git reset -q --soft main; echo 4 >>three.txt; git commit -qam all",
    "fix, then squash": "echo x >two.txt; git commit -qam fix; git reset -q --soft main; git commit -qm all",
    "split": "git reset -q main; for f in two three long; do git add $f.txt; git commit -qm part; done",
    "reword and reorder": todo("2{h;d;};3{G;s/pick/reword/;}") + " main",
    "undone mistake": "git commit -q --amend -m x; git reset -q --hard main; git reset -q --hard one@{1}",
    "unpushed commit left out": "echo >x; git add x; git commit -qm x; git rebase -qf main one^; git switch -qC one",
    "edit with a new subject": todo("1s/^pick/edit/") + " main; seq 21 >long.txt; git commit -qa --amend -m other; "
    "git rebase --continue",
    "squash on a new branch": "git switch -qc new main; git merge -q --squash one; "
    "git commit -qm all; git branch -M one",
    "no reflog": "git reset -q --soft main; git commit -qm all; git reflog expire --expire=all --all",
}
WITH_CONFLICT = {
    "rebase": f"git rebase origin/main || {{ {RESOLVE}; }}",
    "rebase that squashes": f"{todo('2,3s/^pick/fixup/')} origin/main || {{ {RESOLVE}; }}",
    "rebase, then squash": f"git rebase origin/main || {{ {RESOLVE}; }}; "
    "git reset -q --soft origin/main; git commit -qm all",
    "rebase of a stack": "git switch -qc upper; git commit -q --allow-empty -m upper; "
    f"git rebase --update-refs origin/main || {{ {RESOLVE}; }}; git switch -q one",
    "cherry-picks": "git reset -q --hard origin/main; git cherry-pick ..origin/one || "
    + f"{{ {RESOLVE.replace('rebase', 'cherry-pick')}; }}",
}


@pytest.mark.parametrize("name", [*REWRITES, *WITH_CONFLICT])
def test_a_rewrite_that_keeps_the_work_is_force_pushed_with_a_note(project, remote, one, name):
    pushed = remote.branches()["one"]
    if name in WITH_CONFLICT:
        with_conflict(project, remote)
    if "--update-refs" in WITH_CONFLICT.get(name, "") and "update-refs" not in project.box.git("rebase", "-h").text:
        pytest.skip("this Git has no rebase --update-refs")
    project.sh("export GIT_COMMITTER_DATE='2030-01-01 00:00'; " + (REWRITES | WITH_CONFLICT)[name], one)
    found = remote.land("one")
    assert found["status"] == "pushed", found
    assert f"the push was forced: origin/one was at {pushed}" in found["notes"]


NEXT_TASK = "git reset -q --hard main; echo 2 >next.txt; git add .; git commit -qm next"
LOSSES = {
    "next task": (NEXT_TASK, ["five", "two", "three"]),
    "next task, amended": (f"{NEXT_TASK}; git commit -q --amend -m again", ["five", "two", "three"]),
    "next task, with a backup": (f"git push -q origin one:backup; {NEXT_TASK}", ["five", "two", "three"]),
    "next task without a reflog": (f"{NEXT_TASK}; git reflog expire --expire=all --all", ["five", "two", "three"]),
    "reset": ("git reset -q --hard HEAD^", ["three"]),
    "other content": ("git reset -q HEAD^; echo other >three.txt; git add .; git commit -qm other", ["three"]),
    "left out": ("git rebase -q --onto HEAD~2 HEAD^", ["two"]),
    "left out of a squash": (todo("2d;3s/^pick/fixup/") + " main", ["two"]),
    "skipped": ("git rebase origin/main || git rebase --skip", ["five"]),
    "skipped beside an unpushed commit": (
        "echo >x; git add x; git commit -qm x; git rebase origin/main || git rebase --skip",
        ["five"],
    ),
    "next task, and an undone merge": (
        f"{NEXT_TASK}; git merge -q --no-edit -s ours origin/one; git reset -q --hard HEAD^",
        ["five", "two", "three"],
    ),
    "skipped in a squash": (todo("3s/^pick/fixup/") + " origin/main || git rebase --skip", ["five"]),
}


@pytest.mark.parametrize("name", LOSSES)
def test_a_push_that_would_drop_commits_is_refused_and_lists_them(project, remote, one, name):
    script, dropped = LOSSES[name]
    pushed = remote.branches()["one"]
    if name.startswith("skipped"):
        with_conflict(project, remote)
    project.sh(script, one)
    found = remote.land("one")
    assert (found["reason"], remote.branches()["one"]) == ("remote", pushed)
    assert found["detail"].split('"')[1::2] == dropped


@pytest.mark.parametrize("rebase", ["git rebase -q", "git rebase -q --rebase-merges"])
def test_edits_made_in_a_merge_commit_are_not_dropped(project, remote, one, rebase):
    remote.colleague("echo >theirs.txt")
    remote.colleague("git merge -q --no-commit origin/main; echo 2b >>two.txt", "one")
    remote.colleague("echo >later.txt")
    project.sh(f"git pull -q --ff-only; {rebase} origin/main", one)
    assert '"colleague"' in remote.land("one")["detail"]


def test_a_rebase_may_drop_a_merge_commit_without_edits(project, remote, one):
    remote.colleague("echo 21 >>long.txt")
    remote.colleague("git merge -q --no-edit origin/main", "one")
    remote.colleague("git mv long.txt moved.txt")
    project.sh("git pull -q --ff-only; git rebase -q origin/main", one)
    assert remote.land("one")["status"] == "pushed"


def test_a_clean_merge_may_be_dropped_despite_a_later_conflict(project, remote, one):
    """The conflict is in a file that the merge had brought up to date."""
    remote.colleague("echo 21 >>long.txt")
    project.sh("git fetch -q; git merge -q --no-edit origin/main; git push -q", one)
    with_conflict(project, remote)
    project.sh(WITH_CONFLICT["rebase"], one)
    assert remote.land("one")["status"] == "pushed"


def test_a_branch_can_be_reused_after_its_pull_request_is_merged(project, remote, one):
    remote.colleague("git merge -q --squash origin/one")
    project.sh("git fetch -q; " + NEXT_TASK.replace("main", "origin/main"), one)
    assert remote.land("one")["status"] == "pushed"


def test_both_printed_commands_work_and_an_agent_gets_only_the_safe_one(project, remote, one):
    pushed = remote.branches()["one"]
    project.sh(f"git config synapse.land.agents allow; {NEXT_TASK}", one)
    project.box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(project.box, one, route=OwnProcess, batches=False)
    for_agent = agent.run("synapse-git land --pr", check=False).result.text
    agent.exit()
    assert "ask the user" in for_agent and "force" not in for_agent
    keep, replace = (advice.partition(": ")[2] for advice in remote.land("one")["fix"].split("    "))
    project.sh(keep.replace("NEW_NAME", "next"), env=remote.env)
    assert (remote.branches()["one"], remote.branches()["next"]) == (pushed, project.at("next"))
    project.sh(replace)
    assert remote.branches()["one"] == project.at("one")


COPIES = {
    "tracking": "git fetch -q; git worktree add -q ../copy live",
    "fetched into a branch": "git fetch -q origin live:live; git worktree add -q ../copy live",
    "detached first": "git fetch -q; git worktree add -q --detach ../copy origin/live; git -C ../copy switch -qc live",
    "detached, with a commit": "git fetch -q; git worktree add -q --detach ../copy origin/live; cd ../copy; "
    "git commit -q --allow-empty -m debug; git switch -qc live",
    "pulled": "git worktree add -q ../copy -b live; git -C ../copy pull -q origin pull/7/head",
    "reset to it": "git fetch -q; git worktree add -q ../copy -b live; git -C ../copy reset -q --hard origin/live",
    "pull request": "git fetch -q origin pull/7/head:live; git worktree add -q ../copy live",
    "FETCH_HEAD": "git fetch -q origin pull/7/head; git worktree add -q ../copy -b live FETCH_HEAD",
}


@pytest.mark.parametrize("name", COPIES)
def test_land_all_skips_copies_of_others_branches_and_pushes_its_own(project, remote, name):
    remote.colleague("git switch -qc live; echo >live.txt; git add .; git commit -qm live; git push -qu origin live")
    if "pull/" in COPIES[name]:
        remote.sh("git update-ref refs/pull/7/head live; git branch -qD live")
    remote.colleague("echo >unreleased.txt")
    project.sh(f"{COPIES[name]}; cd ../copy; echo >hot.txt; git add .; git commit -qm hot")
    project.sh("git push -qu origin own; git fetch -q; echo 2 >own.txt; git commit -qam more", project.branch("own"))
    before = remote.branches()
    for options in (["--dry-run"], []):
        rows = project.land("--all", "--pr", "--json", *options, env=remote.env).json()["branches"]
        (skipped,) = [row for row in rows if row["status"] == "skipped"]
        assert skipped["branch"] == "live" and "began as a copy" in skipped["detail"]
    assert remote.branches() == before | {"own": project.at("own")}


def test_the_fetch_leaves_refs_with_the_same_prefix_alone(project, remote, one):
    project.sh("for name in one-old one-more main-old; do git push -q origin one:$name; done")
    remote.sh("git branch -qD one one-old main-old; git branch -qf one-more main")
    remote.colleague("echo >theirs.txt")
    tracked = project.at("origin/one-old origin/one-more origin/main-old")
    assert remote.land("one", "--merge")["status"] == "pushed"
    assert project.at("origin/one-old origin/one-more origin/main-old") == tracked


@pytest.mark.parametrize("before", ["true", "git switch -qc new; git branch -M one"])
def test_an_unseen_remote_tip_is_kept_by_the_advised_pull(project, remote, one, before):
    """`land` does not force a push over a tip that the local branch never had."""
    clone = f"git clone -q -b one {remote.root} ../second; cd ../second"
    project.sh(f"{clone}; git rm -q two.txt; git commit -q --amend --no-edit; git push -qf")
    project.sh(f"{before}; echo >more.txt; git add .; git commit -qm more", one)
    fix = remote.land("one")["fix"]
    assert "git pull --rebase" in fix
    project.sh(fix.partition(": ")[2])
    assert project.files("one") == {"long.txt", "three.txt", "more.txt"}


def test_an_equal_net_change_allows_forcing_without_the_reflog_entry(project, remote, one):
    project.sh("git commit -q --amend -m other; git reflog delete one@{1}", one)
    assert remote.land("one")["status"] == "pushed"


@pytest.mark.parametrize(
    ("on_lower", "left_out", "status"),
    [
        ("echo final >three.txt; git commit -qa --amend -m final", "HEAD~2", "pushed"),
        ("echo final >three.txt; git commit -qa --amend -m final", "HEAD~1", "failed"),
        ("git reset -q --hard HEAD^", "HEAD~2", "failed"),
    ],
)
def test_a_restacked_branch_may_drop_only_what_its_base_has_replaced(project, remote, one, on_lower, left_out, status):
    commits = "for name in a b; do echo $name >$name; git add .; git commit -qm $name; done"
    project.sh(f"git switch -qc upper one; {commits}; git push -qu origin upper")
    remote.colleague(f"{on_lower}; git push -qf", "one")
    project.sh(f"git fetch -q; git rebase -q --onto origin/one {left_out}")
    assert remote.land("upper", "--into", "one")["status"] == status


def test_a_forced_push_is_advised_only_if_a_colleagues_change_is_kept(project, remote, one):
    """If the squashed commit lacks the colleague's change, the advice is to merge."""
    remote.colleague("echo >theirs.txt", "one")
    project.sh("git pull -q; git reset -q --soft main; git commit -qm all", one)
    assert "git push" in remote.land("one")["fix"]
    project.sh("git rm -q theirs.txt; git commit -q --amend --no-edit", one)
    assert "git pull --no-rebase origin one" in remote.land("one")["fix"]


def test_a_git_history_fixup_counts_as_an_amend(project, remote, one):
    fixed = "$(git commit-tree -p HEAD^ -m three $(git write-tree))"
    project.sh(f"echo x >three.txt; git add .; git update-ref -m 'fixup: updating HEAD' HEAD {fixed}", one)
    assert remote.land("one")["status"] == "pushed"


def test_an_agent_force_pushes_dev_only_after_approval(project, remote):
    root = project.branch("dev")
    project.sh("git push -qu origin dev; synapse-git agents install claude --user")
    remote.colleague("echo >theirs.txt")
    pushed = project.at("dev")
    agent = SimulatedAgent.started(project.box, root, route=OwnProcess, batches=False)
    assert "needs the user's yes" in agent.run("synapse-git land --pr", check=False).result.text
    assert remote.branches()["dev"] == project.at("dev") == pushed
    project.sh("synapse-git allow --yes")
    agent.run("synapse-git land --pr")
    agent.exit()
    assert remote.branches()["dev"] == project.at("dev") != pushed


def test_the_advised_comparison_shows_a_change_removed_from_a_colleagues_commit(project, remote, one):
    remote.colleague("echo kept >kept.txt; echo lost >lost.txt", "one")
    project.sh(f"git pull -q; {todo('s/^pick/edit/')} HEAD^", one)
    project.sh("git rm -q lost.txt; git commit -q --amend --no-edit; git rebase --continue", one)
    assert "-lost" in project.sh(remote.land("one")["detail"].partition("compare first: ")[2])


def test_a_commit_that_the_printed_pull_would_drop_is_named(project, remote, one):
    remote.colleague("git reset -q --hard HEAD^; echo t >t.txt; git add .; git commit -qm t; git push -qf", "one")
    assert remote.land("one")["detail"].partition("The pull will drop")[2].split('"')[1::2] == ["three"]


def test_a_damaged_commit_does_not_make_a_forced_push_look_like_a_plain_one(project, one):
    here, main = checkout.find(str(one), project.box.env), project.at("main")
    target = Target(remote="origin", url="", is_tracked=True, name="one", tip=project.at("one"))
    damaged = project.at("one^")
    file = project.root / ".git/objects" / damaged[:2] / damaged[2:]
    file.unlink()
    file.touch()  # as after a power cut
    with pytest.raises(git.GitFailed, match="is corrupt"):
        pushed_commits.is_forced(here, main, target)


def test_a_branch_that_is_not_pushed_keeps_its_lease_against_a_colleagues_commit(project, remote):
    root = project.branch("leased")
    project.sh("git push -qu origin leased", root)
    remote.colleague("echo >theirs.txt", "leased")
    project.sh("synapse-git land --pr --all || true")
    forced = "git commit -q --amend -m reworded; git push --force-with-lease 2>&1 || true"
    assert "stale info" in project.sh(forced, root)
