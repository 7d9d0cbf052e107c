"""Tests the user's corrections of an agent's lines: they are kept, and are included in the agent's commit."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

BASE = "import os\n\nLIMIT = 1\nOTHER = 2\n"
NOTE = "# a note of the user\n"
FUNCTION = "def cut(text):\n    print('debug', text)\n    return text[:20]\n"
CORRECTED = {
    "deleted": "def cut(text):\n    return text[:20]\n",
    "reworded": FUNCTION.replace(":20", ":30"),
    "replaced": FUNCTION.replace("return text[:20]", "words = os.fspath(0)\n    yield from words"),
    "inserted": FUNCTION.replace("    return", "    assert os.sep\n    return"),
}


@pytest.fixture
def agent(box, repo):
    """An idle agent whose last turn added a function to a file in which the user has an uncommitted note."""
    box.write("cut.py", BASE)
    box.done("sh", "-ec", "git add cut.py; git commit -qm base")
    box.write("cut.py", NOTE + BASE)
    agent = SimulatedAgent.started(box)
    prompt(agent)
    agent.edit("cut.py", "OTHER = 2\n", "OTHER = 2\n" + FUNCTION)
    agent.event("Stop")
    return agent


def prompt(agent):
    return agent.event("UserPromptSubmit", prompt="go on").told


def save(box, text):
    box.write("cut.py", text)
    box.done("synapse-git", "diff", "--stat")


def committed(box):
    return box.run("git", "show", "HEAD:cut.py").out


def losses(box):
    return [item for item in box.synapse("status", "--json").json()["needs_you"] if "took away" in item["text"]]


@pytest.mark.parametrize("how", CORRECTED)
def test_a_correction_is_committed_without_the_users_other_lines(box, agent, how):
    save(box, NOTE + BASE + CORRECTED[how])
    save(box, NOTE + BASE + CORRECTED[how] + "LATER = 3\n")
    told = prompt(agent)
    assert "cut.py (" in told and "Keep" in told and "recover" not in told
    assert not losses(box)
    said = agent.run("synapse-git commit -m cut").text
    assert committed(box) == BASE + CORRECTED[how]
    assert ("the user's corrections" in said) == (how != "deleted")
    assert [row["writer"] for row in box.synapse("diff", "--json").json()["writers"]] == ["you"]


@pytest.mark.parametrize(
    ("how", "options"), [("reworded", ""), ("inserted", ""), ("replaced", ""), ("replaced", "--turn 1")]
)
def test_corrections_can_be_left_out(box, agent, how, options):
    save(box, NOTE + BASE + CORRECTED[how])
    prompt(agent)
    assert not agent.run(f"synapse-git commit -m cut --no-corrections {options}").shown
    assert committed(box) == BASE + FUNCTION
    assert (box.cwd / "cut.py").read_text() == NOTE + BASE + CORRECTED[how]


@pytest.mark.parametrize(("command", "line"), [("synapse-git commit -m cut", 7), ("git commit -m cut cut.py", 8)])
def test_the_user_is_shown_once_where_the_commit_has_corrections(box, agent, command, line):
    save(box, NOTE + BASE + CORRECTED["reworded"])
    prompt(agent)
    assert agent.run(command, yes=True).shown.endswith(f"includes your corrections at cut.py:{line}.")
    assert not agent.event("Stop").shown


def test_the_notice_of_corrections_survives_a_hub_restart(box, agent):
    save(box, BASE + CORRECTED["reworded"])
    prompt(agent)
    assert not agent.run("git commit -m cut cut.py", yes=True, agent_id="helper").shown
    box.done("synapse-git", "hub", "stop")
    box.done("synapse-git", "hub", "start")
    assert agent.event("Stop").shown.endswith("includes your corrections at cut.py:7.")


def test_a_line_the_user_deleted_is_recoverable_but_not_listed_as_lost(box, agent):
    save(box, NOTE + BASE + CORRECTED["deleted"])
    assert "has removed lines of yours in cut.py (at line 7)" in prompt(agent)
    assert not box.synapse("recover", "--json").json()["lost"]
    box.done("synapse-git", "recover", "cut.py")
    assert (box.cwd / "cut.py").read_text() == NOTE + BASE + FUNCTION


@pytest.mark.parametrize(
    ("text", "is_working", "may_be_accident"),
    [
        (NOTE + "import sys\n" + BASE, False, True),
        (NOTE + "import sys\n" + BASE + CORRECTED["deleted"], True, False),
        (NOTE + BASE, False, False),
        (BASE, True, True),
    ],
    ids=["stale buffer", "one line and an edit elsewhere", "the whole write", "discard in a turn"],
)
def test_only_a_possibly_accidental_removal_is_flagged_for_the_user(box, agent, text, is_working, may_be_accident):
    if is_working:
        prompt(agent)
    save(box, text)
    told = agent.heard_by_next_call()
    assert ("ask the user" in told) == may_be_accident == bool(losses(box))
    assert "cut.py" in told and "recover" not in told


def test_the_users_commit_of_an_agents_work_leaves_corrections_out(box, agent):
    save(box, NOTE + BASE + CORRECTED["inserted"])
    box.done("synapse-git", "commit", "-m", "cut", "--of", agent.name)
    assert committed(box) == BASE + FUNCTION


@pytest.mark.parametrize("value", ["DONE", "a-value-that-is-far-longer-than-the-whole-line-of-the-agent"])
def test_a_replaced_line_does_not_drop_out_of_the_agents_work(box, agent, value):
    written = 'import os\nNAME = "TODO"\nx = 1\n'
    agent.write("new.py", written)
    agent.event("Stop")
    box.write("new.py", written.replace("TODO", value))
    for command in (
        ["commit", "-m", "new"],
        ["commit", "-m", "new", "--turn", "1"],
        ["split", "new", "--at", "../new"],
    ):
        refused = box.synapse(*command, "--of", agent.name)
        assert refused.code == 1 and "new.py:2" in refused.text and "the line was rewritten" in refused.text
        assert ("add --no-corrections" in refused.text) == (command[0] == "commit")
    box.done("synapse-git", "alone", "--of", agent.name, "--", "grep", "-q", "TODO", "new.py")
    box.done("synapse-git", "commit", "-m", "new", "--of", agent.name, "--of", "you", "--", "new.py")
    assert box.run("git", "show", "HEAD:new.py").out == written.replace("TODO", value)


@pytest.mark.parametrize("is_takeover", [False, True])
def test_a_replaced_line_passes_to_the_next_agent(box, agent, is_takeover):
    save(box, NOTE + BASE + CORRECTED["replaced"])
    taker = SimulatedAgent.started(box)
    prompt(taker)
    if is_takeover:
        taker.run(f"synapse-git adopt {agent.name} --take-over", yes=True)
    else:
        prompt(agent)
        agent.run(f"synapse-git handoff {taker.name}")
    refused = box.synapse("commit", "-m", "cut", "--of", taker.name)
    assert refused.code == 1 and "add --no-corrections" in refused.text
    taker.run("synapse-git commit -m cut --no-corrections")
    assert committed(box) == BASE + FUNCTION


def test_a_replaced_line_from_after_a_handoff_stays_the_givers(box, agent):
    save(box, NOTE + BASE + CORRECTED["reworded"])
    taker = SimulatedAgent.started(box)
    prompt(agent)
    agent.run(f"synapse-git handoff {taker.name}")
    prompt(taker)
    taker.event("Stop")
    agent.edit("cut.py", "import os\n", "import os\nHOST = 'h'\nTOKEN = 'todo'\n")
    agent.event("Stop")
    save(box, (box.cwd / "cut.py").read_text().replace("TOKEN = 'todo'", "credentials = os.environ.get('SERVICE')"))
    box.done("synapse-git", "alone", "--of", agent.name, "--", "grep", "-q", "TOKEN", "cut.py")
    prompt(taker)
    taker.run("synapse-git commit -m cut --no-corrections")
    assert committed(box) == BASE + FUNCTION


def test_a_replaced_line_is_handed_back_with_the_rest(box, agent):
    taker = SimulatedAgent.started(box)
    prompt(agent)
    agent.run(f"synapse-git handoff {taker.name}")
    save(box, NOTE + BASE + CORRECTED["replaced"])
    prompt(taker)
    taker.run(f"synapse-git handoff {agent.name}")
    assert "nothing to commit" in box.synapse("commit", "-m", "cut", "--of", taker.name).text
    agent.run("synapse-git commit -m cut --no-corrections")
    assert committed(box) == BASE + FUNCTION


def test_a_users_line_that_the_agent_later_surrounds_is_not_a_correction(box, agent):
    prompt(agent)
    agent.edit("cut.py", NOTE, f"import re\n{NOTE}import sys\n")
    agent.run("synapse-git commit -m cut")
    assert committed(box) == "import re\nimport sys\n" + BASE + FUNCTION


@pytest.mark.parametrize("function", [CORRECTED["reworded"], FUNCTION.removesuffix("    return text[:20]\n")])
def test_the_users_new_function_below_a_correction_is_not_committed(box, agent, function):
    save(box, NOTE + BASE + function + "\ndef unfinished():\n    pass\n")
    agent.run("synapse-git commit -m cut")
    assert committed(box) == BASE + function


def test_a_correction_survives_further_typing_and_a_stash(box, agent):
    save(box, NOTE + BASE + FUNCTION.replace("return text[:20]", "w"))
    save(box, NOTE + BASE + CORRECTED["replaced"])
    prompt(agent)
    agent.run("git stash -q", yes=True)
    agent.run("git stash pop -q", yes=True)
    agent.run("synapse-git commit -m cut")
    assert committed(box) == BASE + CORRECTED["replaced"]


def test_alone_and_split_include_a_correction_which_stays_the_users(box, agent):
    save(box, NOTE + BASE + CORRECTED["reworded"])
    prompt(agent)
    ran = agent.run("synapse-git alone -- cat cut.py").result
    assert ran.out == BASE + CORRECTED["reworded"] and "the user's corrections" in ran.text
    assert "the user's corrections" in agent.run("synapse-git split cut --at ../cut").text
    assert (box.cwd / "cut.py").read_text() == NOTE + BASE
    assert (box.cwd / "../cut/cut.py").read_text() == BASE + CORRECTED["reworded"]
    assert "+    return text[:30]" in box.done("synapse-git", "-C", "../cut", "diff", "you")


@pytest.mark.parametrize("how", ["reworded", "replaced"])
def test_a_later_session_commits_a_turn_with_its_corrections(box, agent, how):
    prompt(agent)
    agent.edit("cut.py", "LIMIT = 1", "LIMIT = 5")
    agent.event("Stop")
    save(box, NOTE + BASE.replace("LIMIT = 1", "LIMIT = 50") + CORRECTED[how])
    agent.end_session()
    morning = SimulatedAgent.started(box)
    morning.run(f"synapse-git commit -m cut --of {agent.name} --turn 1")
    assert committed(box) == BASE + CORRECTED[how]
    assert "# the user:" in morning.run("synapse-git diff").text


def test_a_correction_line_deleted_by_the_agent_is_not_in_the_users_diff(box, agent):
    save(box, NOTE + BASE + FUNCTION.replace("return text[:20]", "words = os.fspath(0)\n    yield from words"))
    assert "has replaced lines of yours in cut.py (at line 8)" in prompt(agent)
    agent.edit("cut.py", "    yield from words\n", "")
    (yours,) = box.synapse("diff", "you", "--json").json()["writers"]
    assert "yield" not in yours["patch"] and yours["added"] == 2


def test_a_correction_in_a_new_file_is_diffed_against_the_agents_version(box, agent):
    agent.write("new.py", FUNCTION)
    agent.event("Stop")
    box.write("new.py", CORRECTED["reworded"])
    shown = box.synapse("diff", "--", "new.py").out
    assert shown.count("new file") == 1 and "-    return text[:20]" in shown
    assert "# you: 1 file, +1 -1" in shown
    (box.cwd / "new.py").unlink()
    box.run("git", "apply", stdin=shown.encode())
    assert (box.cwd / "new.py").read_text() == CORRECTED["reworded"]


def test_deleting_a_file_again_after_an_undo_is_the_users_change(box, agent):
    prompt(agent)
    agent.run("rm src/a.py")
    agent.event("Stop")
    box.done("synapse-git", "undo", "--last")
    (box.cwd / "src/a.py").unlink()
    assert [row["writer"] for row in box.synapse("diff", "--json", "--", "src").json()["writers"]] == ["you"]
