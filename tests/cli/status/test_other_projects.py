"""An agent's `status` shows the claims of other projects, but not what was written in them."""

from tests.simulated_agent.agent import SimulatedAgent


def test_an_agent_reads_only_its_own_projects_notes_and_checkpoints(box, repo):
    other = box.init("../elsewhere")
    box.done("synapse-git", "install", cwd=other)
    box.done("synapse-git", "claim", "a.py", "-t", "local", "--note", "Cancel Acme", cwd=other)
    box.done("synapse-git", "claim", "b.py", "-t", "wide", "--shared", "--note", "Bill Acme", cwd=other)
    box.done("synapse-git", "checkpoint", "-t", "local", "--data", "Acme is next", cwd=other)
    box.done("synapse-git", "resource", "offer", "database", "--note", "Copy of Acme", cwd=other)
    box.done("synapse-git", "claim", "c.py", "-t", "own", "--note", "Fix footer")
    agent = SimulatedAgent.started(box)
    for options in ("--all", "--all --json", "--all -v", "-C /"):
        text = agent.run(f"synapse-git status {options}").text
        assert "a.py" in text and "b.py" in text and "Acme" not in text
        assert "Fix footer" in text or options == "-C /"
        assert box.synapse("status", *options.split()).out.count("Acme") == 3


def test_an_agent_reads_no_notes_on_another_projects_task(box, repo):
    other = box.init("../elsewhere")
    box.done("synapse-git", "install", cwd=other)
    for task, note, checkout in (("billing", "Cancel Acme", other), ("footer", "Fix footer", repo)):
        box.done("synapse-git", "claim", "a.py", "-t", task, cwd=checkout)
        box.done("synapse-git", "note", "add", "-t", task, note, cwd=checkout)
    agent = SimulatedAgent.started(box)
    text = agent.run("synapse-git status billing").text
    assert "a.py" in text and "Acme" not in text
    assert "Fix footer" in agent.run("synapse-git status footer").text
    assert "Acme" in box.synapse("status", "billing").out


def test_an_agents_log_stays_in_its_project(box, repo):
    other = box.init("../elsewhere")
    box.done("synapse-git", "install", cwd=other)
    box.done("synapse-git", "claim", "a.py", "-t", "local", "--note", "Cancel Acme", cwd=other)
    box.done("synapse-git", "checkpoint", "-t", "local", "--data", "Acme is next", cwd=other)
    box.done("synapse-git", "note", "add", "-t", "local", "Call Acme", cwd=other)
    box.done("synapse-git", "resource", "offer", "database", "--note", "Copy of Acme", cwd=other)
    SimulatedAgent.started(box, other).run("git commit -q --allow-empty -m 'Bill Acme'")
    box.done("synapse-git", "claim", "c.py", "-t", "own", "--note", "Fix footer")
    agent = SimulatedAgent.started(box)
    assert "command_answered" in agent.run("synapse-git log --json").text
    for options in ("--all", "--json", "--json -n 50", "--all -v", "-C /", "-C / --json"):
        text = agent.run(f"synapse-git log {options}").text
        assert "Acme" not in text and "elsewhere" not in text, options
        assert ("Fix footer" in text) == ("-C" not in options), options
        assert "Cancel Acme" in box.synapse("log", *options.split()).out
