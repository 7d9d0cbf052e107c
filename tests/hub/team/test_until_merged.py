"""Real hubs end a claim when its work is merged, and keep its report current."""

import shutil

import pytest

from synapse_git.client import hub_client
from tests.hub.team.hosts import NAMESPACE, pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import allowed, refused
from tests.support.waiting import settle, until

PROPOSE = "echo more >>src/a.py && git commit -qam change && git push -qu origin HEAD"


@pytest.fixture
def team(box, tmp_path):
    """The owner, and a member whose agent ana holds src/a.py until her pushed branch is merged."""
    with pair(box, tmp_path, "--edits", "warn") as (owner, member):
        member.done("git", "switch", "-qc", "work")
        member.done("synapse-git", "claim", "src/a.py", "-t", "basket", "--until-merged", agent="ana")
        member.done("sh", "-c", PROPOSE, agent="ana")
        until(lambda: report(owner)["files"] and not report(owner)["has_further_work"])
        yield owner, member


def claims(host):
    return [claim for claim in hub_client.claims(host.env) if claim["task_id"] == "basket"]


def report(host):
    return claims(host)[0]["report"]


def squash_on_the_forge(box, host):
    url = host.done("git", "remote", "get-url", "origin").strip()
    script = 'git clone -q "$0" forge && cd forge && git merge -q --squash origin/work && git commit -qm squashed'
    box.done("sh", "-c", f"{script} && git push -q origin main :work", url, cwd=box.home)


def test_a_commit_right_after_the_pull_is_not_refused(box, team):
    owner, member = team
    # The hub's periodic poll tells its hooks that a claim in this project ends with a merge.
    settle(owner)
    squash_on_the_forge(box, owner)
    refused(owner.commit("src/a.py", "bob"))
    owner.done("git", "reset", "-q", "--hard")
    script = "git pull -q && echo mine >>src/a.py && git commit -qam mine"
    allowed(owner.run("sh", "-c", script, agent="bob"))
    until(lambda: "ended with the merge" in member.done("synapse-git", "inbox", agent="ana"))
    settle(member, owner)
    assert owner.done("synapse-git", "log").count("ended with the merge") == 1


@pytest.mark.parametrize("has_ended", [False, True])
def test_a_members_agent_hears_of_a_waiter_only_while_its_claim_lasts(box, tmp_path, has_ended):
    with pair(box, tmp_path, "--edits", "warn") as (owner, member):
        agent = SimulatedAgent.started(member)
        agent.run("synapse-git claim src/a.py -t basket --until-merged")
        assert owner.synapse("claim", "src/a.py", "--wait", "1s", agent="bob").code == 1
        until(lambda: "began to wait" in member.done("synapse-git", "log", "--json"))
        if has_ended:
            owner.done("synapse-git", "release", "-t", "basket", "--force", "--reason", "over", agent="bob")
            until(lambda: not claims(owner))
        heard = agent.heard_by_next_call()
        assert ("bob began to wait" in heard) is not has_ended
        assert ("The merge frees it" in heard) is not has_ended


def test_uncommitted_work_is_reported_and_keeps_the_claim(box, team):
    owner, member = team
    member.write("src/a.py", "further\n")
    until(lambda: report(owner)["has_further_work"])
    squash_on_the_forge(box, owner)
    for host in team:
        host.done("git", "fetch", "-q")
    until(lambda: not report(owner)["files"])
    assert report(owner)["has_further_work"]
    member.done("git", "checkout", "src/a.py", agent="ana")
    until(lambda: not claims(owner))


def test_the_holder_proves_the_merge_of_a_deleted_branch_after_a_restart(box, team):
    owner, member = team
    member.stop_hub()
    squash_on_the_forge(box, owner)
    script = "git switch -q main && git pull -q --prune && git branch -qD work"
    member.done("sh", "-c", script.replace("git ", "git -c core.hooksPath=/dev/null "))
    member.done("synapse-git", "status")
    until(lambda: not claims(owner))


def test_work_in_a_later_worktree_counts_and_outlasts_that_worktree(box, tmp_path):
    with pair(box, tmp_path, "--edits", "warn") as (owner, member):
        first, second = member.repo.parent / "first", member.repo.parent / "second"
        member.done("git", "worktree", "add", "-q", first)
        member.done("synapse-git", "claim", "src/a.py", "-t", "basket", "--until-merged", agent="ana", cwd=first)
        member.done("git", "worktree", "add", "-qb", "work", second)
        member.done("sh", "-c", PROPOSE, agent="ana", cwd=second)
        until(lambda: report(owner)["files"])
        for worktree in (first, second):
            member.done("git", "worktree", "remove", worktree)
        for _ in range(2):
            settle(member)
        assert claims(owner)[0]["namespace"] == NAMESPACE
        squash_on_the_forge(box, owner)
        member.done("git", "fetch", "-q")
        until(lambda: not claims(owner))


