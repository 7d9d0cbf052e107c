"""Tests that lines are attributed by the commands' text when calls of several agents are open at once."""

from pathlib import Path

import pytest

from synapse_git.history.storage import location
from tests.hub.watch.watching import lost, recorded
from tests.simulated_agent.agent import SimulatedAgent

LINES = "".join(f"item_{word} = load({number})\n" for number, word in enumerate("abcdefghijklmnopqrstuvwxyz"))


@pytest.fixture
def agents(box, repo):
    box.write("src/items.py", LINES)
    box.write("uv.lock", "# lock\n")
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "items")
    return [SimulatedAgent.started(box, repo, name) for name in ("one", "two")]


def script(old, new, path="src/items.py"):
    """Return a command that replaces ``old`` by ``new`` with a Python script, as language models write it."""
    body = f"from pathlib import Path\np = Path({path!r})\np.write_text(p.read_text().replace({old!r}, {new!r}))"
    return f"python3 - <<'PY'\n{body}\nPY"


def begin(agent, command):
    call = agent.begin("Bash", {"command": f"{command}\npytest -q"})
    assert call.ok, call
    return call


def added(box):
    """The added lines, by writer."""
    writers = box.synapse("diff", "--json").json()["writers"]
    lines = {writer["writer"]: writer["patch"].splitlines() for writer in writers}
    return {
        name: [line[1:] for line in patch if line[:1] == "+" and line[:3] != "+++"] for name, patch in lines.items()
    }


def test_lines_of_two_scripts_and_the_user_in_one_file_are_told_apart(box, agents):
    commands = script("load(3)", "load(3, cache=True)"), script("load(20)\n", "load(20)\nretries = count('\\n')\n")
    calls = [begin(agent, command) for agent, command in zip(agents, commands, strict=True)]
    for agent, command in zip(agents, commands, strict=True):
        agent.shell(command)
        box.synapse("diff")
    box.done("sh", "-c", "echo '# note to self' >>src/items.py")
    for agent, call in zip(agents, calls, strict=True):
        agent.end(call)
    assert added(box) == {
        "claude-1": ["item_d = load(3, cache=True)"],
        "claude-2": ["retries = count('\\n')"],
        "you": ["# note to self"],
    }
    claims = box.synapse("status", "--json").json()["claims"]
    assert [claim["paths"] for claim in claims] == [["src/items.py"]]


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_one_save_with_lines_of_two_scripts_is_split_between_them(box, agents, line_end):
    box.done("git", "config", "core.autocrlf", "true" if line_end == "\r\n" else "false")
    first, second = "load(3)\nfirst = 1\n", "load(3)\nsecond = 2\n"
    calls = begin(agents[0], script("load(3)\n", first)), begin(agents[1], script("load(3)\n", second))
    box.write("src/items.py", LINES.replace("load(3)\n", "load(3)\nsecond = 2\nfirst = 1\n").replace("\n", line_end))
    for agent, call in zip(agents, calls, strict=True):
        agent.end(call)
    assert added(box) == {"claude-1": ["first = 1"], "claude-2": ["second = 2"]}
    box.done("synapse-git", "undo", "claude-2")
    assert added(box) == {"claude-1": ["first = 1"]}


def test_command_texts_survive_a_hub_restart_without_being_stored_in_plain_text(box, repo, agents):
    secret = "token_zq81hunter2x"
    commands = script("load(3)", "load(3, cache=True)") + f"\n./deploy --token {secret}", script("load(9)", "load(9)")
    calls = [begin(agent, command) for agent, command in zip(agents, commands, strict=True)]
    box.done("synapse-git", "hub", "stop")
    folder = location.folder(box.env, str(repo / ".git"))
    stored = [path for path in Path(folder).rglob("*") if path.is_file()]
    assert stored and not any(b"hunter" in path.read_bytes() for path in stored)
    box.write("src/items.py", LINES.replace("load(3)", "load(3, cache=True)"))
    box.done("synapse-git", "hub", "start")
    agents[1].end(calls[1])
    assert added(box) == {"claude-1": ["item_d = load(3, cache=True)"]}


def test_diff_shows_a_file_with_two_possible_writers_only_once(box, repo, agents):
    for number, agent in enumerate(agents):
        agent.write(f"src/own{number}.py")
    calls = [begin(agent, "make") for agent in agents]
    box.write("one.gen", "generated\n")
    for agent, call in zip(agents, calls, strict=True):
        agent.end(call)
    assert box.synapse("diff").out.count("+generated") == 1


