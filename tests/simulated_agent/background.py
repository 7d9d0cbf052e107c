"""Run a background command for a simulated agent. The agent must have a process of its own."""

import os
import re
from itertools import count

from tests.support.waiting import until

_numbers = count()


def printed_wait(text):
    """Return the ``synapse-git … --wait`` command that a refusal suggests, or None."""
    found = re.search(r"synapse-git (check|claim) .*--wait.*", text)
    return found and found[0]


class BackgroundCommand:
    def __init__(self, agent, command, **env):
        self._agent = agent
        self._log = agent.box.write(f"background-{next(_numbers)}.log", "", cwd=agent.box.home)
        self._pid = self._log.with_suffix(".pid")
        line = f"{command} >{self._log} 2>&1 & echo $! >{self._pid}; wait $!; echo exit $? >>{self._log}"
        with agent.calling("Bash", command=command, run_in_background=True):
            agent.route.start_job(["bash", "-c", line], agent.shell_env | env)

    @property
    def has_ended(self):
        return bool(re.search(r"^exit \d+$", self._log.read_text(), re.MULTILINE))

    def until_waiting(self):
        """Return once the hub lists the agent as waiting."""

        def is_listed():
            assert not self.has_ended, self._log.read_text()
            waits = self._agent.box.synapse("status", "--json").json()["waits"]
            return any(wait["agent"] == self._agent.name for wait in waits)

        until(is_listed)
        return self

    def output(self):
        """Wait for the command to end, and return its output. The last line is ``exit STATUS``."""
        until(lambda: self.has_ended)
        return self._log.read_text()

    def kill(self, signal):
        os.kill(int(self._pid.read_text()), signal)
        self.output()
