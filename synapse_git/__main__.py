"""``synapse-git`` and ``git-synapse``: the command line's process.

Until `_isolate` has run, any import may load a module of the user's project. So this file imports only what the
interpreter has built in or loaded already.
"""

import gc
import os
import sys

_OWN_PACKAGES = ("synapse_git", "synapse_hub", "synapse_hooks")
_LIBRARY_DIRECTORIES = ("site-packages", "dist-packages", "lib-dynload")


def main() -> None:
    """Run the command line of this process, and end it."""
    gc.disable()  # a command is over before that pays
    _isolate()
    try:
        from synapse_git.cli import app

        status = app.main(sys.argv, os.environ)
    except KeyboardInterrupt:  # while it is loaded
        status = 130
    # All is written. Taking the interpreter apart would take longer than asking the hub.
    os._exit(status)


def _isolate() -> None:
    """Ignore the Python settings of the user's project. The environment stays as it is, for `with` to pass on."""
    if sys.flags.optimize > 1 and not sys.flags.ignore_environment:  # the help texts are docstrings
        os.execv(sys.executable, [sys.executable, "-E", *sys.orig_argv[1:]])  # noqa: S606 - our own command line
    given = os.environ.get("PYTHONPATH")
    foreign = {os.path.abspath(entry) for entry in given.split(os.pathsep)} if given else set[str]()
    if not sys.flags.safe_path:  # the script's directory, or with -m the current one
        foreign.add(sys.path[0])
    sys.path[:] = [entry for entry in sys.path if entry not in foreign or _is_needed(entry)]


def _is_needed(directory: str) -> bool:
    """Python lists a directory only once, also if it is both in PYTHONPATH and part of the installation."""
    if os.path.basename(directory) in _LIBRARY_DIRECTORIES or directory == os.path.dirname(os.__file__):
        return True
    return any(os.path.isfile(f"{directory}/{package}/__init__.py") for package in _OWN_PACKAGES)


if __name__ == "__main__":
    main()
