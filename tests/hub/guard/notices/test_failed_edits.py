"""Tests that an agent whose edit does not find its text is shown what another agent has changed."""

import shlex
import sys

import pytest

from synapse_hub.guard.notices import excerpts
from tests.simulated_agent.agent import SimulatedAgent

CODE = "".join(f"value_{number} = f({number})\n" for number in range(1, 101))


@pytest.fixture
def neighbour(box, repo):
    box.write("code.py", CODE)
    box.done("sh", "-ec", "git add .; git commit -qm code")
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt="add a tax")
    agent.edit("code.py", "f(90)", "f(90, tax)")
    return agent


def script(path, old, new):
    code = f"p = {path!r}\ns = open(p).read()\nassert {old!r} in s\nopen(p, 'w').write(s.replace({old!r}, {new!r}))"
    return f"{shlex.quote(sys.executable)} -S - <<'PY'\n{code}\nPY\n"


def patch(agent, hunk):
    text = f"*** Begin Patch\n*** Update File: code.py\n@@\n{hunk}\n*** End Patch\n"
    return agent.begin("apply_patch", {"command": text}, turn_id="1")


def test_changed_lines_are_shown_only_for_failed_replacements_in_tracked_files(box, neighbour):
    agent = SimulatedAgent.started(box)
    assert "90|" not in agent.run(script("code.py", "f(5)", "f(5, fee)") + "false", check=False).told
    assert "90|" not in agent.run("grep missing code.py", check=False).told
    told = agent.run(script("code.py", "f(90)", "f(90, fee)"), check=False).told
    assert f"{neighbour.name} changed code.py" in told and "\n90|value_90 = f(90, tax)\n" in told
    assert "fee" not in told

    neighbour.edit("code.py", "f(70)", "f(70, tax)")
    neighbour.run("synapse-git commit -m tax")
    told = agent.run(script("code.py", "f(70)", "f(70, fee)") + "true").told
    assert "70|value_70 = f(70, tax)" in told and told.count("changed code.py") == 1

    neighbour.write("local.ini", "key = secret\n")
    told = agent.run(script("local.ini", "none", "mine"), check=False).told
    assert "changed local.ini" in told and "secret" not in told


def test_the_change_that_broke_the_edit_is_shown_among_many(box, repo, neighbour):
    agent = SimulatedAgent.started(box)
    neighbour.edit("code.py", "f(1)\n", "f(1)\n" + "more()\n" * 50)
    given = {"file_path": str(repo / "code.py"), "old_string": "f(90)", "new_string": "f(0)"}
    call = {"tool_name": "Edit", "tool_input": given, "tool_response": "<tool_use_error>not found"}
    told = agent.event("PostToolBatch", tool_calls=[call]).told
    assert "140|value_90 = f(90, tax)" in told and "Not shown" in told
    assert told.count("|") == excerpts.MAX_LINES


def test_a_stale_patch_is_refused_once_and_shown_the_current_lines(box, neighbour):
    codex = SimulatedAgent.started(box, program="codex")
    stale = "-value_90 = f(90)\n+value_90 = f(90, fee)"
    for hunk in (stale, " no such line\n-value_90 = f(90, tax)\n+value_90 = f(90, tax, fee)"):
        refusal = patch(codex, hunk).refusal
        assert "does not apply" in refusal and "90|value_90 = f(90, tax)" in refusal and "wait" not in refusal
    assert patch(codex, stale).ok
    assert patch(codex, "-  value_5 = f(5)  \n+value_5 = 0").ok
    assert "uncommitted lines" in patch(codex, "-value_90 = f(90, tax)").refusal


def test_agents_are_notified_where_a_deleted_files_code_moved(box, neighbour):
    mover, codex = SimulatedAgent.started(box), SimulatedAgent.started(box, program="codex")
    mover.run_script("head -50 code.py >low.py; tail -50 code.py >high.py; echo import low >all.py; rm code.py")
    moved = f"{mover.name} moved the code of code.py to high.py, low.py"
    assert f"{moved} (your lines are in high.py)." in neighbour.heard_by_next_call()
    assert f"\n{moved}." in patch(codex, "-value_5 = f(5)\n+value_5 = 0").refusal


def test_shown_lines_keep_tabs_but_no_control_characters():
    lines = [b"\tgo \x1b[2J\rsynapse-git: \xff\n"]
    blocks = excerpts.changed_blocks([], lines, lines)
    assert excerpts.numbered(blocks, lines, 5) == ["1|\tgo \\x1b[2J\\rsynapse-git: \ufffd"]
