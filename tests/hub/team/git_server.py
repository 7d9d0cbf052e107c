"""Set up a Git server's hook, and run the job for pull requests, with the shell lines of the manual."""

import re
import shlex
from pathlib import Path

from tests.support.box import PROGRAMS, Box, Result
from tests.support.console_examples import ROOT, sections_of

_SECTIONS = sections_of((ROOT / "docs/how-to/git-host.md").read_text(), 2)


def _blocks(section: str) -> list[str]:
    return re.findall(r"^```sh\n(.*?)^```$", _SECTIONS[section], flags=re.MULTILINE | re.DOTALL)


def _for_account(script: str, account: Box) -> str:
    """Make the manual's ``script`` run as ``account``, whose directories a pusher's variables must not replace."""
    program = account.home / ".local/bin/synapse-git"
    program.parent.mkdir(parents=True, exist_ok=True)
    program.unlink(missing_ok=True)
    program.symlink_to(PROGRAMS / "synapse-git")
    names = [name for name in account.env if name.startswith(("XDG_", "SYNAPSE_TEST_"))]
    exports = "".join(f"export {name}={shlex.quote(account.env[name])}\n" for name in names)
    return script.replace("/home/git", str(account.home)).replace("#!/bin/sh\n", f"#!/bin/sh\n{exports}")


def install_hook(account: Box, repository: Path, file: str = "hooks/pre-receive") -> None:
    """Have ``account``, which is in the team, check the pushes to the bare ``repository``."""
    script = _blocks("Check pushes on the Git server")[0].replace("hooks/pre-receive", file)
    account.done("sh", "-ec", _for_account(script, account), cwd=repository)


def install_hook_with_token(account: Box, repository: Path, url: str, token: str) -> None:
    """Have ``account``, which is in no team, check the pushes to the bare ``repository``."""
    account.write(".synapse-token", f"{token}\n", cwd=account.home)
    script = _blocks("Check pushes on the Git server")[1].replace("https://10.0.0.7:8731", url)
    account.write("hooks/pre-receive", _for_account(script, account), cwd=repository).chmod(0o755)


def run_job(runner: Box, number: int) -> Result:
    """Check the pull request ``number`` in the clone of ``runner``, which is in the team."""
    return runner.run("sh", "-ec", _blocks("Check a pull request")[0], env={"NUMBER": str(number)})


def run_hosted_job(runner: Box, section: str, url: str, variables: dict[str, str]) -> Result:
    """Run the Git and check commands of the job in the manual's ``section``, such as "On GitHub"."""
    job = sections_of(_SECTIONS["Check a pull request"], 3)[section].replace("https://10.0.0.7:8731", url)
    commands = re.findall(r"^[ -]+((?:git fetch|synapse-git check) .*)$", job, flags=re.MULTILINE)
    return runner.run("sh", "-ec", "\n".join(commands), env=variables)
