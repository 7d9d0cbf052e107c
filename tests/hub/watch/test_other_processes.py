"""The start time of an agent's command is read from the process table."""

import os
import subprocess
import time

from synapse_git.base.processes import START_PRECISION_S
from synapse_hub.watch import other_processes

CLOCK_TICKS_S = 0.02


def test_a_commands_start_does_not_depend_on_the_fraction_of_the_boot_time():
    before = time.time() - CLOCK_TICKS_S
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as command:
        starts = {found.pid: found.began for found in other_processes.descendants(os.getpid(), before)}
        earliest = other_processes.shell_started_at(command.pid, os.getpid())
    assert starts[command.pid] >= before
    assert earliest >= before - START_PRECISION_S
