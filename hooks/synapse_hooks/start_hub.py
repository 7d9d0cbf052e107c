"""Ask what the script of a hook asks, where no hub answered it: start one, and ask again.

``python -I start_hub.py GIT [late] <QUESTION`` prints ``ok`` or ``no``, and what whoever runs Git should read. Where
nobody can tell, the policy and SYNAPSE_OVERRIDE decide. ``GIT`` is the program to use, since what comes first on PATH
in a hook need not be Git. ``late``: the script has waited for a hub that hangs.
"""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Mapping
from contextlib import suppress

from synapse_git import (
    agent_names,
    checkout,
    checkout_ids,
    files,
    git,
    guard_settings,
    hub_client,
    hub_process,
    repo_paths,
)
from synapse_git.checkout import Checkout
from synapse_git.constants import (
    CLIENT_DEADLINE_SECONDS,
    HOOK_DEADLINE_SECONDS,
    HOOK_START_DEADLINE_SECONDS,
    MAX_NOTE_BYTES,
)
from synapse_git.errors import HubUnreachable, SynapseError
from synapse_git.hub_client import Answer

# How much longer a hub may be silent for which the script has waited a second, and one that was found to hang before.
_LATE_S, _HANGING_S = 0.4, 0.1
_STAGED = ("diff", "--cached", "--name-only", "-z", "--no-renames", "--no-relative", "--ignore-submodules=none")
_MOST_PATHS = 1000


def main(arguments: list[str]) -> int:
    """Always 0: the answer is what is printed."""
    try:
        path = f"{os.path.dirname(arguments[0])}:{os.environ.get('PATH', os.defpath)}"
        answer = _answer(sys.stdin.buffer.read(), {**os.environ, "PATH": path}, late="late" in arguments)
    except SynapseError as error:
        answer = f"no\nsynapse-git: {error}"
    except Exception as error:  # noqa: BLE001 - the edge of the process
        where = hub_process.log_bug(error, "hub.log", os.environ)
        answer = f"no\nsynapse-git: this is a bug ({type(error).__name__}: {error}). Details: {where}"
    sys.stdout.buffer.write(repo_paths.to_bytes(answer) + b"\n")
    return 0


def _answer(question: bytes, env: Mapping[str, str], *, late: bool) -> str:
    here = checkout.around_hook(os.getcwd(), env)
    try:
        env = checkout_ids.under(env, here.outer.common_dir)
        return _ask(question, env, late=late)
    except HubUnreachable as error:
        _, hook, pid, _ = question.split(b"\0", 3)
        return _without_hub(hook.decode(), pid.decode(), str(error), here, env)


def _ask(question: bytes, env: Mapping[str, str], *, late: bool) -> str:
    pid = hub_process.state_dir(env) + "/hooks/pid"
    patience = _LATE_S if late else HOOK_DEADLINE_SECONDS if os.path.exists(pid) else _HANGING_S
    try:
        # One that is there may take its time: a large commit is not judged in a moment.
        _post("/v2/ping", b"", patience, env)
    except HubUnreachable:
        with suppress(OSError):
            os.unlink(pid)  # hooks that follow need not wait for it, until it goes on
        raise
    return repo_paths.from_bytes(_post("/v2/hooks", question, CLIENT_DEADLINE_SECONDS, env))


def _post(target: str, body: bytes, patience_s: float, env: Mapping[str, str]) -> bytes:
    now = time.monotonic()
    deadline, start_deadline = now + patience_s, now + HOOK_START_DEADLINE_SECONDS
    try:
        said = _ask_once(target, body, env, deadline, start_deadline)
    except HubUnreachable:
        if time.monotonic() >= deadline:
            raise
        said = _ask_once(target, body, env, deadline, start_deadline)  # a hub that was ending is followed by another
    if said.status != 200:
        raise HubUnreachable("a hub of another version runs. Restart it: synapse-git hub stop")
    return said.body


def _ask_once(target: str, body: bytes, env: Mapping[str, str], deadline: float, start_deadline: float) -> Answer:
    with hub_client.connect(env, deadline=deadline, start_deadline=start_deadline) as line:
        return line.ask("POST", target, [("Content-Type", repo_paths.PATHS_TYPE)], body)


def _without_hub(hook: str, pid: str, why: str, here: Checkout, env: Mapping[str, str]) -> str:
    """Nobody can tell whether others work on what this changes."""
    here.outer.settings = git.parsed(git.question(env).finish()[1])
    reason, wanted = env.get("SYNAPSE_OVERRIDE", "").strip(), guard_settings.of(here.outer)
    if hook == "pre-push" and wanted.pre_push != "refuse":
        return f"ok\nsynapse-git: {why}\nNobody can tell whether this pushes what others are working on"
    if reason or wanted.hub_down == "warn":
        try:
            path = _write_down(hook, pid, reason or f"synapse.guard.hubDown = warn, and {why}", here, env)
        except OSError as error:
            return f"no\nsynapse-git: {why}\nThat this goes in all the same cannot be recorded: {error}"
        return f"ok\nsynapse-git: {why}\nNobody judged this change. It goes in, and is recorded in {path}"
    meeting_place = hub_process.state_dir(env) + "/hooks"
    help_ = "If the hub hangs: synapse-git hub stop    What is wrong: synapse-git doctor"
    if os.path.isdir(meeting_place) and not os.access(meeting_place, os.W_OK):
        why = f"this shell cannot reach the hub, since it may not write to {meeting_place}"
        help_ = "If it runs in a sandbox, allow it to write there."
    return (
        f"no\nsynapse-git: {why} (HUB_UNREACHABLE)\n"
        f"Nobody can tell whether others work on what this changes, so it is refused.\n{help_}\n"
        "To have such changes go in with a note: git config synapse.guard.hubDown warn"
    )


def _write_down(hook: str, pid: str, reason: str, here: Checkout, env: Mapping[str, str]) -> str:
    """Leave one record for each Git operation, which the next hub takes in; its path. Raises: OSError."""
    directory = hub_process.state_dir(env) + "/overrides"
    os.makedirs(directory, mode=0o700, exist_ok=True)
    head = git.ask(["rev-parse", "--quiet", "--verify", "HEAD"], env)[1].decode("ascii").strip()
    operation = f"-{pid}-{head}.json"
    if known := [name for name in os.listdir(directory) if name.endswith(operation)]:
        return f"{directory}/{known[0]}"
    staged = git.ask(_STAGED, env)[1].split(b"\0")[:-1]
    record = {
        "agent": agent_names.who(None, env, here.outer.git_dir),
        "namespace": here.namespace(),
        "worktree": here.tree(),
        "paths": [repo_paths.to_wire(here.spell(repo_paths.from_bytes(path))) for path in staged[:_MOST_PATHS]],
        "action": {"pre-push": "push", "reference-transaction": "ref", "update": "ref"}.get(hook, "commit"),
        "reason_text": reason.encode("utf-8", "replace")[:MAX_NOTE_BYTES].decode("utf-8", "ignore"),
        "spooled_at": time.time(),
    }
    path = f"{directory}/{time.time_ns()}{operation}"
    files.write(path, json.dumps(record).encode(), 0o600)
    return path


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
