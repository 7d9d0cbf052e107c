"""Keep a real `synapse-git run` open while a test acts as its command."""

import subprocess
from contextlib import contextmanager

_VARIABLES = ("SYNAPSE_AGENT", "SYNAPSE_TASK", "SYNAPSE_RUNS")


@contextmanager
def holding(box, *arguments, env=None):
    """Keep ``synapse-git run ARGUMENTS`` running, and yield the variables that it gives to its command."""
    script = "".join(f'echo "${name}"; ' for name in _VARIABLES) + "cat"
    command = ["synapse-git", "run", *arguments, "--", "sh", "-c", script]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=box.cwd, env=box.env | (env or {}), stdin=pipe, stdout=pipe, text=True) as run:
        variables = {name: run.stdout.readline().strip() for name in _VARIABLES}
        assert variables["SYNAPSE_RUNS"], "the run was refused"
        yield variables
