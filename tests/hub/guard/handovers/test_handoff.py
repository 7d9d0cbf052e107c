"""Tests that `handoff` passes a task's uncommitted work and its checkpoint to the recipient."""

import re

import pytest

from tests.support.waiting import until

LONG = "".join(f"line {number}\n" for number in range(40))


@pytest.fixture
def agents(box, repo, claude):
    """Two sessions in their first turn, and a long file."""
    box.write("src/long.txt", LONG)
    box.done("git", "add", "-A")
    box.done("git", "commit", "-qm", "a long file")
    sessions = claude("giver"), claude("taker")
    for session in sessions:
        session.event("UserPromptSubmit", prompt="build the basket")
    return sessions


@pytest.fixture
def handed(agents):
    """The giver has edited files inside and outside ``src``, claimed ``src`` and handed it off. It is still working."""
    giver, taker = agents
    giver.edit("src/long.txt", "line 5\n", "begun by the giver\n")
    giver.write("src/new.txt", "a new file\n")
    giver.write("outside.txt", "not of this task\n")
    giver.run("synapse-git claim src -t basket")
    assert "elsewhere" not in giver.run(f"synapse-git handoff {taker.name}").text
    return agents


def committed(box, path):
    return box.git("show", f"HEAD:{path}").out


def advice(text, verb):
    return re.search(f"synapse-git {verb} .*", text)[0]


@pytest.mark.parametrize(
    "command",
    [
        "git add src && git commit -qm basket",
        "synapse-git commit -m basket",
        "synapse-git commit -m basket --of claude-1 --of claude-2 -- src",
    ],
)
def test_the_recipient_rewrites_and_commits_the_givers_lines(box, handed, command):
    giver, taker = handed
    taker.heard_by_next_call()
    assert taker.edit("src/long.txt", "begun by the giver", "begun by the giver, and finished").told == ""
    taker.run(command)
    assert "begun by the giver, and finished" in committed(box, "src/long.txt")
    assert box.done("git", "status", "--porcelain").strip() == "?? outside.txt"
    assert "not of this task" in box.done("synapse-git", "diff", giver.name)


def test_the_recipient_can_test_and_remove_handed_work_without_a_loss_report(box, handed):
    giver, taker = handed
    taker.run("synapse-git alone -- sh -c 'test -e src/new.txt && ! test -e outside.txt'")
    assert taker.dry_run("git checkout -- src").question
    taker.edit("src/long.txt", "begun by the giver\n", "")
    taker.run("rm src/new.txt")
    assert "recover" not in giver.heard_by_next_call() + taker.heard() + box.done("synapse-git", "status")
    box.done("synapse-git", "recover", "src/new.txt")
    assert (box.cwd / "src/new.txt").read_text() == "a new file\n"


def test_the_recipient_may_commit_only_handed_paths_even_after_release(box, handed):
    giver, taker = handed
    giver.run("synapse-git release --all")
    taker.run("synapse-git claim --add -t basket outside.txt")
    assert not taker.run("synapse-git commit -m all --of claude-1", check=False).ok
    assert "SCOPE_CONFLICT" in taker.run("git add outside.txt && git commit -qm x", check=False).text
    taker.run("synapse-git release basket")
    taker.run("git commit -qm x src/long.txt")


def test_the_work_follows_a_second_handoff_and_a_restart(box, handed, claude):
    _, taker = handed
    third = claude("third")
    taker.edit("src/long.txt", "line 20\n", "by the taker\n")
    taker.run(f"synapse-git handoff {third.name} -t basket")
    box.stop_hub()
    box.done("synapse-git", "status", "basket")
    third.run("git commit -qm basket src/long.txt")
    assert {"begun by the giver", "by the taker"} <= set(committed(box, "src/long.txt").splitlines())


def test_the_givers_turn_can_still_be_undone(box, handed):
    handed[0].event("Stop")
    box.done("synapse-git", "undo", handed[0].name, "--last")
    assert box.done("git", "status", "--porcelain") == ""


def test_the_printed_advice_recovers_a_task_after_handoff_and_crash(box, handed, claude):
    _, taker = handed
    stranger, long = claude("stranger"), box.cwd / "src/long.txt"
    long.write_text(long.read_text().replace("line 35\n", "by the person\n"))
    assert not taker.run("git commit -qm basket src/long.txt", check=False).ok
    taker.run("synapse-git commit -m basket")
    taker.edit("src/long.txt", "line 20\n", "the rest\n")
    taker.run("""synapse-git checkpoint --data '"commit the rest"'""")
    taker.exit(suddenly=True)
    assert "SCOPE_CONFLICT" in stranger.run("git commit -qm x src/long.txt", check=False).text

    heir = claude("heir")
    release = advice(heir.edit("src/long.txt", "line 1\n", "x\n", check=False).text, "release")
    claimed = heir.run(advice(heir.run(release).text, "claim"))
    assert "commit the rest" in heir.run(advice(claimed.text, "checkpoint")).text
    assert "STALE_EPOCH" in stranger.run(release, check=False).text
    assert "SCOPE_CONFLICT" in stranger.run("git commit -qm x src/long.txt", check=False).text
    heir.run(advice(heir.run("synapse-git commit -m rest", check=False).text, "commit"))
    assert committed(box, "src/long.txt") == long.read_text().replace("by the person", "line 35")
    assert "+by the person" in box.done("synapse-git", "diff", "you")


