"""Tests which worktrees' changes are attributed to a tool call.

A call counts as the writer of a line only in the worktrees that it runs in or names. It can still be blamed for lost
work in other worktrees.
"""

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

LINE = "page = site.render(name, lang, theme)"
APPEND = f"python3 - <<'PY'\nopen('src/a.py', 'a').write('{LINE}\\n')\nPY"


@pytest.fixture
def inner(box, repo):
    """A worktree inside the main checkout, where Claude Code puts them."""
    box.done("sh", "-c", "echo .claude/ >>.git/info/exclude; git worktree add -q .claude/worktrees/one -b one")
    return repo / ".claude/worktrees/one"


def writers(box, root):
    return [writer["writer"] for writer in box.synapse("diff", "--json", cwd=root).json()["writers"]]


def begin(agent, command):
    call = agent.begin_command(command)
    assert call.ok, call
    return call


@pytest.mark.parametrize("program", ["claude", "codex"])
@pytest.mark.parametrize("command", [APPEND, "make generate", "ruff format src/a.py", 'cd "$DIR" && make', "pytest"])
def test_the_users_save_is_not_attributed_to_a_call_in_another_worktree(box, repo, inner, command, program):
    agent = SimulatedAgent.started(box, inner, program=program)
    call = begin(agent, command)
    box.done("sh", "-c", f"echo '{LINE}' >>src/a.py; echo new >src/new.py")
    agent.end(call)
    assert writers(box, repo) == ["you"]


def test_a_call_in_the_outer_checkout_gets_no_edits_of_a_nested_worktree(box, repo, inner):
    outer, agent = SimulatedAgent.started(box, repo), SimulatedAgent.started(box, inner)
    call = begin(outer, f"{APPEND}\nmake; cp -r ../templates/. .")
    agent.run(APPEND.replace("site.", "si' + 'te."))
    box.done("sh", "-c", "echo note >>src/b.py", cwd=inner)
    outer.end(call)
    assert sorted(writers(box, inner)) == [agent.name, "you"]
    assert agent.run("git commit -qm mine src/a.py").status == 0


@pytest.mark.parametrize(
    "command",
    [
        "cd .claude/worktrees/one && sh -e ../../../../generate.sh",
        "make -s -C .claude/worktrees/one -f ../../../../Makefile generate",
        APPEND.replace("src/", ".claude/worktrees/one/src/"),
    ],
)
def test_a_call_is_the_writer_in_a_worktree_that_it_names(box, repo, inner, command):
    box.write("generate.sh", "seq 3 | tee -a src/a.py\n", cwd=repo.parent)
    box.write("Makefile", "generate:\n\tseq 3 >>src/a.py\n", cwd=repo.parent)
    agent = SimulatedAgent.started(box, repo)
    agent.run(command)
    assert writers(box, inner) == [agent.name]


def test_a_background_job_writes_only_in_its_own_worktree(box, repo, inner):
    agent = SimulatedAgent.started(box, inner)
    box.write(
        "Makefile",
        "all:\n\tuntil [ -e ~/go ] || [ ! -e ../Makefile ]; do sleep 0.05; done; "
        "seq 3 >made.txt; while [ -e ../Makefile ]; do sleep 0.1; done\n",
        cwd=inner.parent,
    )
    try:
        agent.run("make -s -f ../Makefile >/dev/null 2>&1 &")
        box.done("sh", "-c", "echo note >>src/a.py")
        box.write("go", cwd=box.home)
        until((inner / "made.txt").exists)
        assert (writers(box, repo), writers(box, inner)) == (["you"], [agent.name])
    finally:
        (inner.parent / "Makefile").unlink()


@pytest.mark.parametrize(
    ("program", "command", "is_blamed"),
    [("codex", "make reset", True), ("claude", 'make -C "$DIR" reset', True), ("claude", "make reset", False)],
)
@pytest.mark.parametrize("damage", ["git checkout -q src/a.py", "sed -i /note/d src/a.py", "rm src/a.py"])
def test_a_call_is_blamed_for_a_loss_elsewhere_if_its_directory_is_unknown(
    box, repo, inner, program, command, is_blamed, damage
):
    agent = SimulatedAgent.started(box, inner, program=program)
    box.done("sh", "-c", "echo 'a note to keep' >>src/a.py")
    call = begin(agent, command)
    box.done("sh", "-c", damage)
    agent.end(call)
    listed = box.synapse("recover").text
    assert (agent.name in listed) == is_blamed, listed
