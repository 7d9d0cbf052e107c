"""A checkout with one agent, and snapshots of its files and its index."""

import os
import shlex

from tests.simulated_agent.agent import SimulatedAgent


class Watched:
    """A checkout with one agent, for comparing the files and the index before and after an undo.

    HEAD has only the paths ``committed``, each with its own distinct lines. ``earlier_work`` are shell commands that
    the user runs before the agent starts.
    """

    def __init__(self, box, committed, *earlier_work, start_agent=SimulatedAgent.started, **agent_options):
        self.box, self.root = box, box.cwd
        self.sh("git rm -qr .")
        for path in committed:
            box.write(path, "".join(f"{path} {number}\n" for number in range(1, 9)))
        self.sh("git add .; git commit -qm files")
        self.sh("\n".join(earlier_work))
        self.agent = start_agent(box, **agent_options)
        self.by_hand("true")

    def sh(self, script):
        return self.box.done("sh", "-ec", script)

    def by_hand(self, script):
        """Run ``script`` as the user, and have the edit history record its changes."""
        self.sh(script)
        self.box.done("synapse-git", "diff")

    def turn(self, *calls):
        self.agent.play_turn("Tidy up", calls)

    def files(self):
        """Return a snapshot that maps each path to its text and whether it is executable."""
        found = {}
        for file in self.root.rglob("*"):
            if file.is_file() and ".git" not in file.parts:
                found[str(file.relative_to(self.root))] = file.read_text(), os.access(file, os.X_OK)
        return found

    def differing(self, files):
        """List the paths that now differ from the snapshot ``files``."""
        return sorted({path for path, _ in self.files().items() ^ files.items()})

    def staged(self):
        """Each difference between HEAD and the index, with the ids of both sides."""
        return set(self.sh("git diff --cached --raw --no-renames").splitlines())

    def check_round_trip(self, calls, arguments):
        """Play a turn, preview its undo, undo it, and reverse that by the printed command."""
        earlier, staged_earlier = self.files(), self.staged()
        self.turn(*calls)
        later, staged_later = self.files(), self.staged()

        preview = self.box.synapse("undo", *arguments, "--dry-run")
        assert (self.files(), self.staged()) == (later, staged_later)
        undo = self.box.synapse("undo", *arguments)

        assert self.files() == earlier, f"{self.differing(earlier)}\n{undo.out}{undo.err}"
        if later == earlier:
            return
        assert (preview.code, undo.code) == (0, 0), undo.out + undo.err
        for row in self.staged() - staged_earlier:
            # The turn may have staged the user's deletion. The history does not record who staged what.
            kind, path = row.split()[-2:]
            assert kind == "D" and path not in earlier and row in staged_later, row
        self.box.done(*shlex.split(undo.out.partition("Reverse it: ")[2]))
        assert self.files() == later, self.differing(later)
