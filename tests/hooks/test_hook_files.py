"""The text of our Git hooks, and how they are distinguished from other people's hooks."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from synapse_hooks.git import hook_files

ENV = {"HOME": "/home/ana", "PATH": os.defpath}
SHELLS = [shell for shell in (["dash"], ["bash", "--posix"], ["busybox", "sh"], ["sh"]) if shutil.which(shell[0])]


@pytest.mark.parametrize("shell", SHELLS, ids=lambda shell: shell[0])
def test_the_hook_is_valid_in_every_shell(shell: list[str]) -> None:
    for text in (hook_files.text(ENV, kept="pre-push.kept"), hook_files.text(ENV, here="/some/'where")):
        subprocess.run([*shell, "-n"], input=text, check=True)


def test_the_second_line_identifies_our_hook(tmp_path: Path) -> None:
    """The line also names the hook that runs next."""
    path = tmp_path / "pre-commit"
    path.write_bytes(hook_files.text(ENV, kept="pre-commit.kept"))
    assert path.read_text().splitlines()[1] == "# synapse-git hook 2 before pre-commit.kept"
    found = hook_files.read(str(path))
    assert found
    assert (found.kept, found.version, found.works) == ("pre-commit.kept", "2", True)


def test_unusual_directory_names_are_quoted(tmp_path: Path) -> None:
    """Quotes, spaces and bytes that are not UTF-8 reach the shell unchanged."""
    here = tmp_path / "it's a $place\udcff"
    path = tmp_path / "update"
    path.write_bytes(hook_files.text(ENV, here=str(here)))
    ended = subprocess.run(["sh", "-c", f'eval "$(grep -a ^here= {path})"; printf %s "$here"'], capture_output=True)
    assert ended.stdout.decode("utf-8", "surrogateescape") == str(here)


@pytest.mark.parametrize("content", ["", "#!/bin/sh\n", "#!/bin/sh\necho '# synapse-git hook 2'\n"])
def test_a_file_without_the_marker_line_is_not_our_hook(tmp_path: Path, content: str) -> None:
    path = tmp_path / "pre-commit"
    path.write_text(content)
    assert hook_files.read(str(path)) is None


def test_a_link_is_never_ours(tmp_path: Path) -> None:
    """A symlink to one of our files was made by somebody else."""
    (tmp_path / "real").write_bytes(hook_files.text(ENV))
    (tmp_path / "pre-commit").symlink_to("real")
    assert hook_files.read(str(tmp_path / "pre-commit")) is None


def test_every_hook_that_git_documents_is_known() -> None:
    """When core.hooksPath points to our directory, we must forward every hook in githooks(5)."""
    documented = """applypatch-msg commit-msg p4-changelist p4-post-changelist p4-pre-submit p4-prepare-changelist
        post-applypatch post-checkout post-commit post-index-change post-merge post-receive post-rewrite post-update
        pre-applypatch pre-auto-gc pre-commit pre-merge-commit pre-push pre-rebase pre-receive prepare-commit-msg
        proc-receive push-to-checkout reference-transaction sendemail-validate update"""
    assert set(hook_files.EVERY) == set(documented.split())
    assert len(hook_files.EVERY) == len(set(hook_files.EVERY))
