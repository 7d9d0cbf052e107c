"""Shell commands that edit a shared file in place."""

import subprocess

import pytest

from synapse_hub.guard.calls.intent import sed_preview
from synapse_hub.shell.parser import read
from tests.simulated_agent.agent import SimulatedAgent

needs_gnu_sed = pytest.mark.skipif(
    subprocess.run(["sed", "--sandbox", "p"], input=b"", capture_output=True).returncode != 0, reason="needs GNU sed"
)


@needs_gnu_sed
@pytest.mark.parametrize(
    ("line", "result"),
    [
        ("sed -i s/one/1/ log", b"1\ntwo\n"),
        ("sed -Ei.bak -e 's/(one)/\\1!/' --expression=2d other log", b"one!\n"),
        ("sed -i -ne 2p log && sed -i '$a three' log", b"two\nthree\n"),
        ("sed -i s/one/1/ other", b"one\ntwo\n"),
        ("sed -i 'w written' log", None),
        ("sed -i '1e touch written' log", None),
        ("sed -i -f script log", None),
        ('sed -i "s/one/$UNKNOWN/" log', None),
        ("sed -i 's/(' log", None),
        ("echo three >>log; sed -i 2d log", None),
    ],
)
def test_the_result_of_sed_is_predicted_without_side_effects(tmp_path, line, result):
    folder = tmp_path.resolve()
    for name in ("log", "other"):
        (folder / name).write_text("one\ntwo\n")
    line = line.replace("written", str(folder / "written"))
    assert sed_preview.result(list(read(line, str(folder))), str(folder / "log"), b"one\ntwo\n") == result
    assert {file.name: file.read_text() for file in folder.iterdir()} == dict.fromkeys(("log", "other"), "one\ntwo\n")


@pytest.fixture
def pair(box, repo):
    """The first agent has added a line to the changelog."""
    box.write("CHANGELOG.md", "- old\n")
    box.done("sh", "-c", "git add . && git commit -qm log")
    box.done("synapse-git", "agents", "install", "claude")
    one, two = SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")
    one.edit("CHANGELOG.md", "- old\n", "- old\n- Add a login page\n")
    return one, two


@needs_gnu_sed
def test_sed_may_add_a_line_but_not_change_another_agents(pair):
    _, two = pair
    assert two.run("sed -i '/login/a - Add a cart' CHANGELOG.md").ok
    for script in ("s/login/sign-in/", "/login/d"):
        denied = two.run(f"sed -i {script} CHANGELOG.md", check=False).refusal
        assert "lines of claude-1 in CHANGELOG.md" in denied and "added:" not in denied


def test_rewording_another_agents_line_is_reported_to_both(box, pair):
    one, two = pair
    assert "uncommitted lines" not in two.run("echo '- Add a cart' >>CHANGELOG.md").told
    assert "uncommitted lines" not in two.run("perl -pi -e 's/a cart/carts/; s/^/  /' CHANGELOG.md").told
    assert "uncommitted lines" not in one.run("true").told

    # The text of the first command does not tell what it writes, so the line stays the first agent's.
    box.write("reword", "perl -pi -e 's/login/sign-in/' CHANGELOG.md", cwd=box.home)
    box.write("generate", "#!/bin/sh\ncat ~/reword | sh", cwd=box.home).chmod(0o755)
    for command in ("~/generate", "perl -pi -e 's/ page/ form, too/' CHANGELOG.md"):
        assert "rewrote uncommitted lines of claude-1 in CHANGELOG.md" in two.run(command).told
        assert "claude-2 has rewritten uncommitted lines of yours in CHANGELOG.md" in one.run("true").told
        assert "uncommitted lines" not in two.run("true").told


