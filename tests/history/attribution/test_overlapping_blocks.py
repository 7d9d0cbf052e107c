"""Two agents' calls change blocks of one file, and the blocks share boilerplate. These tests need no hub."""

import os
import random
import time

import pytest

from synapse_git.history.attribution.evidence import PastWrite
from synapse_git.history.attribution.file_writers import Call, ChangedWorktree, ObservedChange
from synapse_git.history.attribution.inquiry import Inquiry
from synapse_git.history.lines import line_matching
from synapse_hub.guard.calls.intent.call_intent import read_intent
from synapse_hub.guard.calls.intent.call_scopes import NearbyWorktrees
from synapse_hub.guard.calls.intent.call_steps import steps_of
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment

STYLES = {
    "python": "def NAME(value):\n    if not value:\n        return None\n    return NAME_of(value)\n\n\n",
    "decorated": "@cached\ndef NAME(value):\n    check_NAME(value)\n    return None\n\n\n",
    "javascript": "/**\n * Handle NAME.\n */\nfunction NAME(value) {\n  if (!value) {\n    return null\n  }\n}\n\n",
    "markdown": "* Add `NAME`, which was missing\n\n    ```js\n    app.NAME(404)\n    ```\n\n",
}


def block(name, style="python"):
    return STYLES[style].replace("NAME", name)


def sections(style="python"):
    return "".join(f"# section {name}\n{block(name, style)}" for name in ("alpha", "beta", "gamma"))


def script(old, new):
    return f"python - <<'PY'\ns = open('app.py').read()\nopen('app.py', 'w').write(s.replace({old!r}, {new!r}))\nPY"


def patch(old, new):
    lines = [*(f"-{line}\n" for line in old.splitlines()), *(f"+{line}\n" for line in new.splitlines())]
    return {"command": f"*** Begin Patch\n*** Update File: app.py\n@@\n{''.join(lines)}*** End Patch\n"}


def edit(old, new):
    return {"file_path": "app.py", "old_string": old, "new_string": new}


@pytest.fixture
def shares(tmp_path):
    """A function that splits a change among the running calls, and returns a tuple for each writer.

    The tuple has the writer's name, whether the attribution is final without confirmation by a hook, and the file's
    text once that writer's lines are applied too.
    """
    root = str(tmp_path)
    (tmp_path / "app.py").touch()

    def call_of(agent, given, unasked):
        event = AgentEvent("codex", Moment.BEFORE, agent, root, edits=("app.py",))
        if isinstance(given, str):
            event = event._replace(edits=(), command=given)
        intent = read_intent(event)
        steps = steps_of(intent, given, NearbyWorktrees([root], [root], [root]))
        named = tuple(map(os.fsencode, intent.named))
        return Call(agent, agent, 1.0, intent.reason, named, intent.writes, steps=steps, edits_unasked=unasked)

    def divide(old, new, *, unasked=True, **inputs):
        changed = ObservedChange(f"{root}/app.py", True, time.time(), time.time(), 0.0, worktree=ChangedWorktree(root))
        calls = [call_of(agent, given, unasked) for agent, given in inputs.items()]
        inquiry = Inquiry(changed, calls, [], lambda *_: PastWrite.NOTHING)
        found = inquiry.shares(line_matching.split(old.encode()), line_matching.split(new.encode()))
        writers = [inquiry.cause(finding).writer for finding, _ in found]
        texts = [b"".join(lines).decode() for _, lines in found]
        return [(writer.name, not writer.seen, text) for writer, text in zip(writers, texts, strict=True)]

    return divide


def without_finality(found):
    return [(name, text) for name, _, text in found]


def insertion(section, name, style="python"):
    return f"# section {section}\n", f"# section {section}\n{block(name, style)}"


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("tools", [(script, patch), (patch, script), (script, edit), (script, script)])
@pytest.mark.parametrize("section", ["alpha", "beta"])
def test_each_of_two_blocks_stays_whole(shares, style, tools, section):
    old = sections(style)
    first, second = insertion("alpha", "token", style), insertion(section, "problem", style)
    inputs = {"a": tools[0](*first), "b": tools[1](*second)}
    only_a, only_b = old.replace(*first), old.replace(*second)
    assert without_finality(shares(old, only_a, **inputs)) == [("a", only_a)]
    assert without_finality(shares(old, only_b, **inputs)) == [("b", only_b)]
    for both in (only_a.replace(*second), only_b.replace(*first)):
        assert without_finality(shares(old, both, **inputs)) == [("a", only_a), ("b", both)]


@pytest.mark.parametrize("seed", range(60))
def test_random_block_changes_are_attributed_to_their_writers(shares, seed):
    chance = random.Random(seed)
    style = chance.choice([*STYLES])
    old = sections(style)

    def change(section, name):
        own = block(section, style)
        return chance.choice([insertion(section, name, style), (own, block(name, style)), (own, "")])

    places = chance.sample(["alpha", "beta", "gamma"], 2)
    first, second = change(places[0], "token"), change(places[1], "problem")
    tools = chance.choice([(script, patch), (patch, script), (script, script)])
    inputs = {"a": tools[0](*first), "b": tools[1](*second)}
    only_a, only_b = old.replace(*first), old.replace(*second)
    both = only_a.replace(*second)
    assert without_finality(shares(old, only_a, **inputs)) == [("a", only_a)]
    assert without_finality(shares(old, only_b, **inputs)) == [("b", only_b)]
    assert without_finality(shares(old, both, **inputs)) == [("a", only_a), ("b", both)]


