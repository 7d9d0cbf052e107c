"""Simulate a machine for the demo, with its own home directory, checkout and hub (the background server).

Nothing in the user's real account is read or written.
"""

import os
import sys
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from synapse_git.cli.admin import self_test
from synapse_git.cli.common.command import run_program

CODE, GUIDE = "src/login.py", "docs/guide.md"
FILES = {GUIDE: "How to log in\n", CODE: "def login(user): ...\n\n\ndef logout(user): ...\n"}

_INHERITED_VARIABLES = ("LANG", "LC_ALL", "LC_CTYPE", "TERM", "TMPDIR", "TZ")
_GITCONFIG = "[user]\n\tname = Demo\n\temail = demo@example.invalid\n[init]\n\tdefaultBranch = main\n"


class Machine(NamedTuple):
    """A simulated machine: the environment of its commands, and the root directory of its checkout."""

    env: Mapping[str, str]
    root: str

    def run(self, *commands: str) -> None:
        """Run shell commands that prepare the demo. Raises: CheckoutError."""
        for command in commands:
            self_test.run_checked(["sh", "-c", command], self.env, self.root)

    def create_repository(self) -> None:
        for name, text in FILES.items():
            file = Path(self.root, name)
            file.parent.mkdir(exist_ok=True)
            file.write_text(text)
        self.run("git init -q", "git add .", "git commit -q -m first")

    def install_hooks(self) -> None:
        # Turn off the briefing for agents. The demo's agents are scripted, so no model would read it.
        self.run("git config synapse.guard.brief false")
        self.run("synapse-git install", "synapse-git agents install claude --user")


def new_machine(real_env: Mapping[str, str], place: str, hubs: ExitStack) -> Machine:
    """Create a simulated machine in the directory ``place``. Its hub is stopped when ``hubs`` closes."""
    env = {name: real_env[name] for name in _INHERITED_VARIABLES if name in real_env} | {
        "HOME": f"{place}/home",
        "XDG_RUNTIME_DIR": f"{place}/run",
        "XDG_STATE_HOME": f"{place}/home/state",
        "XDG_DATA_HOME": f"{place}/home/data",
        "XDG_CONFIG_HOME": f"{place}/home/config",
        "GIT_CONFIG_NOSYSTEM": "1",
        "PATH": f"{os.path.dirname(sys.executable)}:{real_env.get('PATH', os.defpath)}",
    }
    for name in ("home", "run", "shop"):
        os.makedirs(f"{place}/{name}", 0o700)
    Path(env["HOME"], ".gitconfig").write_text(_GITCONFIG)
    hubs.callback(run_program, ["synapse-git", "hub", "stop"], env, place)
    return Machine(env, f"{place}/shop")
