"""Simulate three agents that each add a feature to the same function at the same time, and commit it.

The simulated agents ("stand-ins") act only on the advice that synapse-git prints. A run fails if they deadlock, give
up, or need the user. Start with `Crew.play`.
"""

import difflib
import fcntl
import json
import random
import re
import shlex
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.background import BackgroundCommand, printed_wait
from tests.simulated_agent.outcome import Outcome
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import Result

FILE = "mail.py"
START = """def send(text, host="local"):
    body = text.strip()
    return dict(body=body, host=host)


send("hello")
"""
FEATURES = ("timeout", "sender", "retries")
_MAX_TRIES = 12
# Each wait polls every second. If all stand-ins have waited this long, they are deadlocked.
_DEADLOCK_S = 30
_SCRIPT = """import fcntl
with open({file!r}, "r+") as file:
    fcntl.flock(file, fcntl.LOCK_EX)
    text = file.read()
    assert {old!r} in text
    file.seek(0)
    file.write(text.replace({old!r}, {new!r}, 1))
    file.truncate()
"""


class Codex(SimulatedAgent):
    @property
    def shell_env(self):
        return {"CODEX_THREAD_ID": self.session} | self.env

    def end(self, call=None, *, failed=False, **payload):
        """No hook follows a patch that has failed."""
        if failed and call.payload["tool_name"] == "apply_patch":
            return Outcome()
        return super().end(call, **payload)


class Crew:
    """The three stand-ins, each run in its own thread. ``log`` has all their actions and the output that they read."""

    def __init__(self, box, seed):
        self.log = []
        self.has_failed = threading.Event()
        self._members = [StandIn(self, box, feature, random.Random(f"{seed} {feature}")) for feature in FEATURES]
        self._last_awake = time.monotonic()

    def play(self):
        with ThreadPoolExecutor(len(self._members)) as pool:
            list(pool.map(self._work, self._members))

    def check_not_all_waiting(self):
        if any(member.is_awake for member in self._members):
            self._last_awake = time.monotonic()
        assert time.monotonic() - self._last_awake < _DEADLOCK_S, "all wait"

    def _work(self, member):
        try:
            member.work()
        except BaseException as error:
            self.log.append(f"FAILED: {error!r}")
            self.has_failed.set()
            raise


