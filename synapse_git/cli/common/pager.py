"""Show output as `git diff` does: on a terminal through Git's pager, and in colour if Git would use it."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
lazy import shutil

from synapse_git.changes.uncommitted import patches
from synapse_git.cli.common import output
from synapse_git.repo import git

_OFF = ("false", "no", "off", "0")
_ON = ("true", "yes", "on", "1")


def uses_color(root: str, env: Mapping[str, str]) -> bool:
    """Return true if Git would colour a diff. In a pipe the output must stay a valid patch, so return false.

    Raises: CheckoutError.
    """
    if not output.on_terminal(sys.stdout, env) or env.get("NO_COLOR"):
        return False
    return git.output(root, "config", "--get-colorbool", "color.diff", "true") == "true"


def patch_options(root: str, env: Mapping[str, str], *, stat: bool) -> list[str]:
    """Return the options of `git diff-tree` that produce the content for `show`. Raises: CheckoutError."""
    if stat:
        options = [f"--stat={shutil.get_terminal_size().columns}", "--compact-summary"]
    else:
        options = [*(patches.TO_READ if sys.stdout.isatty() else patches.TO_APPLY)]
    return [*options, "--color"] if uses_color(root, env) else options


def show(content: bytes, root: str, env: Mapping[str, str]) -> None:
    """Print ``content``, through Git's pager if standard output is a terminal. Raises: CheckoutError, OSError."""
    output.flush()
    pager = _pager(root, env) if content and sys.stdout.isatty() else ""
    if not pager:
        sys.stdout.buffer.write(content)
        return
    run(pager, content, env)


def is_installed(pager: str, env: Mapping[str, str]) -> bool:
    """Return true if the program in the shell command ``pager`` exists.

    Assume that it does if the command begins with a variable, a quote or other shell syntax.
    """
    program = pager.partition(" ")[0]
    if not re.fullmatch(r"[\w./-]*", program):
        return True
    return shutil.which(program, path=env.get("PATH", os.defpath)) is not None


def run(pager: str, content: bytes, env: Mapping[str, str]) -> None:
    """Feed ``content`` to the shell command ``pager``, and wait for it to end. Raises: OSError."""
    with subprocess.Popen(
        ["/bin/sh", "-c", pager], stdin=subprocess.PIPE, env={"LESS": "FRX", "LV": "-c", **env}
    ) as child:
        # Leave Ctrl-C to the pager. If this process ended first, the shell and the pager would both read the terminal.
        old_handler = signal.signal(signal.SIGINT, signal.SIG_IGN)
        try:
            with suppress(BrokenPipeError):
                child.communicate(content)
        finally:
            signal.signal(signal.SIGINT, old_handler)


def _pager(root: str, env: Mapping[str, str]) -> str:
    """Return the shell command of the pager that `git diff` would use, or '' for none."""
    for_diff = git.output(root, "config", "--default=true", "--get", "pager.diff")
    if for_diff.lower() in _OFF:
        return ""
    if "GIT_PAGER" in env:
        pager = env["GIT_PAGER"]
    else:
        pager = git.output(root, "var", "GIT_PAGER") if for_diff.lower() in _ON else for_diff
    is_missing = pager.isalnum() and not is_installed(pager, env)
    return "" if pager == "cat" or is_missing else pager
