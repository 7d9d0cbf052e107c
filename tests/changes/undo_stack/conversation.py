"""A checkout in which the person prompts one agent, and has second thoughts."""

import os
import pty
import re
import select
import subprocess
from contextlib import suppress

from tests.changes.recorded import numbered
from tests.support.box import PROGRAMS


class Conversation:
    """The files ``a`` and ``sub/b`` are committed, with numbered lines."""

    def __init__(self, box, start_agent):
        self.box, self.root = box, box.cwd
        box.write("a", numbered(30))
        box.write("sub/b", numbered(30))
        box.write(".gitignore", ".env\n")
        self.by_hand("git add . && git commit -qm files")
        self.agent = start_agent("first")

    def by_hand(self, script):
        self.box.done("sh", "-ec", script)
        self.box.done("synapse-git", "diff")  # has the hub record it

    def save(self, path, old, new):
        self.box.write(path, (self.root / path).read_text().replace(f"{old}\n", f"{new}\n", 1))
        self.box.done("synapse-git", "diff")

    def turn(self, prompt, *steps, agent=None, ends=True):
        """A step is a command, or the path, old line and new line of an edit. Returns the last command's result."""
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
        self.turn("first wish", ("a", "line 5", "ONE"))
        self.turn("second wish", ("a", "line 15", "TWO"))
        self.turn("third wish", ("a", "line 25", "THREE"))

    def changed(self, path="a"):
        return [line for line in (self.root / path).read_text().splitlines() if not line.startswith("line ")]

    def press(self, *words, code=0, **options):
        """Returns all that the command has printed."""
        result = self.box.synapse(*words, **options)
        assert result.code == code, result.text
        return result.text

    def follow(self, said):
        """Run the last undo or redo that was printed."""
        self.box.done("sh", "-c", re.findall(r"synapse-git (?:undo|redo) .*", said)[-1])

    def answering(self, answer, *words, meanwhile=lambda: None):
        """Run a command on a terminal, where it must ask exactly once. Returns what it has shown."""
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