def test_a_recipient_in_another_worktree_gets_the_claim_and_the_checkpoint(box, agents, claude):
    giver, other = agents[0], box.cwd.parent / "other"
    box.done("git", "worktree", "add", "-q", other)
    far = claude("far", cwd=other)
    giver.run("synapse-git claim src -t basket && synapse-git checkpoint --data 42")
    giver.write("src/new.txt")
    assert re.search("stay in .*: src/new.txt", giver.run(f"synapse-git handoff {far.name}").text)
    assert "has a checkpoint" in far.run("synapse-git claim src -t basket").text
    assert far.run("synapse-git checkpoint --show").result.json() == 42
    assert "SCOPE_CONFLICT" in box.synapse("claim", "src", agent="ana", cwd=other).text
    until(lambda: box.synapse("check", "src/new.txt", agent="ana").code)


@pytest.mark.parametrize("end", ["git commit -qam yours", "git worktree remove --force ../other"])
def test_a_claim_that_ends_automatically_keeps_its_checkpoint(box, repo, claude, end):
    other = repo.parent / "other"
    box.done("git", "worktree", "add", "-q", other)
    worker = claude("worker", cwd=other)
    worker.run("synapse-git claim src/a.py -t basket && synapse-git checkpoint --data 42")
    worker.write("src/a.py")
    box.done(*end.split(), cwd=other)
    until(lambda: box.synapse("status", "basket").code)
    assert "checkpoint" in box.synapse("status", "basket").text
    taken = box.synapse("claim", "src", "-t", "basket", "--wait", "20", "--json", agent="ana")
    assert taken.json()["checkpoint"] == 42
    assert box.done(*advice(box.done("synapse-git", "status", "basket"), "checkpoint").split()).strip() == "42"


def test_another_agent_is_advised_how_to_commit_an_ended_holders_files(box, agents):
    first, standby = agents
    first.run("synapse-git claim src -t basket")
    first.write("src/new.txt")
    first.exit()
    standby.run(advice(standby.run("synapse-git claim src -t basket", check=False).text, "release"))
    standby.run("synapse-git claim src -t basket")
    standby.run(re.search("git add .*", standby.run("synapse-git commit -m rest", check=False).text)[0])
    assert box.done("git", "status", "--porcelain") == ""


def test_committing_an_ended_recipients_work_includes_the_givers_lines(box, agents, claude):
    giver, taker = agents
    giver.write("src/a.py", "def gross(x):\n    return x\n")
    giver.run(f"synapse-git claim src -t basket && synapse-git handoff {taker.name}")
    giver.event("Stop")
    taker.write("src/b.py", "from a import gross\nprint(gross(1))\n")
    taker.exit()
    heir = claude("heir")
    heir.run("synapse-git release basket --force --reason ended && synapse-git claim src -t basket")
    heir.run(f"synapse-git commit -m rest --of {taker.name}")
    assert box.done("git", "status", "--porcelain") == ""


def test_a_handoff_includes_manifests_and_both_names_of_a_renamed_file(box, agents):
    giver, taker = agents
    giver.run("mkdir lib && git mv src/long.txt lib/long.txt && synapse-git claim lib -t move")
    assert "Did you mean claude-2" in giver.run("synapse-git handoff Claude2 -t move", check=False).text
    giver.run(f"synapse-git handoff {taker.name} -t move")
    taker.run("synapse-git commit -m move")
    assert box.done("git", "status", "--porcelain") == ""
    giver.write("requirements.txt", "a-library\n")
    giver.write("src/new.txt")
    giver.run(f"synapse-git handoff {taker.name}")
    giver.write("later.txt")
    taker.run("synapse-git commit -m library")
    assert box.done("git", "status", "--porcelain").strip() == "?? later.txt"


def test_a_manifest_change_is_handed_over_without_a_claim(box, agents):
    giver, taker = agents
    giver.write("requirements.txt", "clock\n")
    assert giver.run(f"synapse-git handoff {taker.name}").ok
    taker.run("synapse-git commit -m clock")
    assert committed(box, "requirements.txt") == "clock\n"


def test_a_second_handoff_leaves_out_the_files_of_the_first_and_lasts_as_long(box, agents):
    """The recipients have no hooks, so the lines stay the giver's after each handoff."""
    giver, _ = agents
    giver.write("src/new.txt")
    giver.run("synapse-git handoff bob")
    giver.write("requirements.txt", "clock\n")
    giver.run("synapse-git handoff eva")
    claims = {claim["owner"]: claim for claim in box.synapse("status", "--json").json()["claims"]}
    assert (claims["bob"]["paths"], claims["eva"]["paths"]) == (["src/new.txt"], ["requirements.txt"])
    assert claims["eva"]["lease_expires_at"] >= claims["bob"]["lease_expires_at"]


def test_a_handoff_without_changes_is_refused(agents):
    giver, taker = agents
    assert "has claimed nothing" in giver.run(f"synapse-git handoff {taker.name}", check=False).text