@pytest.mark.parametrize("tools", [(script, patch), (patch, script), (script, script)])
@pytest.mark.parametrize("replacement", ["", "timeout = seconds(30)\n"])
def test_a_deletion_next_to_another_agents_change_keeps_its_writer(shares, tools, replacement):
    first, second = "retries = read_setting('retries')\n", "logger = make_logger(name)\n"
    old = f"import os\n{first}{second}main()\n"
    only_a = old.replace(first, "")
    both = only_a.replace(second, replacement)
    found = shares(old, both, a=tools[0](first, ""), b=tools[1](second, replacement))
    assert without_finality(found) == [("a", only_a), ("b", both)]


@pytest.mark.parametrize("tool", [patch, edit])
def test_an_edit_does_not_own_the_context_that_it_quotes(shares, tool):
    old, check = sections(), "    if not value:\n        return None\n"
    by_edit = f"def alpha(value):\n{check}", f"def alpha(value, strict):\n{check}"
    command = "sed -n 3,4p app.py | tee -a app.py"
    only_a = old.replace(*by_edit)
    found = shares(old, only_a + check, a=tool(*by_edit), b=command)
    assert without_finality(found) == [("a", only_a), ("b", only_a + check)]


@pytest.mark.parametrize("rival", [patch, script])
def test_a_generated_block_keeps_lines_that_another_call_also_quotes(shares, rival):
    old = sections()
    new = old + block("generated")
    found = shares(old, new, a=rival(*insertion("alpha", "token")), b="./generate >>app.py")
    assert without_finality(found) == [("b", new)]


def test_a_failed_patch_is_not_credited_with_a_formatters_changes(shares):
    new = sections().replace("    ", "\t")
    found = shares(sections(), new, a=patch(*insertion("alpha", "token")), b="ruff format .")
    assert without_finality(found) == [("b", new)]


@pytest.mark.parametrize(
    "change",
    [insertion("alpha", "token"), (block("beta"), ""), ("    return beta_of(value)\n", "    return -beta_of(value)\n")],
)
@pytest.mark.parametrize("unasked", [True, False])
def test_a_fully_applied_patch_is_final_unless_it_needed_approval(shares, change, unasked):
    new = sections().replace(*change)
    assert shares(sections(), new, a=patch(*change), unasked=unasked) == [("a", unasked, new)]


@pytest.mark.parametrize("typed", ["def token(value):\n", block("token").replace("not value", "value")])
def test_a_partial_match_of_a_patch_is_only_provisional(shares, typed):
    """The user may have typed those lines."""
    new = sections() + typed
    assert shares(sections(), new, a=patch(*insertion("alpha", "token"))) == [("a", False, new)]


def test_extra_lines_beside_an_applied_patch_are_only_provisional(shares):
    """The user may have saved those lines."""
    patched = sections().replace(*insertion("alpha", "token"))
    found = shares(sections(), f"{patched}# by hand\n", a=patch(*insertion("alpha", "token")))
    assert found == [("a", True, patched), ("a", False, f"{patched}# by hand\n")]


LONG = "priority: how urgent\nlow or high\nignored when invalid\n"
SHORT = "Pass several files\nif the editor can\n"
ADDED = "escape: quote each argument for a shell\n"
MOVERS = {
    "computed": (
        "python - <<'PY'\nimport re\ns = open('app.py').read()\nd = re.search('priority.*invalid.', s, re.S)[0]\n"
        "a = 'editor can\\n'\nopen('app.py', 'w').write(s.replace(d, '').replace(a, a + d))\nPY"
    ),
    "quoted": script(LONG + SHORT, SHORT + LONG),
    "patch": patch(LONG + SHORT, SHORT + LONG),
}


@pytest.mark.parametrize(
    ("mover", "tool"),
    [("computed", patch), ("computed", script), ("quoted", edit), ("quoted", script), ("patch", script)],
)
@pytest.mark.parametrize(
    "change",
    [("top\n", f"top\n{ADDED}"), ("bottom\n", f"{ADDED}bottom\n"), ("top\n", ADDED), ("bottom\n", ADDED)],
    ids=["added above", "added below", "replaced above", "replaced below"],
)
def test_a_move_next_to_another_agents_change_belongs_wholly_to_the_mover(shares, mover, tool, change):
    old, moved = f"top\n{LONG}{SHORT}bottom\n", f"top\n{SHORT}{LONG}bottom\n"
    both = moved.replace(*change)
    found = shares(old, both, a=MOVERS[mover], b=tool(*change))
    assert without_finality(found) == [("a", moved), ("b", both)]
