"""Installing, detecting and removing our hooks in a coding agent's configuration that somebody else wrote."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from synapse_git.agents.programs import PROGRAMS as CODING_AGENTS
from synapse_git.base.errors import CheckoutError
from synapse_hooks.agents.configuration import Configuration
from synapse_hooks.agents.json_hooks import JsonHooks, read
from tests.faults.scale import times
from tests.support.box import PROGRAMS, Box
from tests.support.permissions import CONFINED, needs_modes

FOREIGN = {
    "empty object": "{}",
    "empty object on two lines": "{\n}\n",
    "one line": '{"model": "x", "hooks": {"Stop": []}}',
    "tabs": '{\n\t"model": "x",\n\t"hooks": {\n\t\t"PreToolUse": [\n\t\t\t{"hooks": []}\n\t\t]\n\t}\n}\n',
    "comments": '{ // mine\n  /* model */ "model": "x", // the best\n  "hooks": { /* none */ },\n}\n// end\n',
    "crlf": '{\r\n    "b": [1,2 , 3],\r\n    "a": "é"\r\n}\r\n',
    "bom": '\ufeff{\n  "a": 1\n}\n',
    "no newline at the end": '{\n  "PreToolUse": "not a hook"\n}',
    "twice": '{"hooks": {}, "hooks": {"PreToolUse": []}}',
    "brackets in texts": '{\n  "a": "}{][,//",\n  "b\\"": "\\\\"\n}\n',
    "blank": " \n\n",
    "only a comment": "// nothing yet",
    "only comments, crlf": "/* {} */\r\n// {\r\n",
    "comment after the last member": '{\n  "a": 1 // why\n}\n',
}


LISTING = [name for name, harness in CODING_AGENTS.items() if not harness.script]


@pytest.fixture(params=LISTING)
def harness(request: pytest.FixtureRequest) -> str:
    """Each coding agent whose configuration file lists its hooks."""
    return str(request.param)


def configuration(tmp_path: Path, harness: str) -> tuple[Configuration, Path]:
    """Return the agent's `Configuration`, with a private home, and its file, whose directory does not exist yet."""
    file = tmp_path / "project" / ".dir" / "settings.json"
    return Configuration(harness, str(file), {"HOME": str(tmp_path)}), file


