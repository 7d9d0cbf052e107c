"""Shared files, such as a changelog, to which several agents add lines.

The tests cover which files are shared, which lines an edit would change, and how the guard protects those lines.
"""

import json
import threading

import pytest

from synapse_git.history import sharing
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import Writer
from synapse_git.history.sharing import Shared
from synapse_git.repo import checkout, guard_settings
from synapse_hub.guard.calls.intent import edit_preview
from tests.simulated_agent.agent import SimulatedAgent

ANA, BEN = Writer(("ana",)), Writer(("ben",))
PATHS = ("CHANGELOG.md", "docs/Changes.rst", "web/package.json", "uv.lock", ".gitignore", "a b.txt", "src/a.py")
DEFAULT = PATHS[:5]


@pytest.mark.parametrize(
    ("values", "tracked", "shared", "by_lines"),
    [
        ([], "", DEFAULT, PATHS[5:]),
        (["src/*.py"], "", (*DEFAULT, "src/a.py"), ("a b.txt",)),
        (["!src"], "", DEFAULT, ("a b.txt",)),
        (["a b.txt", "!*.lock, !web"], "", (*PATHS[:2], ".gitignore", "a b.txt"), ("src/a.py",)),
        (["*"], "", PATHS, ()),
        (["*", "false"], "", (), ()),
        (["false", "true"], "", DEFAULT, PATHS[5:]),
        (["", "src"], "", ("src/a.py",), ()),
        (["*"], "share = false", (), ()),
        (["*"], "share = []", (), ()),
        ([], 'share = "*"', DEFAULT, PATHS[5:]),
        ([], 'share = ["CHANGELOG.md", "src"]', ("CHANGELOG.md",), ("src/a.py",)),
        ([], 'share = ["!.gitignore"]', DEFAULT[:-1], PATHS[5:]),
        (["*"], 'unclaimed = "refuse"', (), ()),
    ],
)
def test_the_settings_choose_what_is_shared(box, values, tracked, shared, by_lines):
    box.done("git", "init", "-q")
    for value in values:
        box.done("git", "config", "--add", "synapse.guard.share", value)
    box.write(".synapse.toml", f"[guard]\n{tracked}\n")
    here = checkout.find(str(box.cwd), box.env)
    assert guard_settings.read(here).problems == []
    shares = {path: sharing.read(here).of(here, path) for path in PATHS}
    assert tuple(path for path in PATHS if shares[path] is Shared.FILE) == shared
    assert tuple(path for path in PATHS if shares[path] is Shared.LINES) == by_lines


def test_a_wrong_value_in_the_tracked_file_is_reported(box):
    box.done("git", "init", "-q")
    box.write(".synapse.toml", "[guard]\nshare = [1]\n")
    (error,) = guard_settings.read(checkout.find(str(box.cwd), box.env)).errors
    assert "guard.share is neither false nor a list of patterns" in error


def test_a_command_in_the_tracked_file_is_ignored_with_a_warning(box):
    box.done("git", "init", "-q")
    box.write(".synapse.toml", '[prepare]\nrun = "make"\n')
    settings = guard_settings.read(checkout.find(str(box.cwd), box.env))
    assert not settings.errors and "git config synapse.prepare.run" in settings.unknown[0]


@pytest.mark.parametrize("path", ["changelog.py", "history/storage/store.py", "src/news.ts", "package.json.in"])
def test_the_default_covers_no_source_file(path):
    assert not sharing.Rule(None).applies_to(path)


def patch(*lines):
    return "\n".join(["*** Begin Patch", *lines, "*** End Patch\n"])


