"""Ask Git, as a process, without a shell.

``GIT_*`` variables name another repository than the one asked about whenever they are inherited by accident, so they
are dropped unless the caller is a hook of that very repository.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping, Sequence

from synapse_git.errors import CheckoutError

# Never ask a file-system monitor, never take a lock that a user's own command may need, never page or prompt.
_SETTINGS = ("-c", "core.fsmonitor=false", "--no-optional-locks")
# Where a user's own settings lie says nothing about which repository is meant, and hooks read them there too.
_FILES = ("GIT_CONFIG_GLOBAL", "GIT_CONFIG_SYSTEM", "GIT_CONFIG_NOSYSTEM")
KEYS = r"^(core\.(ignorecase|precomposeunicode|hookspath)|synapse\..*|remote\..*\.url|merge\..*\.driver)$"


def scrubbed(env: Mapping[str, str]) -> dict[str, str]:
    """``env`` without what redirects Git; messages are in English, since none is shown to a person untouched."""
    clean = {key: value for key, value in env.items() if not key.startswith("GIT_") or key in _FILES}
    clean["LC_ALL"] = "C"
    return clean


def program(env: Mapping[str, str]) -> str:
    """The absolute path of ``git``; relative entries of PATH are passed over, since a repository could plant one.

    Raises: CheckoutError, where there is none.
    """
    for directory in env.get("PATH", os.defpath).split(":"):
        if directory.startswith("/") and os.access(directory + "/git", os.X_OK):
            return directory + "/git"
    raise CheckoutError("git is not on PATH. Install Git 2.34 or newer, or repair PATH")


class Question:
    """A running ``git`` command. Start several, then `finish` each: they run side by side."""

    def __init__(self, arguments: Sequence[str], env: Mapping[str, str], *, reads: Question | None = None) -> None:
        """``reads``: it is given what that one answers, of which `finish` then gives no output."""
        self._child: subprocess.Popen[bytes] = subprocess.Popen(
            [program(env), *_SETTINGS, *arguments],
            env=env,
            stdin=reads._child.stdout if reads else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        if reads and reads._child.stdout:
            reads._child.stdout.close()
            reads._child.stdout = None

    def finish(self) -> tuple[int, bytes, str]:
        """Exit status, output, complaints."""
        printed, errors = self._child.communicate()
        return self._child.returncode, printed or b"", errors.decode("utf-8", "replace").strip()


def ask(arguments: Sequence[str], env: Mapping[str, str]) -> tuple[int, bytes, str]:
    """`Question` and `finish` in one."""
    return Question(arguments, env).finish()


def output(directory: str, *arguments: str) -> str:
    """What Git prints in ``directory``, without the last newline. Whether it failed is not told."""
    return os.fsdecode(ask(["-C", directory, *arguments], scrubbed(os.environ))[1]).removesuffix("\n")


def question(env: Mapping[str, str], *where: str) -> Question:
    """Ask, beside other questions, about the repository that ``env`` names or ``where`` (``-C``, a directory) leads to.

    `parsed` reads the output.
    """
    return Question([*where, "config", "-z", "--get-regexp", KEYS], env)


def parsed(listed: bytes) -> dict[str, str]:
    """The last value of each key, keys in lower case; one without ``=`` is true."""
    found = {}
    for entry in listed.split(b"\0")[:-1]:
        key, given, value = os.fsdecode(entry).partition("\n")
        found[key] = value if given else "true"
    return found