def test_an_uncertain_file_is_committed_or_undone_only_when_named(box, repo, agents):
    """Either agent may have written the generated files, so they count as neither agent's own work."""
    calls = [begin(agent, "make") for agent in agents]
    for path in ("one.gen", "two.gen"):
        box.write(path, f"generated {path}\n")
    for agent, call in zip(agents, calls, strict=True):
        agent.end(call)
    first, second = agents
    first.write("src/own.py")
    assert added(box) == {"claude-1": ["mine"], "claude-1 or claude-2": ["generated one.gen", "generated two.gen"]}
    assert "Left out: changes in one.gen" in box.synapse("diff", "claude-2").err
    assert "one.gen" in first.dry_run("git clean -f").question
    sweeping = first.run("git add -A && git commit -m all", check=False)
    assert sweeping.status and "one.gen" in sweeping.text
    box.done("git", "reset", "-q")
    assert "synapse-git commit -m TEXT -- one.gen two.gen" in first.run("synapse-git commit -m own").text
    assert "Left out" in box.synapse("undo", "claude-2").err
    assert box.done("git", "status", "--short") == "?? one.gen\n?? two.gen\n"
    second.run("synapse-git commit -m generated -- one.gen")
    box.done("synapse-git", "undo", "claude-1", "--", "two.gen")
    assert box.done("git", "status", "--short") == "" and (repo / "one.gen").exists()


@pytest.mark.parametrize("is_changed_before", [True, False])
def test_a_file_seen_empty_during_a_write_is_not_a_loss(box, agents, is_changed_before):
    first, second = agents
    if is_changed_before:
        second.edit("src/items.py", "load(9)\n", "load(9)\nearlier = True\n")
    before = (box.cwd / "src/items.py").read_text()
    calls = (
        begin(first, script("load(3)", "load(3, cache=True)")),
        begin(second, script("load(20)", "load(20, lazy=1)")),
    )
    box.write("src/items.py", "")
    recorded(box)
    box.write("src/items.py", before.replace("load(3)", "load(3, cache=True)").replace("load(20)", "load(20, lazy=1)"))
    told = [agent.end(call).told for agent, call in zip(agents, calls, strict=True)]
    assert "recover" not in "".join(told) and lost(box) == {}
    assert added(box) == {
        "claude-1": ["item_d = load(3, cache=True)"],
        "claude-2": [*["earlier = True"] * is_changed_before, "item_u = load(20, lazy=1)"],
    }


def test_a_command_that_really_empties_a_file_is_recorded_when_it_ends(box, agents):
    box.write("src/items.py", LINES + "by_hand = 1\n")
    with agents[0].calling("Bash", command="make"):
        box.write("src/items.py", "")
        recorded(box)
    assert [*lost(box)] == ["src/items.py"]


def test_a_commit_call_gets_its_hooks_writes_but_not_earlier_saves(box, repo, agents):
    box.write(".git/own-hooks/pre-commit", "#!/bin/sh\necho '# checked' >>src/items.py; exit 1\n")
    (repo / ".git/own-hooks/pre-commit").chmod(0o755)
    box.done("git", "config", "core.hooksPath", ".git/own-hooks")
    agents[0].write("src/items.py", LINES + "extra = 1\n")
    call = agents[0].begin("Bash", {"command": "synapse-git alone -- make && synapse-git commit -m work && git push"})
    box.write("src/items.py", f"# a note\n{LINES}extra = 1\n")
    agents[0].shell("synapse-git commit -m work")
    agents[0].end(call)
    assert added(box) == {"claude-1": ["extra = 1", "# checked"], "you": ["# a note"]}


def test_a_lock_file_update_is_attributed_to_the_manifests_editor(box, agents):
    """Both agents are running tests when the lock file changes, but only one has edited a member's manifest."""
    agents[0].write("src/pyproject.toml", "dependencies = ['mail']\n")
    calls = [agent.begin("Bash", {"command": "make test"}) for agent in agents]
    box.write("uv.lock", "# lock\nmail 1.0\n")
    for agent, call in zip(agents, calls, strict=True):
        agent.end(call)
    assert added(box) == {"claude-1": ["dependencies = ['mail']", "mail 1.0"]}
