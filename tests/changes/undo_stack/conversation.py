"""Simulate a user who prompts one agent, and then undoes and redoes the agent's turns."""

import os
import pty
import re
import select
import subprocess
from contextlib import suppress

from tests.changes.recorded import numbered
from tests.support.box import PROGRAMS


class Conversation:
    """A checkout with one agent. The files ``a`` and ``sub/b`` are committed, with 30 numbered lines each."""

    def __init__(self, box, start_agent):
        self.box, self.root = box, box.cwd
        box.write("a", numbered(30))
        box.write("sub/b", numbered(30))
        box.write(".gitignore", ".env\n")
        self.by_hand("git add . && git commit -qm files")
        self.agent = start_agent("first")

    def by_hand(self, script):
        """Run ``script`` as the user, and have the hub record its changes."""
        self.box.done("sh", "-ec", script)
        self.box.done("synapse-git", "diff")

    def save(self, path, old, new):
        """Replace ``old`` with ``new`` at the end of a line, as the user, and have the hub record that."""
        self.box.write(path, (self.root / path).read_text().replace(f"{old}\n", f"{new}\n", 1))
        self.box.done("synapse-git", "diff")

    def turn(self, prompt, *steps, agent=None, ends=True):
        """Play a turn of the agent, and return the result of its last command.

        A step is either a shell command, or an edit given as a path, an old line and a new line.
        """
        agent, result = agent or self.agent, None
        agent.event("UserPromptSubmit", prompt=prompt)
        for step in steps:
            if isinstance(step, str):
                result = agent.run(step, yes=True, check=False).result
            else:
                agent.edit(step[0], f"{step[1]}\n", f"{step[2]}\n")
        if ends:
            agent.event("Stop")
        return result

    def three_turns(self):
        """Play three turns that write the lines ONE, TWO and THREE, far apart, into ``a``."""
        self.turn("first wish", ("a", "line 5", "ONE"))
        self.turn("second wish", ("a", "line 15", "TWO"))
        self.turn("third wish", ("a", "line 25", "THREE"))

    def changed(self, path="a"):
        """Return the lines of ``path`` that are not among the original numbered lines."""
        return [line for line in (self.root / path).read_text().splitlines() if not line.startswith("line ")]

    def press(self, *words, code=0, **options):
        """Run `synapse-git` with ``words`` as the user, assert its exit status, and return all of its output."""
        result = self.box.synapse(*words, **options)
        assert result.code == code, result.text
        return result.text

    def follow(self, said):
        """Run the last `undo` or `redo` command that the output ``said`` suggests."""
        self.box.done("sh", "-c", re.findall(r"synapse-git (?:undo|redo) .*", said)[-1])

    def answering(self, answer, *words, meanwhile=lambda: None):
        """Run `synapse-git` on a terminal, give ``answer`` to its question, and return its output.

        The command must ask exactly once. ``meanwhile`` is called while the question is open.
        """
        outer, inner = pty.openpty()
        command, shown = [PROGRAMS / "synapse-git", *words], b""
        with subprocess.Popen(command, stdin=inner, stdout=inner, stderr=inner, cwd=self.root, env=self.box.env):
            os.close(inner)
            with suppress(OSError):  # Linux reports the end of the output as an error
                while select.select([outer], [], [], 30)[0] and (chunk := os.read(outer, 4096)):
                    shown += chunk
                    if shown.endswith(b"/N] "):
                        meanwhile()
                        os.write(outer, f"{answer}\n".encode())
            os.close(outer)
        assert shown.count(b"/N] ") == 1, shown.decode()
        return shown.decode()
