"""A shell may find another Git than the one that the hooks name, as in a conda environment."""

import shlex
import shutil


def test_doctor_accepts_another_git_until_the_hooks_git_is_gone(box, repo):
    real_git = shlex.quote(shutil.which("git", path=box.env["PATH"]))
    other_git = box.write("other/git", f'#!/bin/sh\nexec {real_git} "$@"\n', cwd=box.home)
    other_git.chmod(0o755)
    with_other = {"PATH": f"{other_git.parent}:{box.env['PATH']}"}
    box.done("synapse-git", "install", env=with_other)
    box.done("synapse-git", "agents", "install", "claude", "--user", env=with_other)
    assert "installed again" not in box.done("synapse-git", "doctor")
    other_git.unlink()
    assert "installed again" in box.synapse("doctor").out
