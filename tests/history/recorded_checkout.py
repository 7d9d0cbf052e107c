"""A repository whose changes are recorded in the test's own process, each with the writer that the test names."""

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import Cause, Writer, names
from synapse_git.repo import trusted_repositories
from tests.history.drivers import InProcess


class RecordedCheckout:
    def __init__(self, box):
        self.call_began = 0.0
        self._box = box
        self.root = box.cwd / "repo"
        box.done("git", "init", "-q", self.root)
        trusted_repositories.add(box.env, f"{self.root}/.git")  # as `install` does
        self.sh("printf 'first\\nsecond\\nthird\\n' >a; echo other >b; git add .; git commit -qm base")
        self.driver = InProcess(box, self.root)

    def sh(self, script):
        self._box.done("sh", "-ec", script, cwd=self.root)

    def by(self, agent, script, *, exact=False):
        """Run a shell script, and record its changes as ``agent``'s."""
        self.sh(script)
        self.driver.record(Cause(Writer((agent,)), exact=exact, began=self.call_began))

    def by_person(self, script):
        self.sh(script)
        self.driver.record(Cause())

    def state(self, path):
        return self.driver.store.file(self.driver.recorder.id, path)

    def owners(self, path):
        return names(state.ownership.owners) if (state := self.state(path)) else []

    def of(self, agent, path):
        """Return the file's text with only ``agent``'s uncommitted changes applied."""
        lines = self.driver.recorder.owned(self.state(path)).lines
        return b"".join(line_owners.with_only(lines, lambda writer: writer.may_be(agent))).decode()

    def lost(self):
        """Return the open losses as sorted ``(path, owner)`` pairs."""
        entries = self.driver.store.removals()
        return sorted({(one.path, name) for one in entries for name in names(one.entry.victims)})
