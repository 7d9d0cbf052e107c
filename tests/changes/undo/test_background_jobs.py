"""Test who gets the files that change while an agent's background job runs.

If the job is a server, such a change may be the user's. The output of a code generator belongs to the agent.
"""

import subprocess
from contextlib import contextmanager

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until_files_are_newer

TRACKED = ["app.js", "style.css", "package.json", "yarn.lock", "routeTree.gen.ts", "table.js"]


@pytest.fixture
def agent(box, repo):
    for path in TRACKED:
        box.write(path, "\n")
    for script in ("app.py", "generate.py"):
        box.write(script, "import sys\nopen(sys.argv[0] + '.log', 'w').write('style.css')\n")
    box.write(".gitignore", ".env\n")
    box.write(".env", "SECRET=first\n")
    box.done("sh", "-ec", "git add .; git commit -qm app")
    return SimulatedAgent.started(box)


@contextmanager
def turn_beside(box, agent, command, edited_first=""):
    """Run the block inside a turn in which the agent has started ``command`` as a background job.

    The command is only reported to the hooks. An idle process stands in for it.
    """
    agent.event("UserPromptSubmit", prompt="change it")
    if edited_first:
        agent.write(edited_first, "run();\n")
    with agent.calling("Bash", command=command, run_in_background=True):
        job = subprocess.Popen(["sh", "-c", "read _"], cwd=box.cwd, stdin=subprocess.PIPE)
    with job:
        until_files_are_newer(box)
        yield
        agent.event("Stop")


def finish(box, agent, action):
    """Let the agent run `synapse-git ACTION` in a new turn. Return the paths that still differ from HEAD."""
    agent.event("UserPromptSubmit", prompt="finish")
    agent.run(f"synapse-git {action}")
    return {row[3:] for row in box.done("git", "status", "--porcelain", "-uall").splitlines()}


@pytest.mark.parametrize(
    ("command", "action"),
    [
        ("npm run dev", "commit -m app"),
        ("python3 app.py", "undo --turn 1"),
        ("npm install && npm run generate && npm run dev", "undo --turn 1"),
    ],
)
def test_user_edits_made_while_a_server_runs_are_left_alone(box, agent, command, action):
    yours = {"style.css", "package.json", "yarn.lock", "cache/new.js"}
    with turn_beside(box, agent, command):
        agent.write("app.js", "run();\n")
        for path in (*yours, ".env"):
            box.write(path, "mine\n")
    assert finish(box, agent, action) == yours
    assert (box.cwd / ".env").read_text() == "mine\n"


@pytest.mark.parametrize("command", ["python3 generate.py && python3 app.py", "docker compose up"])
def test_user_edits_are_kept_if_the_job_starts_after_the_agents_edit(box, agent, command):
    with turn_beside(box, agent, command, edited_first="app.js"):
        box.write("plan.md", "mine\n")
        box.write("table.js", "mine\n")
    assert finish(box, agent, "undo --turn 1") == {"plan.md", "table.js"}


def test_a_file_the_user_creates_as_the_server_starts_is_kept(box, agent):
    with turn_beside(box, agent, "npm run dev"):
        box.write("plan.md", "mine\n")
    assert finish(box, agent, "undo --turn 1") == {"plan.md"}


@pytest.mark.parametrize("action", ["commit -m app", "undo --turn 1"])
@pytest.mark.parametrize(("command", "table"), [("vite", "routeTree.gen.ts"), ("python3 generate.py", "table.js")])
def test_generated_files_are_committed_or_undone_with_the_agents_edit(box, agent, command, table, action):
    with turn_beside(box, agent, command):
        agent.write("about.js", "export const About = 1;\n")
        box.write(table, 'import { About } from "./about";\nexport const routes = [About];\n')
    assert finish(box, agent, action) == set()


@pytest.mark.parametrize(
    ("script", "left"),
    [("open('table.js', 'w').write('rows();')", set()), ("print(open('table.js').read())", {"table.js"})],
    ids=["writes", "only reads"],
)
def test_a_script_that_starts_right_after_an_edit_owns_the_file_it_writes(box, agent, script, left):
    with turn_beside(box, agent, f"pytest -q && python3 - <<'END'\n{script}\nEND", edited_first="app.js"):
        box.write("table.js", "rows();")
    assert finish(box, agent, "undo --turn 1") == left
