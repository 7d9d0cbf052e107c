"""The entry point of the ``synapse-git`` and ``git-synapse`` commands.

Until `_isolate` has run, any import may load a module of the user's project. So this file imports only modules that are
built in or already loaded, and other modules lazily.
"""

import gc
import os
import sys
lazy import threading

_OWN_PACKAGES = ("synapse_git", "synapse_hub", "synapse_hooks")
_LIBRARY_DIRECTORIES = ("site-packages", "dist-packages", "lib-dynload")


def main() -> None:
    """Run the command line, and exit the process."""
    # A command ends before garbage collection would pay off.
    gc.disable()
    _isolate()
    try:
        from synapse_git.cli import app  # noqa: PLC0415 - `_isolate` must run first

        threading.excepthook = app.end_after_thread_error
        status = app.main(sys.argv, os.environ)
    # Ctrl-C may come while the modules are still being imported.
    except KeyboardInterrupt:
        status = 130
    # All output is written. Skip the interpreter's teardown, which would take longer than a request to our server.
    os._exit(status)


def _isolate() -> None:
    """Keep the Python settings of the user's project, such as PYTHONPATH, from affecting this process.

    The environment variables are not changed, because `synapse-git with` passes them on to the user's command.
    """
    # PYTHONOPTIMIZE=2 strips docstrings, which are our help texts. Start again with -E, which ignores that variable.
    if sys.flags.optimize > 1 and not sys.flags.ignore_environment:
        os.execv(sys.executable, [sys.executable, "-E", *sys.orig_argv[1:]])  # noqa: S606 - our own command line
    python_path = os.environ.get("PYTHONPATH")
    foreign = {os.path.abspath(entry) for entry in python_path.split(os.pathsep)} if python_path else set[str]()
    # Python has put the script's directory first, or the current directory if it was started with -m.
    if not sys.flags.safe_path:
        foreign.add(sys.path[0])
    sys.path[:] = [entry for entry in sys.path if entry not in foreign or _is_needed(entry)]


def _is_needed(directory: str) -> bool:
    """Return true if ``directory`` is part of our installation.

    A directory that is both in PYTHONPATH and part of the installation appears in ``sys.path`` only once, so it must
    stay.
    """
    if os.path.basename(directory) in _LIBRARY_DIRECTORIES or directory == os.path.dirname(os.__file__):
        return True
    return any(os.path.isfile(f"{directory}/{package}/__init__.py") for package in _OWN_PACKAGES)


if __name__ == "__main__":
    main()
