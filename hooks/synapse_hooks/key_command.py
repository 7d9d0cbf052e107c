"""Run a command that was typed as an agent's prompt, and block that prompt before the agent's timeout.

The command runs in a forked child. So a large undo can outlast the hook, and neither a crash nor a stalled hub lets the
prompt through to the model, which would undo a second turn.
"""

from __future__ import annotations

import gc
import os
import select
import time
from collections.abc import Mapping
from typing import BinaryIO, NoReturn

from synapse_git.agents import key_output
from synapse_git.agents.prompt_keys import KeyOrder
from synapse_git.base import files
from synapse_git.base.errors import EXIT_BUG

_CHECK = "To see what is undone, type: turns"
_LATER = "It may still refuse. Once it has ended, your next prompt shows its result. To check, type: turns"
_IN_TERMINAL = "Run this in a terminal instead: synapse-git turns"


def run(order: KeyOrder, env: Mapping[str, str], deadline: float) -> str:
    """Return the JSON that blocks the prompt and shows the command's output. ``deadline``: of `time.monotonic`."""
    word = order.arguments[0]
    try:
        with key_output.open_for(order.session, env) as output:
            text = _run_alone(order, env, output, deadline)
    except OSError as error:
        advice = _IN_TERMINAL if word == "turns" else _CHECK
        text = f"synapse-git: `{word}` has failed: {error}\n{advice}"
    return order.block.answer(text)


def _run_alone(order: KeyOrder, env: Mapping[str, str], output: BinaryIO, deadline: float) -> str:
    word = order.arguments[0]
    # A word that is repeated out of impatience, or reported by two installed hooks, must not take a second turn.
    if not files.lock(output.fileno()):
        return (
            f"synapse-git: your last undo or redo is still running, so `{word}` was not started. "
            "Once it has ended, your next prompt shows its result."
        )
    unseen = key_output.take_unseen(output)
    if word == "turns":
        output.close()  # a slow listing must not hold the lock against the next word
        text = _list_turns(order, env, deadline)
    else:
        text = _change_files(order, env, output, deadline)
    return f"synapse-git: {unseen}\n\n{text}" if unseen else text


def _list_turns(order: KeyOrder, env: Mapping[str, str], deadline: float) -> str:
    import tempfile  # slow to load

    with tempfile.TemporaryFile(buffering=0) as output:
        text = _output_in_time(order, env, output, deadline)
    if text is None:
        return f"synapse-git: `turns` is taking long. {_IN_TERMINAL}"
    return text or f"synapse-git: `turns` broke off. {_IN_TERMINAL}"


def _change_files(order: KeyOrder, env: Mapping[str, str], output: BinaryIO, deadline: float) -> str:
    word = order.arguments[0]
    text = _output_in_time(order, env, output, deadline)
    if text is None:
        return f"synapse-git: `{word}` is taking long, and goes on in the background. Do not repeat it.\n{_LATER}"
    return text or f"synapse-git: `{word}` broke off, and files may have changed. {_CHECK}"


def _output_in_time(order: KeyOrder, env: Mapping[str, str], output: BinaryIO, deadline: float) -> str | None:
    """Run the command, and return its output. '' if it broke off, and None if it is still running at the deadline."""
    has_exited, held_by_child = os.pipe()
    child = os.fork()
    if child == 0:
        _run_in_child(order, env, output)
    os.close(held_by_child)
    is_done, _, _ = select.select([has_exited], [], [], max(deadline - time.monotonic(), 0.0))
    os.close(has_exited)
    if not is_done:
        return None
    _, status = os.waitpid(child, 0)
    text = key_output.take(output)
    if os.WIFSIGNALED(status) or not text:
        return ""
    # Agents put a label before the first line, which would shift a table.
    return f"synapse-git {order.arguments[0]}\n{text}"


def _run_in_child(order: KeyOrder, env: Mapping[str, str], output: BinaryIO) -> NoReturn:
    status = EXIT_BUG
    try:
        gc.disable()
        os.setsid()  # an agent may kill its hook's process group
        os.dup2(output.fileno(), 1)
        os.dup2(output.fileno(), 2)
        os.chdir(order.directory)
        from synapse_git.cli import app

        status = app.main(["synapse-git", *order.arguments], env, prompted_in=order.session)
    finally:
        os._exit(status)
