"""The user replaces an agent's uncommitted line by very different text. A commit has one of the two, or is refused."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

BASE = "import os\n\n\ndef total(items):\n    result = sum(items)\n    return result\n"
CHECK = "check_limit(result)"
ASSERTION = 'assert 0 <= result < 500, "too much"'
WRITTEN = BASE.replace("    return", f"    {CHECK}\n    audit(result)\n    return")
CORRECTED = WRITTEN.replace(CHECK, ASSERTION)
DETOURS = {
    "reset": ("git commit -qam wip", "git reset -q HEAD~1"),
    "soft reset": ("git commit -qam wip", "git reset -q --soft HEAD~1"),
    "stash": ("git stash -q", "git stash pop -q"),
    "rename and back": ("mv cart.py basket.py", "mv basket.py cart.py"),
}


@pytest.fixture
def agent(box, repo):
    """An idle agent that has added two lines to a function."""
    box.write("cart.py", BASE)
    box.done("sh", "-ec", "git add cart.py; git commit -qm base")
    agent = SimulatedAgent.started(box)
    take_turn(agent, BASE, WRITTEN)
    return agent


def take_turn(agent, old, new):
    agent.event("UserPromptSubmit", prompt="go on")
    agent.edit("cart.py", old, new)
    agent.event("Stop")


def by_hand(box, *scripts):
    for script in scripts:
        box.done("sh", "-ec", script)
        box.done("synapse-git", "diff", "--stat")


def save(box, text):
    box.write("cart.py", text)
    box.done("synapse-git", "diff", "--stat")


def committed(box, path="cart.py"):
    return box.run("git", "show", f"HEAD:{path}").out


def assert_line_is_kept(box, name, path="cart.py", written=WRITTEN):
    """Check that the user's commit of the agent's work is refused, and can be made with the agent's own text."""
    refused = box.synapse("commit", "-m", "limit", "--of", name)
    assert refused.code == 1 and "the line was rewritten" in refused.text, refused.text
    assert f"--of {name}" in refused.text and "--of you" in refused.text
    box.done("synapse-git", "commit", "-m", "limit", "--of", name, "--no-corrections")
    assert committed(box, path) == written


@pytest.mark.parametrize("detour", DETOURS)
def test_a_replaced_line_is_known_after_a_detour(box, agent, detour):
    save(box, CORRECTED)
    by_hand(box, *DETOURS[detour])
    assert_line_is_kept(box, agent.name)


def test_a_correction_is_in_the_agents_commit_after_a_reset(box, agent):
    save(box, CORRECTED)
    by_hand(box, *DETOURS["reset"])
    agent.run("synapse-git commit -m limit")
    assert committed(box) == CORRECTED


def test_a_correction_typed_in_several_saves_survives_a_reset(box, agent):
    save(box, WRITTEN.replace(CHECK, "asse"))
    save(box, CORRECTED)
    by_hand(box, *DETOURS["reset"])
    assert_line_is_kept(box, agent.name)


@pytest.mark.parametrize("is_new_file", [False, True])
def test_a_replaced_line_follows_the_agents_rename(box, agent, is_new_file):
    path = "new.py" if is_new_file else "cart.py"
    if is_new_file:
        box.done("synapse-git", "commit", "-m", "first", "--of", agent.name)
        agent.write(path, WRITTEN)
    box.write(path, CORRECTED)
    agent.run(f"mv {path} basket.py", yes=True)
    assert_line_is_kept(box, agent.name, "basket.py")


def test_a_replaced_line_is_adopted_with_the_rest(box, agent):
    save(box, CORRECTED)
    other = SimulatedAgent.started(box)
    other.event("UserPromptSubmit", prompt="go on")
    box.done("synapse-git", "adopt", agent.name, "--to", other.name)
    assert_line_is_kept(box, other.name)


@pytest.mark.parametrize("imported", ["import decimal", "from fractions import Fraction as decimal"])
def test_an_import_that_is_replaced_with_its_use_is_kept(box, agent, imported):
    written = WRITTEN.replace("import os\n", "import os\nimport json\n").replace(CHECK, "print(json.dumps(result))")
    take_turn(agent, WRITTEN, written)
    save(box, WRITTEN.replace("import os\n", f"import os\n{imported}\n").replace(CHECK, "assert decimal and items"))
    assert_line_is_kept(box, agent.name, written=written)


def test_a_line_that_was_replaced_in_discarded_work_stays_out(box, agent):
    save(box, CORRECTED)
    by_hand(box, "git checkout -q cart.py")
    second = WRITTEN.replace(CHECK, "log.verify(items, strict=True)")
    take_turn(agent, BASE, second)
    save(box, CORRECTED)
    assert_line_is_kept(box, agent.name, written=second)


def test_an_inserted_line_stops_no_commit_after_a_reset(box, agent):
    save(box, WRITTEN.replace("    audit", "    print(items)\n    audit"))
    by_hand(box, *DETOURS["reset"])
    assert "replaced" not in box.synapse("diff", agent.name).text
    box.done("synapse-git", "commit", "-m", "limit", "--of", agent.name)
    assert committed(box) == WRITTEN


def test_the_diff_says_that_it_lacks_a_replaced_line(box, agent):
    save(box, CORRECTED)
    shown = box.synapse("diff", agent.name).text
    assert "replaced in cart.py" in shown
    assert CHECK not in shown  # the user may have replaced a key


def test_a_correction_passes_to_the_session_that_resets_the_commit(box, agent):
    save(box, CORRECTED)
    by_hand(box, "git commit -qam wip")
    agent.end_session()
    later = SimulatedAgent.started(box)
    later.run("git reset -q HEAD~1", yes=True)
    later.run("synapse-git commit -m limit")
    assert committed(box) == CORRECTED


def test_a_correction_of_a_committed_line_is_whole_after_a_reset(box, agent):
    written = WRITTEN.replace("    result =", "    start(items)\n    result =")
    take_turn(agent, WRITTEN, written)
    corrected = written.replace("result = sum(items)", "result = max(0, *items)")
    save(box, corrected)
    by_hand(box, *DETOURS["reset"])
    agent.run("synapse-git commit -m limit")
    assert committed(box) == corrected