def put(file: Path, text: str) -> bytes:
    """Write ``text`` to the file, and return its bytes."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(text.encode())
    return file.read_bytes()


def without_ours(harness: str, value: Any) -> Any:
    """Return the parsed configuration without our hooks and without the ``version`` key."""
    ours = JsonHooks(harness)
    hooks = {
        event: left
        for event, entries in value.get("hooks", {}).items()
        if (left := [entry for entry in entries if not ours.owns(entry)])
    }
    return {key: item for key, item in value.items() if key not in ("hooks", "version")} | {"hooks": hooks}


@pytest.mark.parametrize("text", FOREIGN.values(), ids=FOREIGN.keys())
def test_install_keeps_the_content_and_uninstall_restores_every_byte(text: str, harness: str, tmp_path: Path) -> None:
    """Comments, order, line endings, indentation and the byte order mark are all preserved."""
    made, file = configuration(tmp_path, harness)
    before = put(file, text)
    file.chmod(0o640)
    assert made.state()[0] == "missing"
    assert made.install()
    assert made.state() == ("installed", "")
    after = file.read_bytes().decode()
    kept = iter(after)
    assert all(c in kept for c in before.decode()), "something of what was there is gone"
    if "{" in text and not text.startswith("/"):
        assert without_ours(harness, read(after))["hooks"] == without_ours(harness, read(text))["hooks"]
    assert not made.install()
    assert file.read_bytes().decode() == after
    assert made.uninstall() and Path(made.copy).read_bytes() == after.encode()
    assert (file.read_bytes(), file.stat().st_mode & 0o777) == (before, 0o640)
    assert not made.uninstall()


def test_a_lone_byte_order_mark_is_an_empty_file(harness: str, tmp_path: Path) -> None:
    made, file = configuration(tmp_path, harness)
    before = put(file, "\ufeff")
    made.install()
    assert "hooks" in json.loads(file.read_text())
    made.uninstall()
    assert file.read_bytes() == before


@pytest.mark.parametrize("before", ["", '{"a": 1}', '{"hooks": {"Other": [1],},}'])
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_a_comment_added_anywhere_survives_uninstalling(before: str, newline: str) -> None:
    ours = JsonHooks("claude")
    installed = ours.put(before)
    outside_strings = [at for at, c in enumerate(installed) if c in "{[,]}" and not _in_string(installed, at)]
    for at in [*outside_strings[:12], *outside_strings[-12:], len(installed)]:
        left = ours.take(f"{installed[:at]}// mine\n{installed[at:]}".replace("\n", newline))
        assert f"// mine{newline}" in left
        assert read(left) == read(before or "{}")


def _in_string(text: str, at: int) -> bool:
    return text[:at].replace('\\"', "").count('"') % 2 == 1


def test_uninstall_removes_the_file_and_directories_that_install_created(harness: str, tmp_path: Path) -> None:
    """The launcher is removed too."""
    made, file = configuration(tmp_path, harness)
    made.install()
    json.loads(file.read_text())
    made.uninstall()
    assert not (tmp_path / "project").exists()
    assert not (tmp_path / ".local/share/synapse-git/agent-hook").exists()


def test_uninstall_keeps_an_empty_file_that_existed_before(harness: str, tmp_path: Path) -> None:
    made, file = configuration(tmp_path, harness)
    put(file, "")
    made.install()
    made.uninstall()
    assert file.read_bytes() == b""


@pytest.mark.parametrize("before", ["", "{}", '{"$version": 3}'])
def test_the_users_file_stays_although_only_its_version_is_left(before: str, tmp_path: Path) -> None:
    made, file = configuration(tmp_path, "qwen")
    put(file, before)
    made.install()
    put(file, json.dumps(json.loads(file.read_text()) | {"$version": 4}))
    made.uninstall()
    assert json.loads(file.read_text()) == {"$version": 4}


def test_uninstall_keeps_a_setting_added_after_the_install(harness: str, tmp_path: Path) -> None:
    made, file = configuration(tmp_path, harness)
    put(file, '{\n  "a": 1\n}\n')
    made.install()
    text = file.read_text().replace('"a": 1', '"a": 1,\n  "b": [2]')
    file.write_text(text)
    made.uninstall()
    left = file.read_text().replace(',\n  "version": 1', "")  # their hooks need it as well
    assert left == '{\n  "a": 1,\n  "b": [2]\n}\n'


def test_uninstall_recognizes_our_hooks_without_an_install_record(harness: str, tmp_path: Path) -> None:
    """A configuration that came with a clone has our entries, but no record of their installation."""
    made, file = configuration(tmp_path, harness)
    put(file, '{\n  "a": 1,\n  "hooks": {\n    "Other": []\n  }\n}\n')
    made.install()
    for record in (tmp_path / ".local/share/synapse-git/agents").glob("*.record"):
        record.unlink()
    made.uninstall()
    value = json.loads(file.read_text())
    assert (value["a"], value["hooks"]) == (1, {"Other": []})


def test_install_updates_the_entries_of_another_version(harness: str, tmp_path: Path) -> None:
    made, file = configuration(tmp_path, harness)
    put(file, "{}")
    made.install()
    current = file.read_text()
    file.write_text(current.replace(": 10", ": 99").replace("10000", "99000"))
    assert made.state()[0] == "outdated"
    made.install()
    assert made.state()[0] == "installed"
    assert json.loads(file.read_text()) == json.loads(current)


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ('{\n  "a": 1\n  "b": 2\n}', "line 3"),
        ('{"a": tru}', "line 1"),
        ('{"hooks": []}', "hooks is not an object"),
        ("[]", "not an object"),
        ('{\n"a": "x\n}', "line 2"),
        ("{} {}", "line 1"),
        ("{ /* no end", "line 1"),
    ],
)
def test_a_broken_file_is_refused_with_its_line_and_untouched(text: str, named: str, tmp_path: Path) -> None:
    made, file = configuration(tmp_path, "claude")
    before = put(file, text)
    for act in (made.install, made.uninstall):
        with pytest.raises(CheckoutError, match=named):
            act()
    assert made.state()[0] == "broken"
    assert file.read_bytes() == before


def test_a_linked_configuration_stays_a_link(tmp_path: Path) -> None:
    """The link's target is changed, as users who keep their dotfiles in a repository expect."""
    made, file = configuration(tmp_path, "claude")
    real = tmp_path / "dotfiles.json"
    real.write_text("{}")
    file.parent.mkdir(parents=True)
    file.symlink_to(real)
    linked = Configuration("claude", str(file), {"HOME": str(tmp_path)})
    linked.install()
    assert file.is_symlink()
    assert "hooks" in json.loads(real.read_text())
    linked.uninstall()
    assert (os.readlink(file), real.read_text()) == (str(real), "{}")
    del made


