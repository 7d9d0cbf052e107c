"""Test the handling of awkward names in the command line's input and output.

Input is either understood or rejected. Printed commands can be pasted into a shell, and paths keep Git's spelling.
"""

import re
import sys
from pathlib import Path

import pytest

from synapse_git.base import texts
from synapse_git.client import hub_client
from tests.faults.scale import variants
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.programs import NODE
from tests.support.box import PROGRAMS, Box

HOSTILE = ["app/(auth)/$id.tsx", "-rf", "it's; touch ran", "`touch ran`", "new\nline", "a*b", "=ls", "~", "!x #y"]
PAGE = Path(__file__).parents[2] / "hub/synapse_hub/api/page/static/words.js"


@pytest.fixture
def guarded(box: Box) -> Box:
    box.cwd = box.init()
    box.done("synapse-git", "install")
    return box


def paste(box: Box, text: str, after: str, **given: object) -> str:
    """Run the command that follows ``after`` in ``text`` with bash."""
    return box.done("bash", "-c", re.split(r"\n|    ", text.partition(after)[2])[0], **given)


@pytest.mark.parametrize("name", variants(HOSTILE, short=HOSTILE[:3]))
def test_the_suggested_claim_can_be_pasted(guarded: Box, name: str) -> None:
    """This also works in a subdirectory, although the hub's paths are relative to the root."""
    guarded.done("git", "config", "synapse.guard.unclaimed", "refuse")
    guarded.write(name)
    guarded.done("git", "add", ".")
    where = guarded.cwd / ("src" if len(name) % 2 else "")
    paste(guarded, guarded.git("commit", "-qm", "x", cwd=where).err, "Claim it first: ", cwd=where)
    assert [one["paths"] for one in guarded.synapse("status", "--json").json()["claims"]] == [[name]]
    assert not [*guarded.cwd.rglob("ran")]


def test_printed_commands_work_for_names_that_look_like_options(guarded: Box) -> None:
    guarded.done("synapse-git", "claim", "-t", "-x $y", "--", "src/a.py", agent="-ana's")
    assert "-x $y" in paste(guarded, guarded.synapse("check", "src/a.py").out, "For details: ")
    refused = guarded.synapse("claim", "a.py", cwd=guarded.cwd / "src", agent="-ben").err
    paste(guarded, guarded.synapse("inbox", agent="-ana's").out, "hand it over: ", agent="-ana's")
    guarded.done("synapse-git", "release", "--all", agent="-ben")
    assert "claimed src/a.py" in paste(guarded, refused, "or wait: ", cwd=guarded.cwd / "src")


@pytest.mark.skipif(not NODE, reason="there is no Node.js")
def test_the_web_page_quotes_like_the_command_line(box: Box) -> None:
    (definition,) = re.findall(r"const shell = .*", PAGE.read_text())
    names = ["claude-1", "zoë", *filter(str.isprintable, HOSTILE)]
    script = definition + "process.argv.slice(1).forEach((word) => console.log(shell(word)))"
    assert box.done(NODE, "-e", script, "--", *names).splitlines() == [*map(texts.shell, names)]


def test_check_rejects_a_wildcard_instead_of_reporting_it_free(guarded: Box) -> None:
    """A real file name with such characters is accepted as a path, even after the file is deleted."""
    for name in ("app/(x)/[id].py", "a*b"):
        guarded.write(name)
    guarded.done("git", "add", ".")
    (guarded.cwd / "a*b").unlink()
    for pattern in ("src/*.py", "*.py", "src/?.py", "src/[ab].py", "src/{a,b}.py", "app/(x)/*.py"):
        ended = guarded.synapse("check", pattern)
        assert (ended.code, ended.out) == (2, ""), pattern
    assert paste(guarded, ended.err, "without quotes: ") == "free: app/(x)/[id].py\n"
    assert guarded.synapse("check", "a*b", "app/(x)/[id].py", "pages/[slug].tsx").code == 0


def test_no_module_of_the_users_project_is_imported(guarded: Box) -> None:
    """Neither PYTHONPATH nor the current directory can shadow a module. `with` still passes PYTHONPATH on."""
    for name in ("src/click.py", "src/json.py", "src/__future__.py", "shlex.py"):
        guarded.write(name, "raise SystemExit('project code ran')\n")
    for path in ("src", "./src/:", f"{guarded.cwd}/src"):
        shown = guarded.done(PROGRAMS / "synapse-git", "with", "x", "printenv", "PYTHONPATH", env={"PYTHONPATH": path})
        assert shown == f"{path}\n"
    module = (sys.executable, "-m", "synapse_git")
    assert "Reserve files" in guarded.done(*module, "claim", "-h", env={"PYTHONOPTIMIZE": "2"})


def test_paths_keep_their_spelling_where_case_is_ignored(guarded: Box) -> None:
    """Claims are still compared case-folded, and JSON output has the folded form."""
    box = guarded
    box.done("git", "config", "core.ignorecase", "true")
    for name in ("Manual/ReadMe.md", "Manual/Gone.md"):
        box.write(name, "old\n")
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "docs")
    box.done("synapse-git", "agents", "install", "claude")
    file = box.write("Manual/ReadMe.md")
    (box.cwd / "Manual/Gone.md").unlink()
    claimed = box.synapse("claim", "-t", "t", "MANUAL/README.MD", "manual/gone.md", "Manual/New.md", agent="ana").out
    assert "Manual/Gone.md, Manual/New.md, Manual/ReadMe.md" in claimed
    session = SimulatedAgent(box, box.cwd, "one")
    shown = {
        "claim": box.synapse("claim", "manual/readme.md", agent="ben").err,
        "check": box.synapse("check", "manual/readme.md", agent="ben").out,
        "commit": box.git("commit", "-qam", "x", agent="ben").err,
        "start": session.start_session().text,
        "edit": session.begin_edit(file).text,
        "status": box.synapse("status").out,
        "elsewhere": box.synapse("status", "--all", cwd=box.home).out,
        "log": box.synapse("log").out,
        "task": box.synapse("status", "t").out,
        "inbox": box.synapse("inbox", agent="ana").out,
        "page": str(hub_client.query(box.env, "/v2/overview").document),
        "release": box.synapse("release", "Manual/Gone.md", agent="ana").out,
    }
    assert {name: text for name, text in shown.items() if "Manual/ReadMe.md" not in text or "readme.md" in text} == {}
    assert box.synapse("status", "t", "--json").json()["paths"] == ["manual/new.md", "manual/readme.md"]
