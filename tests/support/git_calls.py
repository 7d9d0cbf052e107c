"""List the Git processes that a command starts."""

import shlex
import shutil
import tempfile
from pathlib import Path

from tests.support.box import PROGRAMS, Box


def git_calls(box: Box, *words: str) -> list[str]:
    """Run ``synapse-git WORDS``, and return the arguments of each Git process that it starts.

    The hub must be running already, or its calls would count too.
    """
    real = shutil.which("git", path=box.env["PATH"])
    with tempfile.TemporaryDirectory(dir=box.home) as folder:
        log, wrapper = Path(folder, "log"), Path(folder, "git")
        wrapper.write_text(f'#!/bin/sh\necho "$*" >>{shlex.quote(str(log))}\nexec {shlex.quote(real)} "$@"\n')
        wrapper.chmod(0o755)
        box.done(PROGRAMS / "synapse-git", *words, env={"PATH": f"{folder}:{box.env['PATH']}"})
        return log.read_text().splitlines()