def test_a_change_made_at_the_same_moment_is_not_overwritten(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """If somebody writes the file during the install, the install fails and changes nothing."""
    made, file = configuration(tmp_path, "claude")
    put(file, "{}")
    remember = made._remember

    def meanwhile(record: Any) -> None:
        remember(record)
        file.write_text('{"mine": 1}')

    monkeypatch.setattr(made, "_remember", meanwhile)
    with pytest.raises(CheckoutError, match="just now"):
        made.install()
    assert file.read_text() == '{"mine": 1}'


VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=8),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=5), inner, max_size=3),
    max_leaves=12,
)


def test_a_plugin_is_installed_and_removed_as_a_whole_file(tmp_path: Path) -> None:
    """An older version is replaced. Somebody else's file of the same name is left alone."""
    made, file = configuration(tmp_path, "opencode")
    assert made.state()[0] == "missing"
    made.install()
    text = file.read_text()
    file.write_text(text.replace("version 2", "version 0"))
    assert made.state()[0] == "outdated"
    made.install()
    assert (made.state()[0], file.read_text()) == ("installed", text)
    made.uninstall()
    assert not (tmp_path / "project").exists()
    put(file, "export const Mine = 1\n")
    for act in (made.install, made.uninstall):
        with pytest.raises(CheckoutError, match="not ours"):
            act()
    assert file.read_text() == "export const Mine = 1\n"


OBJECTS = st.dictionaries(st.text(max_size=4) | st.just("hooks"), VALUES, max_size=4)


@settings(max_examples=times(30, 300))
@given(OBJECTS, st.sampled_from([None, 1, 2, "\t"]), st.sampled_from(["\n", "\r\n"]), st.sampled_from(LISTING))
def test_any_configuration_keeps_its_values_through_install_and_removal(
    value: Any, indent: Any, newline: str, harness: str
) -> None:
    """Without an install record, the parsed values are compared. Configurations that are refused are skipped."""
    ours = JsonHooks(harness)
    text = json.dumps(value, indent=indent).replace("\n", newline)
    try:
        full = ours.put(text)
    except CheckoutError:
        return
    assert ours.state(full) == "installed"
    left = json.loads(ours.take(full) or "{}")
    kept = {event: entries for event, entries in value.get("hooks", {}).items() if entries or event in left["hooks"]}
    assert left.get("hooks", {}) == kept
    for one in (left, value):
        one.pop("hooks", None)
        one.pop("version", None)
    assert left == value


@needs_modes
@pytest.mark.parametrize("closed", [".claude/settings.json", ".claude", "."])
def test_a_read_only_file_or_directory_is_reported_and_left_unchanged(box: Box, closed: str) -> None:
    project = box.init()
    if closed != ".":
        box.write(".claude/settings.json", '{"mine": 1}', cwd=project)
    for verb in ("install", "uninstall"):
        (project / closed).chmod(0o444 if closed.endswith("json") else 0o555)
        ended = box.run(*CONFINED, PROGRAMS / "synapse-git", "agents", verb, "claude", "--project", cwd=project)
        (project / closed).chmod(0o755)
        assert ended.code == 4 and f"cannot write {(project / closed).resolve()}: it is read-only" in ended.err
    assert not (box.home / ".local/share").exists()
    assert [path.read_text() for path in project.glob(".claude/*")] == ['{"mine": 1}'] * (closed != ".")