@pytest.mark.parametrize("end", ["\n", "\r\n"])
@pytest.mark.parametrize(
    ("arguments", "touched"),
    [
        ({"old_string": '"ana": 1\n', "new_string": '"ana": 1,\n"ben": 2\n'}, []),
        ({"old_string": "first", "new_string": "changed"}, []),
        ({"old_string": '"ana": 1', "new_string": '"ana": 2'}, ['"ana": 1']),
        ({"oldString": "a", "newString": "o", "replaceAll": True}, ['"ana": 1']),
        (json.dumps({"old_str": '"ana": 1\n', "new_str": ""}), ['"ana": 1']),
        ({"old_string": '    "ana":  1', "new_string": "matched loosely"}, ['"ana": 1']),
        ({"edits": [{"oldText": "first", "newText": "x"}, {"oldText": "x\n\"ana\": 1"}]}, ['"ana": 1']),
        ({"replacements": [{"filePath": "other", "oldString": "ana", "newString": "ben"}]}, []),
        ({"command": "insert", "insert_line": 1, "new_str": "ben"}, []),
        ({"content": 'first\n"ana": 1\nmiddle\nlast\nben\n'}, []),
        ({"content": "first\nmiddle\nold\nlast\nben\n"}, ['"ana": 1', "old"]),
        ({"command": patch("*** Update File: log", "@@", ' "ana": 1', "+ben", "@@", "+more")}, []),
        ({"command": ["apply_patch", patch("*** Update File: log", "@@", " first", '-"ana": 1')]}, ['"ana": 1']),
        (patch("*** Update File: other", '-"ana": 1', "*** Update File: log", "@@", "-first", "+ben"), []),
        ({"patchText": patch("*** Add File: log", "+ben")}, ['"ana": 1']),
        ({"input": patch("*** Delete File: log")}, None),
        ({"input": patch("*** Update File: other", "*** Move to: log")}, None),
        ({"new_source": "a cell"}, None),
        ({"edits": 5}, None),
    ],
)  # fmt: skip
def test_the_arguments_tell_which_lines_an_edit_would_change(arguments, touched, end):
    def split(text):
        return line_matching.split(text.replace("\n", end).encode())

    head = line_owners.from_head(split("first\nmiddle\nold\nlast\n"))
    written = line_owners.write(head, ANA, split('first\n"ana": 1\nmiddle\nlast\n'))
    lines = line_owners.assign_fresh(written.lines, frozenset({ANA}))
    steps = edit_preview.steps(arguments, "log".__eq__)
    found = (
        None
        if steps is None
        else [
            one.text.decode().strip()
            for one in edit_preview.touched(lines, BEN, edit_preview.result(lines, steps), lambda *_: False)
        ]
    )
    assert found == touched


@pytest.mark.parametrize(
    ("old", "is_touched"),
    [
        ('say("Don\'t save - file locked")', True),
        ("Don't save -", True),
        ('  say("Don\'t save - file locked")\nlast', True),
        ('locked") \nla', True),
        ("\u2014 \ufb01le  locked", True),
        ("it's old", False),
        ("Don't load", False),
    ],
)
def test_quoted_text_matches_despite_typographic_differences(old, is_touched):
    committed = "it\u2019s old\n".encode()
    theirs = "say(\u201cDon\u2019t save \u2014\u00a0\ufb01le locked\u201d)\n".encode()
    written = line_owners.write(line_owners.from_head([committed, b"last\n"]), ANA, [committed, theirs, b"last\n"])
    lines = line_owners.assign_fresh(written.lines, frozenset({ANA}))
    content = edit_preview.result(lines, [edit_preview.Replace(old, "other")])
    touched = edit_preview.touched(lines, BEN, content, lambda *_: False)
    assert [line.text for line in touched] == ([theirs] if is_touched else [])


@pytest.fixture
def pair(box, repo):
    box.write("CHANGELOG.md", "- old\n")
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "log")
    box.done("synapse-git", "agents", "install", "claude")
    return SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")


