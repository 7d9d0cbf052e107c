"""Answer the hooks that the first release left in repositories, until the hub has replaced them.

They run ``python -I -S launch.py HOOK PID DIRECTORY ARGUMENT…``. Exit status 10 stops Git, 0 lets it go on. Its hook
for coding agents runs ``python -I -S launch.py tool AGENT EVENT``, and is replaced at once.
"""

from __future__ import annotations

import os
import subprocess
import sys

_REFUSED = 10
# That release asked in more hooks. Git runs one of these for the same change, so the others have nothing to add.
_ASKING = ("prepare-commit-msg", "pre-applypatch", "pre-push", "update", "reference-transaction")


def main(arguments: list[str]) -> int:
    """The exit status, unless another hook takes over."""
    name, pid, _, *rest = arguments
    if name == "tool":
        return _answer_agent(arguments[1:])
    lines, following = b"", ""
    if name == "update":
        old, new, ref = rest[0].split(" ", 2)
        rest = [ref, old, new]
    elif name == "reference-transaction":
        # The first line that matters was read already, and came as an argument.
        first, following, *rest = rest
        lines = os.fsencode(first + "\n" * bool(first)) + sys.stdin.buffer.read()
        rest = rest or ["prepared"]
    elif name in ("pre-push", "post-rewrite"):
        following, *rest = rest
        lines = sys.stdin.buffer.read()
    if name in _ASKING:
        answer = _ask(name, pid, rest, lines)
        os.write(2, answer.partition(b"\n")[2])
        if not answer.startswith(b"ok"):
            return _REFUSED
    if following:  # by a shell, which knows what to do without an interpreter line
        run = ["/bin/sh", "-c", 'exec "$0" "$@"', following, *rest]
        return subprocess.run(run, input=lines, check=False).returncode
    return 0


def _answer_agent(arguments: list[str]) -> int:
    """Install the current hook and run it. Any status but 0 would keep some agents from their tools."""
    from synapse_hooks import start_hub
    from synapse_hooks.agents import configuration

    try:
        configuration.install_launcher(os.environ)
        launcher = configuration.launcher(os.environ)
        os.execv(launcher, [launcher, *arguments])  # noqa: S606
    except Exception:  # noqa: BLE001 - for example a read-only home; the call is checked all the same
        request = _request("agent-hook", str(os.getppid()), arguments, sys.stdin.buffer.read())
        sys.stdout.buffer.write(start_hub.answer(request, os.environ))
    return 0


def _ask(name: str, pid: str, arguments: list[str], lines: bytes) -> bytes:
    from synapse_hooks import start_hub

    return start_hub.answer(_request(name, pid, arguments, lines), os.environ)


def _request(name: str, pid: str, arguments: list[str], given: bytes) -> bytes:
    from synapse_git.client import hook_protocol

    return hook_protocol.request(name, pid, os.getcwd(), arguments, os.environ, given)


if __name__ == "__main__":
    import site

    site.main()  # -S has left the installed packages off the path, so they are imported only after this
    sys.exit(main(sys.argv[1:]))
