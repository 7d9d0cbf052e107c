"""Serve the hooks that synapse-git's first release installed, until the hub has replaced them.

That release's Git hooks run ``python -I -S launch.py HOOK PID DIRECTORY ARGUMENT…``. Exit status 10 stops Git, and 0
lets Git continue.

Its hook for coding agents runs ``python -I -S launch.py tool AGENT EVENT``. That hook is replaced on its first call.
"""

from __future__ import annotations

import os
import subprocess
import sys

_REFUSED = 10
# The hooks that are forwarded to the hub. The first release installed more hooks. But Git also runs one of these for
# the same change, so the others need no check.
_FORWARDED_HOOKS = ("prepare-commit-msg", "pre-applypatch", "pre-push", "update", "reference-transaction")


def main(arguments: list[str]) -> int:
    """Handle one call of a hook, and return the exit status. For an agent's hook, this normally does not return."""
    name, pid, _, *rest = arguments
    if name == "tool":
        return _answer_agent(arguments[1:])
    hook_input, next_hook = b"", ""
    if name == "update":
        old, new, ref = rest[0].split(" ", 2)
        rest = [ref, old, new]
    elif name == "reference-transaction":
        # The hook script has already read the first relevant line of its input, and passes it as an argument.
        first_line, next_hook, *rest = rest
        hook_input = os.fsencode(f"{first_line}\n" if first_line else "") + sys.stdin.buffer.read()
        rest = rest or ["prepared"]
    elif name in ("pre-push", "post-rewrite"):
        next_hook, *rest = rest
        hook_input = sys.stdin.buffer.read()
    if name in _FORWARDED_HOOKS:
        answer = _ask_hub(name, pid, rest, hook_input)
        # The answer's first line is the verdict. The rest is the message for the user.
        os.write(2, answer.partition(b"\n")[2])
        if not answer.startswith(b"ok"):
            return _REFUSED
    # Run the next hook through a shell, which can also run a script that has no `#!` line.
    if next_hook:
        command = ["/bin/sh", "-c", 'exec "$0" "$@"', next_hook, *rest]
        return subprocess.run(command, input=hook_input, check=False).returncode
    return 0


def _answer_agent(arguments: list[str]) -> int:
    """Install the current hook for agents, and replace this process with it.

    If that fails, ask the hub directly and return 0. Some agents block the tool call on any other exit status.
    """
    from synapse_hooks import start_hub
    from synapse_hooks.agents import configuration

    try:
        configuration.install_launcher(os.environ)
        launcher = configuration.launcher(os.environ)
        os.execv(launcher, [launcher, *arguments])  # noqa: S606
    except Exception:  # noqa: BLE001 - for example, the home directory is read-only; still check the call
        request = _request("agent-hook", str(os.getppid()), arguments, sys.stdin.buffer.read())
        sys.stdout.buffer.write(start_hub.answer(request, os.environ))
    return 0


def _ask_hub(name: str, pid: str, arguments: list[str], hook_input: bytes) -> bytes:
    from synapse_hooks import start_hub

    return start_hub.answer(_request(name, pid, arguments, hook_input), os.environ)


def _request(name: str, pid: str, arguments: list[str], hook_input: bytes) -> bytes:
    from synapse_git.client import hook_protocol

    return hook_protocol.request(name, pid, os.getcwd(), arguments, os.environ, hook_input)


if __name__ == "__main__":
    import site

    # With -S, the installed packages are not on the path. This adds them, which is why the imports above are in
    # functions.
    site.main()
    sys.exit(main(sys.argv[1:]))
