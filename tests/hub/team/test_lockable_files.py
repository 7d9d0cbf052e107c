"""A change of a file with Git's attribute ``lockable`` claims it, until the change is merged or given up."""

import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from synapse_git.base.constants import MAX_CLAIMS_PER_AGENT
from synapse_git.client import hub_client
from tests.faults.scale import long_only
from tests.hub.team.hosts import Host, join, origin, pair, start_team, switch
from tests.hub.team.lockable_gallery import (
    GALLERY,
    claimed,
    holder_of,
    lockable_claims,
    on_the_forge,
    settled,
    sh,
    start_gallery,
    task_of,
)
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import Box
from tests.support.hooking import allowed, refused
from tests.support.waiting import settle, until

# A hub whose watcher reports no save, and whose slow timer is short.
HUB_WITHOUT_SAVES = """
from synapse_hub.__main__ import main
from synapse_hub.lockable import reconciler, worker
reconciler.Reconciler.saved = lambda *_, **__: None
worker.THOROUGH_EVERY_S = worker._THOROUGH_SHARE = 1
main(["run"])
"""


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    root = tmp_path_factory.mktemp("lockable")
    with Box(root / "box") as box, pair(box, root, "--edits", "warn") as hosts:
        start_gallery(*hosts)
        for host in hosts:
            host.done("synapse-git", "agents", "install", "claude")
        yield hosts


@pytest.fixture
def team(running):
    """The owner, and a member on the new branch draw. All work is discarded afterwards, which must end all claims."""
    owner, member = running
    for host in running:
        host.done("git", "pull", "-q")
    member.done("git", "switch", "-qc", "draw")
    yield running
    for host in running:
        script = """
        git reset -q --hard; git clean -fdq; git switch -q main; git reset -q --hard origin/main; git stash clear
        git branch --format='%(refname:short)' | grep -vx main | xargs git branch -qD || true
        git push -q origin :draw || true; git fetch -q --prune
        """
        sh(host, script, env={"SYNAPSE_OVERRIDE": "the test is over"})
    assert not settled(owner, member)


def test_a_save_claims_only_lockable_files_that_are_not_ignored(team):
    owner, member = team
    for path in ("boat.png", "src/a.py", "build/out.png"):
        member.write(path)
    assert settled(owner, member) == {"boat.png"}
    refused(owner.commit("boat.png", "ana"), "boat.png")


def test_each_discarded_file_leaves_by_itself(team):
    owner, member = team
    sh(member, "echo more | tee -a boat.png dock.png")
    assert settled(owner, member) == {"boat.png", "dock.png"}
    member.done("git", "restore", "boat.png")
    assert settled(owner, member) == {"dock.png"}


def test_a_missing_worktree_keeps_its_files_until_git_prunes_it(team):
    owner, member = team
    sh(member, "git worktree add -qb scratch ../scratch; cd ../scratch; echo more >>boat.png")
    assert settled(owner, member) == {"boat.png"}
    shutil.rmtree(member.repo.parent / "scratch")
    member.write("dock.png")
    assert settled(owner, member) == {"boat.png", "dock.png"}
    assert "scratch cannot be read" in member.done("synapse-git", "status", task_of(owner, "boat.png"))
    member.done("git", "worktree", "prune")
    assert settled(owner, member) == {"dock.png"}


def test_a_stash_keeps_the_claim_and_refuses_nobody_here(team):
    owner, member = team
    member.write("boat.png")
    assert settled(owner, member)
    member.done("git", "stash", "-q")
    assert settled(owner, member) == {"boat.png"}
    member.done("git", "switch", "-q", "main")
    agent = SimulatedAgent.started(member, route=OwnProcess)
    assert agent.write("boat.png").ok
    assert "Others have claimed" not in agent.heard()
    agent.run("git restore boat.png")
    agent.exit()


def test_an_autostash_keeps_the_claim_while_a_rebase_is_stopped(team):
    owner, member = team
    sh(member, "echo more >>src/a.py; git commit -qam source; echo more >>boat.png")
    assert settled(owner, member)
    member.git("rebase", "--autostash", "--exec", "false", "main")
    assert settled(owner, member) == {"boat.png"}
    member.done("git", "rebase", "--continue")
    assert settled(owner, member) == {"boat.png"}