def test_two_agents_add_to_a_changelog_and_keep_their_lines(box, pair):
    one, two = pair
    assert one.edit("CHANGELOG.md", "- old\n", "- old\n- one\n").text == ""
    assert two.run("echo '- two' >>CHANGELOG.md").ok
    assert box.synapse("status", "--json").json()["claims"] == []

    denied = two.edit("CHANGELOG.md", "- one", "- mine", check=False).refusal
    assert "lines of claude-1 in CHANGELOG.md (SCOPE_CONFLICT)\n  claude-1 added: - one\n" in denied
    assert "claude-1" in two.write("CHANGELOG.md", "- old\n- two\n", check=False).refusal
    assert "claude-1" in two.run("echo '- only mine' >CHANGELOG.md", check=False).refusal
    for command in ("git commit -qam two", "git commit -qm two CHANGELOG.md", "git add -A && git commit -qm two"):
        outcome = two.run(command, check=False)
        assert "CHANGELOG.md" in (outcome.refusal or outcome.result.err), command
        assert box.done("git", "show", "HEAD:CHANGELOG.md") == "- old\n", command

    box.done("synapse-git", "claim", "CHANGELOG.md", "-t", "release", agent="ana")
    assert "held by ana" in one.edit("CHANGELOG.md", "- one", "- first", check=False).refusal
    box.done("synapse-git", "release", "-t", "release", agent="ana")

    one.end_session()
    assert two.edit("CHANGELOG.md", "- one", "- mine").ok


def test_a_write_waits_for_a_running_write_and_sees_its_result(box, pair):
    one, two = pair
    assert not one.begin("Write", {"file_path": str(box.cwd / "CHANGELOG.md"), "content": "- old\n- one\n"}).refusal
    outcomes = []
    second = threading.Thread(target=lambda: outcomes.append(two.write("CHANGELOG.md", "- old\n- two\n", check=False)))
    second.start()
    second.join(0.5)
    assert not outcomes
    box.write("CHANGELOG.md", "- old\n- one\n")
    one.end()
    one.event("PostToolBatch")
    second.join()
    assert "added: - one" in outcomes[0].refusal


def test_simultaneous_edits_of_any_file_lose_nothing_if_all_are_shared(box, pair):
    box.done("git", "config", "synapse.guard.share", "*")
    agents = [*pair, SimulatedAgent(box, box.cwd, "s3")]

    def add(agent):
        for number in range(4):
            while "right now" in (
                denied := agent.edit("src/a.py", "a = 1\n", f"a = 1\n{agent.session}_{number}\n", check=False).refusal
            ):
                pass
            assert not denied

    threads = [threading.Thread(target=add, args=(agent,)) for agent in agents]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len((box.cwd / "src/a.py").read_text().splitlines()) == 13
    for agent in agents:
        for other in agents:
            given = {"file_path": str(box.cwd / "src/a.py"), "old_string": f"{other.session}_2", "new_string": "x"}
            assert bool(agent.begin("Edit", given).refusal) == (other is not agent)
            agent.end()
            agent.event("PostToolBatch")


def test_an_ignored_scratch_file_is_free_once_its_writer_has_committed_and_is_idle(box, pair):
    one, two = pair
    box.write(".git/info/exclude", "message.txt\n")
    one.event("UserPromptSubmit", prompt="mend a")
    one.write("src/a.py")
    one.write("message.txt", "Mend a\n")
    one.event("Stop")
    assert two.write("message.txt", "Mend b\n", check=False).refusal
    one.play_turn("commit it", ["git commit -qF message.txt src/a.py"])
    assert two.write("message.txt", "Mend b\n", check=False).ok


@pytest.mark.parametrize(("path", "writer_commits"), [(".env", True), ("plan.md", False)])
def test_an_idle_agents_ignored_work_stays_protected_after_a_commit(box, pair, path, writer_commits):
    one, two = pair
    box.write(".git/info/exclude", f"{path}\n")
    one.event("UserPromptSubmit", prompt="prepare the payments")
    one.write(path, "KEY=1\n")
    committer = one if writer_commits else two
    committer.write("src/a.py")
    committer.run("git commit -qm more src/a.py")
    one.event("Stop")
    assert two.write(path, "other\n", check=False).refusal
