"""Run a command that was typed as an agent's prompt, and block that prompt before the agent's timeout.

The command runs in a forked child. So a large undo can outlast the hook, and neither a crash nor a stalled hub lets the
prompt through to the model, which would undo a second turn.
"""

from __future__ import annotations

import gc
import os
import select
import time
import zlib
from collections.abc import Mapping
from typing import BinaryIO, NoReturn

from synapse_git.agents.prompt_keys import KeyOrder
from synapse_git.base import files, hub_process
from synapse_git.base.errors import EXIT_BUG

_CHECK = "To see what is undone, type: turns"


def run(order: KeyOrder, env: Mapping[str, str], deadline: float) -> str:
    """Return the JSON that blocks the prompt and shows the command's output. ``deadline``: of `time.monotonic`."""
    try:
        with open(_output_path(order.session, env), "a+b", buffering=0, opener=files.private) as output:
            text = _run_alone(order, env, output, deadline)
    except OSError as error:
        text = f"synapse-git: `{order.arguments[0]}` has failed: {error}\n{_CHECK}"
    return order.block.answer(text)


def _output_path(session: str, env: Mapping[str, str]) -> str:
    """The file that takes the output, and is locked while a command runs. A pipe would break when the hook exits."""
    folder = f"{hub_process.state_dir(env)}/keys"
    os.makedirs(folder, mode=0o700, exist_ok=True)
    return f"{folder}/{zlib.crc32(session.encode()):08x}"


def _run_alone(order: KeyOrder, env: Mapping[str, str], output: BinaryIO, deadline: float) -> str:
    word = order.arguments[0]
    # A word that is repeated out of impatience, or reported by two installed hooks, must not take a second turn.
    if not files.lock(output.fileno()):
        return f"synapse-git: your last word is still running, so `{word}` was not started. {_CHECK}"
    output.truncate(0)
    has_exited, held_by_child = os.pipe()
    child = os.fork()
    if child == 0:
        _run_in_child(order, env, output)
    os.close(held_by_child)
    is_done, _, _ = select.select([has_exited], [], [], max(deadline - time.monotonic(), 0.0))
    os.close(has_exited)
    if not is_done:
        return f"synapse-git: `{word}` is taking long, and goes on in the background. Do not repeat it. {_CHECK}"
    _, status = os.waitpid(child, 0)
    output.seek(0)
    text = output.read().decode("utf-8", "replace").strip()
    output.truncate(0)  # it quotes prompts
    if os.WIFSIGNALED(status) or not text:
        return f"synapse-git: `{word}` broke off, and files may have changed. {_CHECK}"
    return f"synapse-git {word}\n{text}"  # agents put a label before the first line, which would shift a table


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