class StandIn:
    """A simulated agent that adds the parameter ``feature`` to `send`, and sometimes corrects another agent's line."""

    def __init__(self, crew, box, feature, chance):
        self._crew = crew
        self._feature = feature
        self._chance = chance
        self._file = box.cwd / FILE
        env = {"SYNAPSE_TEST_COMMIT_WAIT_S": chance.choice("003")}
        self._is_codex = feature == FEATURES[-1]
        if self._is_codex:
            self._agent = Codex.started(box, route=OwnProcess, env=env, program="codex")
        else:
            self._agent = SimulatedAgent.started(box, route=OwnProcess, env=env | {ATTENDED: "1"}, batches=False)
        self._agent.event("UserPromptSubmit", prompt=f"add {feature}, and commit it")
        self.is_awake = True

    def work(self):
        name = self._feature
        time.sleep(self._chance.uniform(0, 1.5))
        self._change(r"(def send\(.*)\):\n", rf"\1, {name}=None):\n")
        self._change(r"(    return dict.*\n)", rf"    {name} = {name} or 'usual {name}'\n\1")
        self._change(r"(    return dict\(.*)\)\n", rf"\1, {name}={name})\n")
        if self._chance.random() < 0.4:
            other = self._chance.choice([feature for feature in FEATURES if feature != name])
            self._change(rf"(    {other} = {other} or )'usual.*\n", r"\1'corrected'\n")
        self._commit()
        self._agent.event("Stop")
        self.is_awake = False

    def _change(self, pattern, replacement):
        """Rewrite the line that matches, if there is one. After a miss or a refusal, read the file again."""
        for _ in range(_MAX_TRIES):
            line = re.search(pattern, self._file.read_text())
            if not line:
                return
            time.sleep(self._chance.uniform(0, 0.2))
            old, new = line[0], line.expand(replacement)
            if self._is_codex and self._chance.random() < 0.5:
                self._read(f"failed patch {new!r}", self._edit(f"no such line\n{old}", new))
            tool = self._chance.choice([self._edit, self._edit, self._quoting_script, self._silent_script])
            outcome = tool(old, new)
            text = self._read(f"{tool.__name__} {new!r}", outcome)
            if not outcome.status:
                return
            if wait := printed_wait(outcome.refusal):
                text = self._sleep(wait)
            if "Commit your work" in text:
                self._commit()
        raise AssertionError(f"{self._agent.name} cannot make its edit")

    def _commit(self):
        """Commit this agent's work, following whatever advice a refusal prints."""
        usual = command = f"synapse-git commit -qm {self._feature}"
        for _ in range(_MAX_TRIES):
            outcome = self._agent.run(command, check=False)
            text = self._read(command, outcome)
            adoption = re.search(r"run `(synapse-git adopt .*?)`", text)
            advised = re.search(r"(?:name the files|rest of yours): (synapse-git commit .*?)(?:    |$)", text, re.M)
            wait = printed_wait(text) if outcome.status else None
            was_usual, command = command == usual, usual
            if adoption and (not wait or self._chance.random() < 0.5):
                self._read(adoption[1], self._agent.run(adoption[1], check=False))
            elif wait:
                self._sleep(wait)
            elif advised:
                command = advised[1]
            elif was_usual and (not outcome.status or "nothing to commit" in text):
                return
            else:
                assert "The user can" not in text and "asks the user" not in text, "the user is needed"
        raise AssertionError(f"{self._agent.name} cannot commit")

    def _sleep(self, command):
        """Run the suggested wait ``command`` in the background, and return its output once it has ended."""
        wait = BackgroundCommand(self._agent, command)
        # Nothing would wake Codex after its turn, so it waits within the turn.
        if not self._is_codex:
            self._agent.event("Stop")
        self._crew.check_not_all_waiting()
        self.is_awake = False
        while not wait.has_ended:
            assert not self._crew.has_failed.wait(0.1), "another stand-in has failed"
            self._crew.check_not_all_waiting()
        self.is_awake = True
        self._crew.log.append(f"{self._agent.name} wakes: {wait.output()}")
        if not self._is_codex:
            self._agent.event("UserPromptSubmit", prompt="<task-notification>completed</task-notification>")
        return wait.output()

    def _read(self, action, outcome):
        self._crew.log.append(f"{self._agent.name}: {action} -> {outcome.status}\n{outcome.text}")
        assert not outcome.question, "the user is asked"
        return outcome.text

    def _edit(self, old, new):
        def replace():
            with self._file.open("r+") as file:
                fcntl.flock(file, fcntl.LOCK_EX)
                text = file.read()
                if old not in text:
                    return Result(1, "", "String to replace not found")
                file.seek(0)
                file.write(text.replace(old, new, 1))
                file.truncate()
            return Result(0, "", "")

        if self._is_codex:
            hunk = "".join(list(difflib.unified_diff(old.splitlines(True), new.splitlines(True)))[3:])
            patch = f"*** Begin Patch\n*** Update File: {FILE}\n@@\n{hunk}*** End Patch\n"
            return self._agent.call("apply_patch", {"command": patch}, replace, check=False)
        given = {"file_path": str(self._file), "old_string": old, "new_string": new}
        return self._agent.call("Edit", given, replace, check=False)

    def _quoting_script(self, old, new):
        """Edit with a Python script whose command line contains the old and the new text."""
        return self._python(_SCRIPT.format(file=FILE, old=old, new=new))

    def _silent_script(self, old, new):
        """Edit with a script file, so that the command line shows neither the edited file nor the text."""
        box = self._agent.box
        script = box.write(f"{self._agent.name}.py", _SCRIPT.format(file=FILE, old=old, new=new), cwd=box.home)
        return self._python(f"exec(open({json.dumps(str(script))}).read())\n")

    def _python(self, code):
        return self._agent.run(f"{shlex.quote(sys.executable)} -S - <<'PY'\n{code}PY", check=False)
