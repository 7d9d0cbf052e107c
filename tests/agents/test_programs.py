"""Supporting another coding agent takes only two files: its `AgentProgram` and its dialect."""

import ast
import json
import sys
import sysconfig
import venv
from pathlib import Path

import synapse_git
import synapse_hooks
import synapse_hub
from synapse_git.agents.programs import PROGRAMS
from tests.support import checkout

PACKAGES = [Path(package.__file__).parent for package in (synapse_git, synapse_hooks, synapse_hub)]

PROGRAM = """
from synapse_git.agents.agent_program import AgentProgram

PROGRAM = AgentProgram(
    name="quill",
    title="Quill Coder",
    home=".quill",
    file="config.json",
    project=".quill/config.json",
    events={"WillRun": "scribble", "DidRun": "scribble"},
    entry=lambda event, command, tools: {"run": command, "for": tools},
    session_variables=("QUILL_CHAT",),
)
"""
DIALECT = """
from synapse_git.agents.programs.quill import PROGRAM
from synapse_hub.guard.dialects.agent_event import Dialect, Moment

class Quill(Dialect):
    program = PROGRAM
    moments = {"WillRun": Moment.BEFORE, "DidRun": Moment.AFTER}
    edits = {"scribble": "page"}
    shells = ()

    def deny(self, reason):
        return {"veto": reason}

DIALECT = Quill()
"""


def install_with_quill(root):
    """Install a copy of the source with two more files. Returns the command that runs it."""
    venv.create(root, symlinks=True)
    site = Path(sysconfig.get_path("purelib", "venv", {"base": str(root)}))
    (site / "dependencies.pth").write_text(f"{sysconfig.get_path('purelib')}\n{sysconfig.get_path('platlib')}\n")
    for package in PACKAGES:
        checkout.copy(package, site / package.name, with_bytecode=True)
    (site / "synapse_git/agents/programs/quill.py").write_text(PROGRAM)
    (site / "synapse_hub/guard/dialects/quill.py").write_text(DIALECT)
    return root / "bin/python", "-m", "synapse_git"


def test_two_files_are_enough_to_support_a_new_agent(box, tmp_path):
    """The made-up agent Quill is set up, is refused a claimed file, and is uninstalled again."""
    synapse = install_with_quill(tmp_path / "installation")
    original = '{"ink": "blue"}\n'
    settings = box.write(".quill/config.json", original, cwd=box.home)
    box.cwd = box.init()

    def edit(chat):
        (hook,) = json.loads(settings.read_text())["hooks"]["WillRun"]
        call = {"session_id": chat, "cwd": str(box.cwd), "tool_name": "scribble", "tool_input": {"page": "src/a.py"}}
        return json.loads(box.done("sh", "-c", hook["run"], stdin=json.dumps(call).encode()))

    assert "quill: hooks installed" in box.done(*synapse, "setup", "--yes")
    box.done(*synapse, "install")
    box.done(*synapse, "claim", "src/a.py", env={"QUILL_CHAT": "first"})
    assert "veto" not in edit("first")
    assert "quill-1" in edit("second")["veto"]

    box.write("src/a.py")
    assert "SCOPE_CONFLICT" in box.git("commit", "-am", "taken", env={"QUILL_CHAT": "second"}).text

    box.done(*synapse, "uninstall", "--all")
    assert settings.read_text() == original


def test_no_code_compares_an_agents_name():
    comparisons = []
    for file in (*package.rglob("*.py") for package in PACKAGES):
        source = file.read_text()
        if not any(f'"{name}"' in source for name in PROGRAMS):
            continue
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Compare | ast.MatchValue):
                constants = {part.value for part in ast.walk(node) if isinstance(part, ast.Constant)}
                if not constants.isdisjoint(PROGRAMS):
                    comparisons.append(f"{file}:{node.lineno}")
    assert comparisons == []


def test_each_program_is_found_by_each_of_its_variables():
    for program in PROGRAMS.values():
        for variable in (*program.session_variables, *program.marker_variables):
            assert PROGRAMS.in_environment({variable: "1"}) == [program]


def test_a_command_imports_only_the_calling_agents_program_module(box):
    script = (
        "import os, sys, synapse_git.cli.app, synapse_git.cli.claims.take\n"
        "from synapse_git.agents import agent_names\n"
        "agent_names.who(None, os.environ)\n"
        "print(*(name for name in sys.modules if '.agents.programs.' in name))"
    )
    assert box.done(sys.executable, "-c", script).split() == []
    loaded = box.done(sys.executable, "-c", script, env={"CODEX_THREAD_ID": "one"})
    assert loaded.split() == ["synapse_git.agents.programs.codex"]