def test_a_commit_claims_while_any_branch_has_it(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git commit -qam boat")
    assert settled(owner, member) == {"boat.png"}
    sh(member, "git switch -q main; git branch -m draw sketch")
    assert settled(owner, member) == {"boat.png"}


def test_a_pull_merge_rebase_and_pick_claim_nothing(team):
    owner, member = team
    many = "mkdir many; for n in $(seq 600); do echo $n >many/$n.png; done; git add .; git commit -qm many"
    on_the_forge(member, "git switch -qc side; echo side >>dock.png; git commit -qam side; git push -q origin side")
    on_the_forge(member, many)
    script = """
    echo more >>src/a.py; git commit -qam source; git pull -q --rebase origin main; git fetch -q
    git cherry-pick origin/side; git reset -q --hard HEAD~; git merge -q --no-edit origin/side
    """
    sh(member, script)
    assert not settled(owner, member)
    on_the_forge(member, "git rm -qr many; git commit -qm fewer")


def test_a_pull_that_waits_for_a_download_claims_nothing(team):
    owner, member = team
    on_the_forge(member, "echo more | tee -a boat.png dock.png; git commit -qam both")
    member.write(".git/info/attributes", "dock.png filter=slow\n")
    arrived = member.home / "arrived"
    download = f"filter.slow.smudge=until [ -e {arrived} ]; do sleep 0.1; done; cat"
    with ThreadPoolExecutor() as pool:
        pulling = pool.submit(member.done, "git", "-c", download, "pull", "-q", "origin", "main", timeout_s=120)
        try:
            until(lambda: "more" in sh(member, "cat boat.png || true"))
            assert not settled(owner, member)
        finally:
            arrived.touch()
        pulling.result()
    member.write(".git/info/attributes", "")
    assert not settled(owner, member)


def test_a_colleague_frees_only_the_merged_files_without_further_work(team):
    owner, member = team
    sh(member, "echo more | tee -a boat.png dock.png Gull.png; git commit -qam three; git push -qu origin HEAD")
    sh(member, "echo again | tee -a dock.png Gull.png; git commit -qm unpushed dock.png")
    settle(member)
    member.stop_hub()
    on_the_forge(owner, "git merge -q --squash origin/draw; git commit -qm squashed")
    owner.done("git", "pull", "-q")
    settle(owner)
    assert claimed(owner) == {"dock.png", "Gull.png"}
    allowed(owner.commit("boat.png", "ana"))
    # The owner's own claim follows once the member has heard that its claim has ended.
    assert "boat.png" in settled(owner, member)


def test_a_save_right_after_the_pull_of_a_colleagues_merge_is_claimed(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git commit -qam boat; git push -qu origin HEAD")
    settle(member)
    on_the_forge(owner, "git merge -q --squash origin/draw; git commit -qm squashed")
    (before,) = lockable_claims(owner)
    sh(owner, "git pull -q; echo mine >>boat.png")
    settle(owner, member)
    assert holder_of(owner, "boat.png") != before["owner"]


def test_a_member_frees_a_merged_file_of_the_owner(team):
    owner, member = team
    sh(owner, "git switch -qc draw; echo more >>boat.png; git commit -qam boat; git push -qu origin HEAD")
    owner.write("dock.png")
    assert settled(member=owner, owner=owner) == {"boat.png", "dock.png"}
    on_the_forge(owner, "git merge -q --squash origin/draw; git commit -qm squashed")
    member.done("git", "fetch", "-q")
    assert settled(owner, member) == {"dock.png"}
    assert not lockable_claims(member)


def test_a_push_to_main_frees_the_file_without_a_message(team):
    owner, member = team
    member.done("synapse-git", "inbox")
    member.done("synapse-git", "ack")
    sh(member, "git switch -q main; echo more | tee -a boat.png dock.png; git commit -qm boat boat.png; git push -q")
    assert settled(owner, member) == {"dock.png"}
    settle(member)
    assert "boat.png" not in member.done("synapse-git", "inbox")


@pytest.mark.parametrize("edits", ["lock", "warn"])
def test_an_edit_claims_before_it_runs_and_takes_its_own_claim_too(team, edits):
    owner, member = team
    switch(owner, edits)
    settle(owner, member)
    agent = SimulatedAgent.started(member, route=OwnProcess)
    declined = agent.begin_edit(member.repo / "dock.png")
    assert settled(owner, member) == {"dock.png"}
    agent.end(declined, failed=True)
    assert agent.write("boat.png").ok
    assert settled(owner, member) == {"boat.png"}
    assert [claim["paths"] for claim in hub_client.claims(member.env, agent=agent.name)] == [["boat.png"]]
    colleague = SimulatedAgent.started(owner, route=OwnProcess)
    assert colleague.write("boat.png", check=False).refusal
    assert agent.run("synapse-git claim boat.png && git commit -qam boat && git push -qu origin HEAD").status == 0
    assert "you changed" not in agent.heard_by_next_call()
    agent.run("synapse-git release --all")
    agent.exit()
    colleague.exit()


def test_an_undo_frees_the_file_and_a_redo_claims_it_again(team):
    owner, member = team
    agent = SimulatedAgent.started(member, route=OwnProcess)
    assert agent.write("boat.png").ok
    assert settled(owner, member) == {"boat.png"}
    agent.exit()
    member.done("synapse-git", "undo", agent.name)
    assert not settled(owner, member)
    member.done("synapse-git", "redo")
    assert settled(owner, member) == {"boat.png"}


def test_only_a_checkout_with_all_of_the_work_may_go_on(team):
    owner, member = team
    other = member.repo.parent / "other"
    member.done("git", "worktree", "add", "-qb", "other", other)
    agent = SimulatedAgent.started(member, cwd=other, route=OwnProcess)
    member.write("boat.png")
    assert settled(owner, member)
    assert f"unmerged work in {member.repo}" in agent.write("boat.png", check=False).refusal
    sh(member, "git commit -qam boat; echo more >>src/a.py; git commit -qam source")
    settle(member)
    assert "unmerged work on the branch draw" in agent.run("echo more >>boat.png", check=False).refusal
    warned = allowed(member.run("sh", "-c", "echo mine >>boat.png; git commit -qam mine", cwd=other))
    assert "unmerged work on the branch draw" in warned.err
    member.done("git", "reset", "-q", "--hard", "draw~", cwd=other)
    settle(member)
    assert agent.write("boat.png").ok
    agent.exit()
    member.done("git", "worktree", "remove", "--force", other)


def test_the_claim_follows_the_release_of_a_claim_that_covered_the_file(team):
    owner, member = team
    member.done("synapse-git", "claim", "boat.png", "dock.png", "Gull.png", "-t", "art")
    sh(member, "echo more | tee -a boat.png dock.png Gull.png")
    assert not settled(owner, member)
    member.done("git", "restore", "Gull.png")
    owner.done("synapse-git", "release", "dock.png", "--force", "--reason", "mine")
    settle(owner, member)
    member.done("synapse-git", "release", "-t", "art")
    assert settled(owner, member) == {"boat.png"}


def test_the_claim_follows_although_a_task_of_the_same_name_was_forced_away_in_another_project(team):
    owner, member = team
    other = member.repo.parent / "another-project"
    member.done("git", "init", "-q", other)
    member.done("synapse-git", "claim", "notes.txt", "-t", "art", agent="ben", cwd=other)
    member.done("synapse-git", "claim", "boat.png", "-t", "art")
    member.write("boat.png")
    assert not settled(owner, member)
    member.done("synapse-git", "release", "-t", "art", "--force", "--reason", "over", cwd=other)
    member.done("synapse-git", "release", "-t", "art")
    assert settled(owner, member) == {"boat.png"}


def test_no_claim_follows_one_that_was_forced_away_while_the_hub_was_stopped(team):
    owner, member = team
    member.done("synapse-git", "claim", "boat.png", "dock.png", "-t", "art")
    sh(member, "echo more | tee -a boat.png dock.png")
    assert not settled(owner, member)
    member.stop_hub()
    owner.done("synapse-git", "release", "dock.png", "--force", "--reason", "mine")
    settle(member, owner, member)
    member.done("synapse-git", "release", "-t", "art")
    assert settled(owner, member) == {"boat.png"}


def test_an_agents_claim_covers_its_edit_but_no_save_in_another_checkout(team):
    owner, member = team
    other = member.repo.parent / "elsewhere"
    member.done("git", "worktree", "add", "-qb", "elsewhere", other)
    agent = SimulatedAgent.started(member, cwd=other, route=OwnProcess)
    assert agent.run("synapse-git claim boat.png dock.png --until-merged").status == 0
    assert agent.write("dock.png").ok
    member.write("boat.png")
    assert settled(owner, member) == {"boat.png"}
    agent.run("git restore dock.png; synapse-git release --all")
    agent.exit()
    member.done("git", "worktree", "remove", "--force", other)


@pytest.mark.parametrize(("status", "expected"), [(0, {"boat.png"}), (1, set())])
def test_the_claim_follows_only_a_run_that_has_succeeded(team, status, expected):
    owner, member = team
    script = f"echo more >>boat.png; exit {status}"
    assert member.synapse("run", "boat.png", "--", "sh", "-c", script).code == status
    assert settled(owner, member) == expected


def test_a_claim_that_is_asked_for_after_the_save_outlasts_a_discard(team):
    owner, member = team
    member.write("boat.png")
    assert settled(owner, member)
    member.done("synapse-git", "claim", "boat.png")
    member.done("git", "restore", "boat.png")
    assert not settled(owner, member)
    assert [claim["paths"] for claim in hub_client.claims(owner.env)] == [["boat.png"]]
    member.done("synapse-git", "release")


def test_only_a_release_that_names_the_file_frees_it(team):
    owner, member = team
    sh(member, "echo more | tee -a boat.png dock.png")
    assert settled(owner, member) == {"boat.png", "dock.png"}
    bare = member.synapse("release")
    assert bare.code != 0 and "Held until the merge: boat.png, dock.png" in bare.text
    assert "Held until the merge: boat.png, dock.png" in member.done("synapse-git", "release", "--all")
    advice = owner.synapse("claim", "boat.png").err.rpartition("(this is logged):")[2].splitlines()[0]
    sh(owner, advice)
    assert settled(owner, member) == {"dock.png"}
    member.write("boat.png", "a new change\n")
    assert settled(owner, member) == {"boat.png", "dock.png"}


def test_a_save_that_is_undone_does_not_bring_a_released_claim_back(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git commit -qam boat")
    assert settled(owner, member) == {"boat.png"}
    member.done("synapse-git", "release", "boat.png")
    assert not settled(owner, member)
    member.write("boat.png", "by accident\n")
    assert settled(owner, member) == {"boat.png"}
    member.done("git", "restore", "boat.png")
    assert not settled(owner, member)


def test_the_forced_end_of_a_typed_claim_leaves_an_earlier_lockable_claim(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git commit -qam boat")
    assert settled(owner, member) == {"boat.png"}
    member.done("synapse-git", "claim", "boat.png", "-t", "art", agent="ben")
    settle(member, owner)
    member.done("synapse-git", "release", "-t", "art", "--force", "--reason", "stuck")
    assert settled(owner, member) == {"boat.png"}


def test_a_refused_change_gets_the_file_when_its_holder_is_done(team):
    owner, member = team
    owner.write("boat.png")
    settle(owner, member)
    first_holder = holder_of(owner, "boat.png")
    sh(member, "echo more | tee -a boat.png dock.png")
    assert settled(owner, member) == {"boat.png", "dock.png"}
    assert holder_of(owner, "boat.png") == first_holder
    owner.done("git", "restore", "boat.png")
    settle(owner, member)
    assert holder_of(owner, "boat.png") == holder_of(owner, "dock.png") != first_holder


def test_a_file_that_is_stashed_at_once_is_claimed(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git stash -q")
    assert settled(owner, member) == {"boat.png"}


def test_a_commit_that_comes_back_claims_again(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git commit -qam boat; git reset -q --hard HEAD~")
    assert not settled(owner, member)
    member.done("git", "reset", "-q", "--hard", "ORIG_HEAD")
    assert settled(owner, member) == {"boat.png"}


def test_a_commit_without_hooks_is_claimed_at_the_next_start(team):
    owner, member = team
    member.stop_hub()
    script = """
    echo more >>boat.png; git add boat.png; git() { command git -c core.hooksPath=/dev/null "$@"; }
    git update-ref -m snapshot HEAD "$(git commit-tree -p HEAD -m direct "$(git write-tree)")"; git switch -q main
    """
    sh(member, script)
    assert settled(owner, member) == {"boat.png"}


def test_a_change_stays_claimed_in_a_colleagues_feature_branch(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git commit -qam boat; git push -q origin HEAD")
    on_the_forge(owner, "git push -q origin origin/draw:refs/heads/feature :draw")
    sh(member, "git fetch -q --prune; git switch -q main; git branch -qD draw")
    assert settled(owner, member) == {"boat.png"}
    on_the_forge(owner, "git push -q origin :feature")


def test_a_long_lived_branch_that_the_remote_lacks_keeps_its_changes_claimed(team):
    owner, member = team
    sh(member, "git switch -qc develop; echo more >>boat.png; git commit -qam boat")
    assert settled(owner, member) == {"boat.png"}


def test_an_untracked_file_is_claimed_once_it_is_staged_or_an_agent_writes_it(team):
    owner, member = team
    sh(member, "echo private | tee offer.png >sketch.png")
    assert not settled(owner, member)
    member.done("git", "add", "sketch.png")
    agent = SimulatedAgent.started(member, route=OwnProcess)
    assert agent.run("echo new >drawn.png").ok
    assert settled(owner, member) == {"sketch.png", "drawn.png"}
    agent.exit()


def test_a_save_with_the_same_bytes_or_of_a_skipped_file_claims_nothing(team):
    owner, member = team
    sh(member, "cp boat.png copy; mv copy boat.png; git update-index --skip-worktree dock.png; echo more >>dock.png")
    assert not settled(owner, member)
    member.done("git", "update-index", "--no-skip-worktree", "dock.png")


def test_an_orphan_branch_claims_nothing(team):
    owner, member = team
    sh(member, "git checkout -q --orphan apart; git commit -qm first; echo more >>boat.png")
    assert not settled(owner, member)


def test_the_base_says_what_is_lockable_on_an_older_branch(team):
    owner, member = team
    sh(member, "echo more | tee -a src/a.py boat.png; git commit -qam both")
    assert settled(owner, member) == {"boat.png"}
    on_the_forge(owner, "echo 'a.py lockable=true' >.gitattributes; git commit -qam other")
    member.done("git", "fetch", "-q")
    assert settled(owner, member) == {"src/a.py"}
    on_the_forge(owner, "git revert --no-edit HEAD")


def test_a_sparse_checkout_claims_too(team):
    owner, member = team
    sh(member, "git sparse-checkout set --no-cone '*.png'; echo more >>boat.png")
    assert settled(owner, member) == {"boat.png"}
    sh(member, "git restore boat.png; git sparse-checkout disable")


def test_a_colleagues_file_may_be_taken_back_out_of_a_branch(team):
    owner, member = team
    sh(member, "echo more | tee -a boat.png dock.png; git commit -qam both; synapse-git release dock.png")
    owner.write("dock.png")
    assert settled(owner, member) == {"boat.png", "dock.png"}
    refused(member.commit("dock.png", ""), "dock.png")
    sh(member, "git checkout -q origin/main -- dock.png; git commit -qm 'leave the dock alone'")


def test_a_further_claim_begins_after_512_files(team):
    owner, member = team
    sh(member, "mkdir icons; for n in $(seq 520); do echo $n >icons/$n.png; done; git add icons; git commit -qm icons")
    settle(member)
    assert sorted(len(claim["paths"]) for claim in lockable_claims(owner)) == [8, 512]


def test_the_setting_turns_it_off(team):
    owner, member = team
    member.done("git", "config", "synapse.guard.lockable", "false")
    sh(member, "echo more >>boat.png; git commit -qam boat")
    assert not settled(owner, member)
    member.done("git", "config", "--unset", "synapse.guard.lockable")


def test_letter_case_is_ignored_where_git_ignores_it(team):
    owner, member = team
    member.done("git", "config", "core.ignoreCase", "true")
    sh(member, "echo more >>Gull.png; git commit -qam gull; git push -qu origin HEAD; echo more >>dock.png")
    assert settled(owner, member) == {"gull.png", "dock.png"}
    refused(owner.commit("Gull.png", "ana"))
    owner.done("git", "reset", "-q", "--hard")
    on_the_forge(owner, "git merge -q --squash origin/draw; git commit -qm squashed")
    owner.done("git", "fetch", "-q")
    assert settled(owner, member) == {"dock.png"}
    member.done("git", "config", "--unset", "core.ignoreCase")


def test_a_commit_is_claimed_when_the_owner_is_back_also_after_a_switch_and_a_restart(team):
    owner, member = team
    owner.stop_hub()
    sh(member, "echo more | tee -a boat.png dock.png; git commit -qm boat boat.png")
    settle(member)
    sh(member, "git restore dock.png; git switch -q main")
    member.stop_hub()
    assert settled(owner, member) == {"boat.png"}


@pytest.mark.skipif(not shutil.which("git-lfs"), reason="needs Git LFS")
def test_a_file_in_git_lfs_is_claimed_until_its_merge(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        sh(member, "git lfs install --local --skip-repo; git lfs track --lockable '*.psd'")
        sh(member, "echo art >art.psd; git add .; git commit -qm art; git lfs push origin main; git push -q")
        assert not settled(owner, member)
        sh(member, "git switch -qc draw; chmod u+w art.psd; echo art >art.psd")
        assert not settled(owner, member), "the same bytes are no change"
        sh(member, "echo more >>art.psd")
        assert settled(owner, member) == {"art.psd"}
        member.done("git", "restore", "art.psd")
        assert not settled(owner, member)
        sh(member, "echo more >>art.psd; git commit -qam more; git lfs push origin draw; git push -qu origin HEAD")
        assert settled(owner, member) == {"art.psd"}
        member.stop_hub()
        on_the_forge(owner, "git merge -q --squash origin/draw; git commit -qm squashed")
        owner.done("git", "fetch", "-q")
        settle(owner)
        assert not claimed(owner)


def test_a_file_in_a_submodule_is_claimed_until_it_is_pushed_there(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        art = box.init("art")
        sh(box, GALLERY.replace("git push -q", "git clone -q --bare . ../art.git"), cwd=art)
        member.done("git", "-c", "protocol.file.allow=always", "submodule", "add", "-q", f"{art}.git", "art")
        sh(member, "git commit -qm art; synapse-git install")
        settle(member)
        member.write("art/boat.png")
        assert settled(owner, member) == {"art/boat.png"}
        sh(member, "cd art; echo more >>dock.png; git commit -qam both")
        assert settled(owner, member) == {"art/boat.png", "art/dock.png"}
        sh(member, "cd art; git push -q")
        assert not settled(owner, member)


def test_past_the_limit_on_lockable_claims_the_advised_claim_of_the_folder_works(box, repo):
    for number in range(MAX_CLAIMS_PER_AGENT):
        claim = {"agent": "ana", "namespace": "other", "task_id": f"lockable:{number}", "paths": [f"{number}"]}
        hub_client.command(box.env, "/v2/claim", claim)
    box.write("art/.gitattributes", "*.png lockable\n")
    box.write("art/boat.png")
    sh(box, "git switch -qc draw; git add art")
    warning = allowed(box.git("commit", "-qm", "boat")).err
    assert "so nothing protects it: art/boat.png" in warning
    sh(box, warning.partition("Claim the folder:")[2])
    settle(box)
    assert ["art"] in [claim["paths"] for claim in hub_client.claims(box.env)]
    assert not box.synapse("status", "--json").json()["needs_you"]


def test_a_clone_that_is_away_keeps_its_claims_and_one_without_the_guard_has_none(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        start_gallery(owner, member)
        sh(member, "git switch -qc draw; echo more >>boat.png; git commit -qam boat")
        away = member.repo.rename(member.home / "away")
        assert settled(owner, member) == {"boat.png"}
        away.rename(member.repo)
        assert settled(owner, member) == {"boat.png"}
        sh(member, "synapse-git uninstall; echo more >>dock.png")
        assert not settled(owner, member)


@long_only
def test_a_commit_claims_although_inotify_has_no_watches_left(box, repo):
    limited = ("unshare", "-Ur", "sh", "-c", 'echo 1 >/proc/sys/user/max_inotify_watches && exec "$@"', "sh")
    if not shutil.which("unshare") or box.run(*limited, "true").code:
        pytest.skip("no user namespaces here")
    box.stop_hub()
    box.done(*limited, "synapse-git", "hub", "start")
    box.write(".gitattributes", "*.png lockable\n")
    sh(box, "git switch -qc draw; echo boat >src/boat.png; git add .; git commit -qm boat")
    settle(box)
    assert claimed(box) == {"src/boat.png"}


def test_changes_from_before_the_join_claim_nothing(box, tmp_path):
    with Host(tmp_path, "a") as owner, Host(tmp_path, "b") as member:
        upstream = origin(box)
        for host in (owner, member):
            host.clone(upstream)
        start_gallery(member)
        sh(member, "git switch -qc draw; echo more >>boat.png; git commit -qam boat")
        assert settled(member, member) == {"boat.png"}
        allowed(join(member, *start_team(owner)))
        assert not settled(owner, member)


def test_a_commit_that_comes_back_from_a_reset_is_claimed_again(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git commit -qam boat")
    assert settled(owner, member) == {"boat.png"}
    member.done("git", "reset", "-q", "--hard", "HEAD~")
    assert not settled(owner, member)
    member.done("git", "reset", "-q", "--hard", "ORIG_HEAD")
    assert settled(owner, member) == {"boat.png"}


def test_an_earlier_draft_that_comes_back_after_the_merge_is_claimed(team):
    owner, member = team
    sh(
        member,
        "for n in 1 2; do echo $n >>boat.png; git commit -qam $n; done; git push -qu origin HEAD",
    )
    assert settled(owner, member) == {"boat.png"}
    on_the_forge(owner, "git merge -q --no-ff -m merged origin/draw")
    member.done("git", "fetch", "-q")
    assert not settled(owner, member)
    sh(member, "git switch -qc again origin/main; git checkout -q draw~ -- boat.png; git commit -qm 'first draft'")
    assert settled(owner, member) == {"boat.png"}


def test_a_lock_that_git_has_left_behind_stops_no_claim(team):
    owner, member = team
    sh(member, "touch -t 202001010000 .git/index.lock; echo more >>boat.png")
    try:
        assert settled(owner, member) == {"boat.png"}
    finally:
        (member.repo / ".git/index.lock").unlink()


def test_a_damaged_worktree_keeps_its_claim_and_stops_no_other(team):
    owner, member = team
    sh(member, "git worktree add -qb side ../side; echo more >>../side/dock.png")
    assert settled(owner, member) == {"dock.png"}
    sh(member, "echo damaged >.git/worktrees/side/index; echo more >>boat.png")
    try:
        assert settled(owner, member) == {"boat.png", "dock.png"}
    finally:
        sh(member, "rm -r ../side; git worktree prune")


def test_status_names_the_stash_that_keeps_a_file(team):
    owner, member = team
    sh(member, "echo more >>boat.png; git stash -q")
    assert settled(owner, member) == {"boat.png"}
    assert "a stash with a change of boat.png" in member.done("synapse-git", "status", task_of(member, "boat.png"))


def test_a_merge_that_keeps_one_version_ends_the_alert_about_the_other(team):
    owner, member = team
    sh(member, "echo one >>boat.png; git commit -qam one; git switch -qc rival main")
    sh(member, "echo two >>boat.png; git commit -qam two")
    settle(member)
    assert "lacks your unmerged work" in member.done("synapse-git", "status")
    member.done("git", "merge", "-q", "--strategy-option=ours", "--no-edit", "draw")
    assert settled(owner, member) == {"boat.png"}
    assert "lacks your unmerged work" not in member.done("synapse-git", "status")


def test_a_merged_change_has_no_alert_when_a_colleague_gets_its_file(team):
    owner, member = team
    owner.write("dock.png")
    sh(member, "echo mine >>boat.png")
    assert settled(owner, member) == {"boat.png", "dock.png"}
    sh(member, "git commit -qam boat; git push -qu origin HEAD")
    owner.write("boat.png")
    on_the_forge(owner, "git merge -q --squash origin/draw; git commit -qm squashed")
    member.done("git", "fetch", "-q")
    assert settled(owner, member) == {"boat.png", "dock.png"}
    assert not member.synapse("status", "--json").json()["needs_you"]


def test_the_timer_claims_the_saves_that_the_watcher_misses(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        start_gallery(owner, member)
        member.stop_hub()
        pid_file = member.state / "pipes/pid"
        with subprocess.Popen([sys.executable, "-I", "-c", HUB_WITHOUT_SAVES], env=member.env, cwd="/") as hub:
            try:
                until(lambda: pid_file.exists() and pid_file.read_text().strip() == str(hub.pid))
                assert not settled(owner, member)
                member.write("boat.png")
                until(lambda: claimed(owner) == {"boat.png"})
                member.write("boat.png", "boat\n")
                member.write("dock.png")
                until(lambda: claimed(owner) == {"dock.png"})
            finally:
                hub.terminate()