def test_an_idle_hub_starts_no_process(team):
    def is_idle(host, trace):
        trace.write_text("")
        for _ in range(2):
            settle(host)
        return not trace.read_text()

    for host in team:
        trace = host.home / "trace"
        host.done("git", "config", "--global", "trace2.normalTarget", trace)
        # The trace does show the hub's processes.
        host.done("git", "-c", "core.hooksPath=/dev/null", "branch", "moved")
        until(lambda trace=trace: "for-each-ref" in trace.read_text())
        until(lambda host=host, trace=trace: is_idle(host, trace), 60)


def test_without_a_team_a_quick_merge_ends_the_claim_and_a_commit_does_not(box, repo):
    box.done("git", "config", "synapse.guard.releaseOn", "commit")
    box.done("git", "switch", "-qc", "work")
    box.done("synapse-git", "claim", "src", "-t", "basket", "--until-merged", agent="ana")
    box.done("sh", "-c", "echo more >>src/a.py && git commit -qam change", agent="ana")
    settle(box)
    assert claims(box)
    script = "echo more >>src/b.py && git commit -qam more && git switch -q main && git merge -q work"
    box.done("sh", "-c", script, agent="ana")
    until(lambda: not claims(box))


def test_while_the_owner_is_away_a_members_proof_lifts_its_own_refusal(box, tmp_path):
    with pair(box, tmp_path, "--edits", "warn") as (owner, member):
        owner.done("git", "switch", "-qc", "work")
        owner.done("synapse-git", "claim", "src/a.py", "-t", "basket", "--until-merged", agent="ana")
        owner.done("sh", "-c", PROPOSE, agent="ana")
        until(lambda: report(owner)["files"] and not report(owner)["has_further_work"])
        settle(member)
        owner.stop_hub()
        squash_on_the_forge(box, member)
        refused(member.commit("src/a.py", "bob"))
        member.done("sh", "-c", "git reset -q --hard && git pull -q")
        allowed(member.commit("src/a.py", "bob"))


def test_release_on_merge_ends_an_agents_automatic_claim_at_a_squash(box, repo, claude):
    box.done("git", "config", "synapse.guard.releaseOn", "merge")
    box.done("git", "switch", "-qc", "work")
    claude("s1").write("src/a.py", "mine\n")
    box.done("git", "commit", "-qam", "change")
    settle(box)
    assert hub_client.claims(box.env)
    box.done("sh", "-c", "git switch -q main && git merge -q --squash work && git commit -qm squashed")
    until(lambda: not hub_client.claims(box.env))


def test_the_report_has_reached_the_owner_when_the_push_arrives(team):
    owner, member = team
    member.done("sh", "-c", "echo again >>src/a.py && git commit -qam again", agent="ana")
    commit = member.done("git", "rev-parse", "HEAD").strip()
    member.done("git", "push", "--dry-run", agent="ana")
    settle(member, owner)
    assert commit not in str(report(owner))
    # The push fails after the hook, so only the hook can have told the owner.
    url = member.done("git", "remote", "get-url", "origin").strip()
    member.done("git", "-C", url, "config", "receive.maxInputSize", "1")
    pushed = member.git("push", agent="ana")
    assert pushed.code != 0
    # On a busy machine the hook gives up waiting, and says so.
    if "has not heard of this push" in pushed.err:
        settle(member, owner)
    assert [branch["commit"] for branch in report(owner)["branches"] if branch["is_work"]] == [commit]


def test_a_push_goes_on_with_a_warning_while_the_owner_is_away(team):
    owner, member = team
    member.done("sh", "-c", "echo again >>src/a.py && git commit -qam again", agent="ana")
    owner.stop_hub()
    pushed = member.git("push", agent="ana")
    assert pushed.code == 0 and "has not heard of this push" in pushed.err
    member.done("sh", "-c", "git switch -qc other origin/main && git commit -q --allow-empty -m other", agent="ana")
    assert "has not heard" not in member.git("push", "origin", "HEAD", agent="ana").err


def test_an_earlier_push_from_another_clone_passes_once_the_claim_covers_its_file(box, team):
    owner, member = team
    url = member.done("git", "remote", "get-url", "origin").strip()
    propose = "git switch -qc typo && echo typo >>src/b.py && git commit -qam typo && git push -qu origin HEAD"
    script = f'git clone -q "$0" ../second && cd ../second && synapse-git install && {propose}'
    member.done("sh", "-c", script, url, agent="ana")
    member.done("synapse-git", "claim", "src/b.py", "-t", "basket", "--until-merged", agent="ana")
    owner.done("git", "fetch", "-q")
    until(lambda: report(owner)["other_files"])
    assert owner.synapse("check", "--commits", "origin/main..origin/typo").code == 0


