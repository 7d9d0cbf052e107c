"""Run ``undo``, ``redo`` or ``turns`` when the user has entered that word as a prompt to a coding agent.

A "turn" is the agent's work on one prompt. The hook runs the synapse-git command, and blocks the prompt. If ``undo``
also reached the model, the model would undo a second turn. So the hook must answer before the agent's timeout, whatever
happens.

The command therefore runs in a forked child. A large undo can continue after the hook has exited, and neither a crash
nor a stalled hub lets the prompt through.
"""

import gc
import os
import select
import time
from collections.abc import Mapping
from typing import BinaryIO, NoReturn
lazy import tempfile

from synapse_git.agents import key_output
from synapse_git.agents.prompt_keys import KeyOrder
from synapse_git.base import files
from synapse_git.base.errors import EXIT_BUG
lazy from synapse_git.cli import app

_CHECK = "To see what is undone, type: turns"
_LATER = "It may still refuse. Once it has ended, your next prompt shows its result. To check, type: turns"
_IN_TERMINAL = "Run this in a terminal instead: synapse-git turns"


def run(order: KeyOrder, env: Mapping[str, str], deadline: float) -> str:
    """Run the command, and return the JSON that blocks the prompt and shows the command's output.

    ``order`` comes from the hub, and says which command to run, where, and for which of the agent's sessions.
    ``deadline`` is a value of `time.monotonic`.
    """
    word = order.arguments[0]
    try:
        # Each session has one output file, which also serves as the lock for its commands.
        with key_output.open_for(order.session, env) as output:
            text = _run_exclusively(order, env, output, deadline)
    except OSError as error:
        advice = _IN_TERMINAL if word == "turns" else _CHECK
        text = f"synapse-git: `{word}` has failed: {error}\n{advice}"
    return order.block.answer(text)


def _run_exclusively(order: KeyOrder, env: Mapping[str, str], output: BinaryIO, deadline: float) -> str:
    """Run the command unless an earlier undo or redo of the session is still running. Return the text to show."""
    word = order.arguments[0]
    # An impatient user may enter `undo` again, or two installed hooks may report the same prompt. Neither must undo a
    # second turn.
    if not files.lock(output.fileno()):
        return (
            f"synapse-git: your last undo or redo is still running, so `{word}` was not started. "
            "Once it has ended, your next prompt shows its result."
        )
    # An earlier command may have finished in the background. Show its output too.
    unseen = key_output.take_unseen(output)
    if word == "turns":
        # Release the lock, so that a slow listing does not block the next undo or redo.
        output.close()
        text = _list_turns(order, env, deadline)
    else:
        text = _change_files(order, env, output, deadline)
    return f"synapse-git: {unseen}\n\n{text}" if unseen else text


def _list_turns(order: KeyOrder, env: Mapping[str, str], deadline: float) -> str:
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
    """Run the command in a child process, and return its output.

    Return '' if the child was killed or printed nothing, and None if it is still running at the deadline.
    """
    # The read end becomes readable when the child exits, so `select` can wait for the exit with a timeout.
    read_end, write_end = os.pipe()
    child = os.fork()
    if child == 0:
        _run_in_child(order, env, output)
    os.close(write_end)
    is_done, _, _ = select.select([read_end], [], [], max(deadline - time.monotonic(), 0.0))
    os.close(read_end)
    if not is_done:
        return None
    _, status = os.waitpid(child, 0)
    text = key_output.take(output)
    if os.WIFSIGNALED(status) or not text:
        return ""
    # Agents print a label before the first line, which would misalign a table. So begin with a heading.
    return f"synapse-git {order.arguments[0]}\n{text}"


def _run_in_child(order: KeyOrder, env: Mapping[str, str], output: BinaryIO) -> NoReturn:
    status = EXIT_BUG
    try:
        gc.disable()
        os.setsid()  # an agent may kill its hook's process group
        os.dup2(output.fileno(), 1)
        os.dup2(output.fileno(), 2)
        os.chdir(order.directory)
        status = app.main(["synapse-git", *order.arguments], env, prompted_in=order.session)
    finally:
        os._exit(status)