def test_an_agent_whose_script_rewrote_anothers_line_can_get_the_earlier_text(repo, pair):
    _, two = pair
    earlier = (repo / "CHANGELOG.md").read_text()
    told = two.run("perl -pi -e 's/ page/ form, too/' CHANGELOG.md").told

    two.run(told.partition("If you need the earlier text: ")[2].splitlines()[0])

    assert (repo / "CHANGELOG.md.recovered-1").read_text() == earlier


def test_a_backup_may_be_restored_if_it_preserves_others_lines(box, repo, pair):
    one, two = pair
    two.edit("CHANGELOG.md", "- old\n", "- Add a cart\n- old\n")
    saved, backup = (repo / "CHANGELOG.md").read_text(), box.home / "backup"
    two.run(f"cp CHANGELOG.md {backup} && sed -i.bak s/cart/basket/ CHANGELOG.md && rm CHANGELOG.md.bak")
    assert "SCOPE_CONFLICT" in two.run(f"echo x >{backup}; cp {backup} CHANGELOG.md", check=False).refusal
    assert not two.run(f"cp {backup} CHANGELOG.md").told
    assert (repo / "CHANGELOG.md").read_text() == saved
    assert two.run(f"sed s/cart/basket/ CHANGELOG.md >{backup}.2 && cat {backup}.2 >CHANGELOG.md").ok

    one.edit("CHANGELOG.md", "page\n", "page\n- Send reminders by mail\n")
    assert "(claude-1)" in two.run(f"cp {backup} CHANGELOG.md", check=False).refusal
    two.run(f"cp CHANGELOG.md {backup}")
    one.edit("CHANGELOG.md", "- Send reminders by mail\n", "")
    assert "(claude-1)" in two.run(f"cp {backup} CHANGELOG.md", check=False).refusal
    two.run(f"sed 's/^- Add a login/  &/' CHANGELOG.md >{backup}")
    assert "(claude-1)" in two.run(f"cp {backup} CHANGELOG.md", check=False).refusal


def test_refusals_in_a_file_of_two_agents_name_a_command_that_works(box, repo, pair):
    _, two = pair
    saved = (repo / "CHANGELOG.md").read_text()
    two.edit("CHANGELOG.md", "- old\n", "- Add a cart\n- old\n")

    def advised(text, label):
        return text.partition(f"{label}:  ")[2].splitlines()[0]

    assert "alone --clean" in two.run("git stash", check=False).refusal
    assert "in place" in two.run("echo new >CHANGELOG.md", check=False).refusal
    two.run("git add CHANGELOG.md")
    two.run(advised(two.run("git commit -m cart", check=False).result.err, "Unstage them"))
    assert box.done("git", "diff", "--cached") == ""
    two.run(advised(two.run("git restore CHANGELOG.md", check=False).refusal, "Only your own lines, staged or not"))
    assert (repo / "CHANGELOG.md").read_text() == saved


def test_imports_that_a_tool_merges_keep_their_writers(box, repo, pair):
    one, two = pair
    one.edit("src/a.py", "a", "from typing import List\na")
    two.edit("src/a.py", "from", "from typing import Any\nfrom")
    box.write("sort-imports", "printf 'from typing import Any, List\\na = 1\\n' >src/a.py", cwd=box.home)

    assert "took away" not in two.run(f"sh {box.home}/sort-imports").told

    assert "has rewritten" not in one.run("true").told
    assert "+from typing import Any\n" in box.done("synapse-git", "diff", "claude-2")
    box.done("synapse-git", "undo", "claude-2")
    assert (repo / "src/a.py").read_text() == "from typing import List\na = 1\n"


@pytest.mark.parametrize("discard", ["synapse-git undo claude-1", "git checkout -q ."])
def test_discarded_lines_belong_to_the_agent_whose_script_adds_them_again(box, pair, discard):
    one, two = pair
    script = "printf 'if not path:\\n    return 0\\n' >>src/a.py"
    one.run(script)
    box.done(*discard.split())
    assert "src/a.py" in one.run("true").told
    two.run(script)
    assert "+if not path:" in box.done("synapse-git", "diff", "claude-2")