def test_work_that_goes_on_in_another_clone_ends_the_claim_with_its_merge(box, team):
    owner, member = team
    url = member.done("git", "remote", "get-url", "origin").strip()
    correct = "git switch -q work && echo better >src/a.py && git commit -qam better && git push -q"
    script = f'git clone -q "$0" ../second && cd ../second && synapse-git install && {correct}'
    member.done("sh", "-c", script, url, agent="ana")
    settle(member, owner)
    squash_on_the_forge(box, owner)
    owner.done("git", "fetch", "-q")
    until(lambda: not claims(owner))


def test_the_last_report_stands_after_a_handoff(box, team):
    owner, member = team
    member.done("synapse-git", "handoff", f"{owner.name}/cy", "-t", "basket", agent="ana")
    settle(owner, member, owner)
    assert report(owner)["files"] and not report(owner)["has_further_work"]
    squash_on_the_forge(box, owner)
    owner.done("git", "fetch", "-q")
    until(lambda: not claims(owner))


def test_the_givers_unpushed_work_keeps_the_claim_after_a_handoff(box, team):
    owner, member = team
    member.done("sh", "-c", "echo again >>src/a.py && git commit -qam again", agent="ana")
    until(lambda: report(owner)["has_further_work"])
    member.done("synapse-git", "handoff", f"{owner.name}/cy", "-t", "basket", agent="ana")
    squash_on_the_forge(box, owner)
    owner.done("git", "fetch", "-q")
    settle(owner, member, owner)
    assert report(owner)["has_further_work"]


def test_the_givers_merge_does_not_end_a_claim_with_the_recipients_work(box, team):
    owner, member = team
    member.done("synapse-git", "handoff", f"{owner.name}/cy", "-t", "basket", agent="ana")
    script = "git fetch -q && git switch -qc more origin/work && echo mine >>src/a.py && git commit -qam mine"
    owner.done("sh", "-c", script, agent="cy")
    settle(owner)
    squash_on_the_forge(box, owner)
    member.done("git", "fetch", "-q")
    settle(member, owner)
    assert claims(owner)[0]["kept_by"] == {"branches": ["more"], "uncommitted": []}


def test_the_recipients_commit_is_reported_however_long_its_hooks_take(team):
    owner, member = team
    member.done("synapse-git", "handoff", f"{owner.name}/cy", "-t", "basket", agent="ana")
    settle(owner)
    # No file changes on the disk, so only the commit shows where the recipient works.
    script = "git switch -qc more && git rm -q --cached src/a.py && git commit -qm mine"
    with (owner.repo / ".git/hooks/commit-msg").open("a") as hook:
        hook.write("sleep 5\n")
    owner.done("sh", "-c", script, agent="cy")
    until(lambda: claims(owner)[0]["kept_by"]["branches"] == ["more"] and report(owner)["has_further_work"])


def test_the_last_report_stands_when_its_clone_is_gone(box, team):
    owner, member = team
    shutil.rmtree(member.repo / ".git")
    settle(member, owner)
    assert report(owner)["files"] and not report(owner)["has_further_work"]
    squash_on_the_forge(box, owner)
    owner.done("git", "fetch", "-q")
    until(lambda: not claims(owner))


def test_a_merged_claim_refuses_no_change_but_delays_a_grant(box, team):
    owner, member = team
    member.stop_hub()
    squash_on_the_forge(box, owner)
    owner.done("git", "pull", "-q")
    until(lambda: all(claim.get("merged") for claim in claims(owner)))
    refusal = owner.synapse("claim", "src/a.py", agent="bob")
    # On a very slow machine the member's cached lease has run out by now.
    assert refusal.code == 0 or "has ended with its merge" in refusal.text
    assert "until its work is merged" not in refusal.text
    allowed(owner.commit("src/a.py", "bob"))
    allowed(owner.git("push", "-q", agent="bob"))


def test_the_holder_is_not_warned_of_conflicts_in_merged_files(box, team):
    owner, member = team
    squash_on_the_forge(box, owner)
    owner.done("git", "pull", "-q")
    until(lambda: not claims(owner))
    member.done("sh", "-c", "echo hers >src/b.py", agent="ana")
    owner.done("sh", "-c", "echo his | tee src/a.py >src/b.py && git commit -qam again", agent="bob")

    def conflicting_files():
        found = hub_client.query(member.env, "/v2/conflicts", repository=str(member.repo / ".git")).document
        return {clash["path"] for conflict in found["conflicts"] for clash in conflict["files"]}

    until(lambda: conflicting_files() == {"src/b.py"})
    listed = member.synapse("conflicts", "--all-hosts").text
    assert "src/b.py" in listed and "src/a.py" not in listed
