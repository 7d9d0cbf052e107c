"""Adding and removing our include at the end of a Git config file, and respecting that file's lock."""

import os
import subprocess
import threading
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from synapse_git.base.errors import CheckoutError
from synapse_hooks.git import hook_config

INCLUDED = '/home/ana/with "quotes" \\ and more/hooks.gitconfig'
LINES = st.sampled_from(
    ["[core]\n", "\tbare = false\n", "# a remark\n", "\n", "[include]\n", "\tpath = x\n", "[a", "é", "\r\n"]
)


def _on(content: bytes, tmp_path: Path) -> bytes:
    file = tmp_path / "config"
    file.write_bytes(content)
    assert hook_config.switch_on(str(file), INCLUDED)
    return file.read_bytes()


@settings(deadline=None)
@given(st.lists(LINES).map("".join))
def test_switching_on_and_off_restores_every_byte(tmp_path_factory: pytest.TempPathFactory, text: str) -> None:
    """This holds for any file, with or without a final newline."""
    tmp_path = tmp_path_factory.mktemp("config")
    file = tmp_path / "config"
    assert _on(text.encode(), tmp_path).startswith(text.encode())
    assert hook_config.switch_off(str(file))
    assert file.read_bytes() == text.encode()
    assert not hook_config.switch_off(str(file))


def test_git_reads_a_path_with_quotes_and_backslashes_correctly(tmp_path: Path) -> None:
    _on(b"[core]\n\tbare = false", tmp_path)
    ended = subprocess.run(
        ["git", "config", "--file", tmp_path / "config", "include.path"], capture_output=True, text=True, check=True
    )
    assert ended.stdout.removesuffix("\n") == INCLUDED


def test_switching_on_twice_leaves_one_include(tmp_path: Path) -> None:
    """The existing include is moved to the end of the file."""
    once = _on(b"[core]\n", tmp_path)
    with (tmp_path / "config").open("ab") as file:
        file.write(b"[user]\n\tname = T\n")
    assert hook_config.switch_on(str(tmp_path / "config"), INCLUDED)
    assert (tmp_path / "config").read_bytes() == b"[core]\n[user]\n\tname = T\n" + once.removeprefix(b"[core]\n")


def test_an_include_that_git_added_to_our_section_is_kept(tmp_path: Path) -> None:
    """`git config --add` puts a later include into our section, which switching off then must not delete."""
    _on(b"[core]\n\tbare = false\n", tmp_path)
    file = tmp_path / "config"
    subprocess.run(["git", "config", "--file", file, "--add", "include.path", "theirs"], check=True)
    assert hook_config.switch_off(str(file))
    assert file.read_bytes() == b"[core]\n\tbare = false\n[include]\n\tpath = theirs\n"


def test_mode_and_link_are_kept(tmp_path: Path) -> None:
    """If the config is a symlink, its target is changed and keeps its mode."""
    real = tmp_path / "real"
    real.write_text("[core]\n")
    real.chmod(0o640)
    (tmp_path / "config").symlink_to("real")
    assert hook_config.switch_on(str(tmp_path / "config"), INCLUDED)
    assert (tmp_path / "config").is_symlink()
    assert real.stat().st_mode & 0o777 == 0o640
    assert sorted(os.listdir(tmp_path)) == ["config", "real"]


def test_a_held_config_lock_is_respected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """While another Git command holds the lock, nothing is written, and the error says why."""
    monkeypatch.setattr(hook_config, "_PATIENCE_S", 0.05)
    file = tmp_path / "config"
    file.write_text("[core]\n")
    (tmp_path / "config.lock").touch()
    with pytest.raises(CheckoutError, match="another git command"):
        hook_config.switch_on(str(file), INCLUDED)
    assert file.read_text() == "[core]\n"
    assert (tmp_path / "config.lock").exists()


def test_a_briefly_held_config_lock_is_waited_for(tmp_path: Path) -> None:
    file = tmp_path / "config"
    file.write_text("[core]\n")
    lock = tmp_path / "config.lock"
    lock.touch()
    timer = threading.Timer(0.1, lock.unlink)
    timer.start()
    assert hook_config.switch_on(str(file), INCLUDED)
    timer.join()
    assert not lock.exists()


def test_the_included_path_is_read_back(tmp_path: Path) -> None:
    """Only our include counts, not one that the user has added."""
    _on(b"[include]\n\tpath = theirs\n", tmp_path)
    assert hook_config.included(str(tmp_path / "config")) == INCLUDED
    assert hook_config.included(str(tmp_path / "none")) == ""
