"""A team can see which machines are unprotected, and a member is told what keeps its saves from claiming files."""

import shutil
import stat

import pytest

from tests.hub.team.hosts import NAMESPACE, invite, join
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


def is_named(owner):
    return "UNPROTECTED" in owner.done("synapse-git", "team", "status")


def test_the_owner_names_a_member_while_its_clone_lacks_hooks(team):
    owner, member = team
    assert not is_named(owner)
    member.done("synapse-git", "uninstall")
    until(lambda: is_named(owner))
    assert f"a clone of {NAMESPACE} has no working Git hooks on b" in owner.done("synapse-git", "doctor")

    owner.done("synapse-git", "hub", "restart")
    until(lambda: is_named(owner))
    member.done("synapse-git", "install")
    until(lambda: not is_named(owner))

    (member.repo / ".git/hooks/pre-push").chmod(0o644)
    until(lambda: is_named(owner))


@pytest.mark.parametrize("reminds", [True, False])
def test_an_agent_and_doctor_mention_an_unjoined_team_unless_silenced(box, repo, reminds):
    box.write(".synapse.toml", '[team]\nnamespace = "acme/api"\n')
    box.done("git", "config", "synapse.team.remind", str(reminds))
    assert ("not in the team acme/api" in SimulatedAgent(box, repo).start_session().text) == reminds
    assert box.synapse("doctor").code == int(reminds)


def test_join_and_doctor_say_if_the_hub_will_not_start_at_login(team):
    owner, member = team
    remark = "will not start at login"
    assert remark in join(member, *invite(owner)).err
    assert remark in member.done("synapse-git", "doctor")
    service = member.synapse("hub", "install-service", "--print", "--json").json()
    member.write(service["file"], service["text"])
    assert remark not in member.done("synapse-git", "doctor")


@pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")
def test_lockable_files_stay_read_only_until_the_team_gives_up_its_locks(team):
    owner, member = team
    member.write(".gitattributes", "*.psd filter=lfs -text lockable\n")
    picture = member.write("art/a boat.psd")
    member.done("sh", "-c", "git lfs install --skip-repo && git add . && git commit -qm art")
    member.done("git", "lfs", "post-commit")
    assert not picture.stat().st_mode & stat.S_IWUSR
    for told in (join(member, *invite(owner)).err, member.done("synapse-git", "doctor")):
        assert "git lfs lock FILE" in told and "setlockablereadonly" not in told
    member.done("synapse-git", "help", "how-to/lockable")

    member.done("git", "config", "lfs.setlockablereadonly", "false")
    findings = member.synapse("doctor", "--json").json()
    assert findings["healthy"]
    (advice,) = [finding["fix"] for finding in findings["findings"] if "read-only" in finding["what"]]
    member.done("sh", "-c", advice, cwd=member.repo / "src")
    assert picture.stat().st_mode & stat.S_IWUSR
    assert "read-only" not in member.done("synapse-git", "doctor")
