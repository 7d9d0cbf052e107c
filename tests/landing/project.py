"""A guarded repository with worktrees, for tests of `land`."""

import shlex

from tests.support.box import Box


class Project:
    """A repository with the guard installed, and shortcuts for making branches and landing them."""

    def __init__(self, box: Box, root):
        self.box = box
        self.root = root
        self._runs = root.parent / "runs"

    def sh(self, script, cwd=None, **given):
        """Run a shell script, by default in the main checkout, and return its output."""
        return self.box.done("sh", "-ec", script, cwd=cwd or self.root, **given).rstrip("\n")

    def commit(self, script):
        """Run ``script`` in the main checkout, and commit all changes."""
        self.sh(f"{script}; git add -A; git commit -qm main")

    def branch(self, name, script=""):
        """Create a branch in a new worktree with one commit of the script's changes. Return the worktree's path."""
        root = self.root.parent / name
        script = script or f"echo {name} >{name}.txt"
        self.sh(f"git worktree add -q {root} -b {name}; cd {root}; {script}; git add -A; git commit -qm {name}")
        return root

    def tests(self, command):
        """Set the test command of `land`. Each run also logs its commit for `tested`."""
        self.sh("git config synapse.land.test " + shlex.quote(f"git rev-parse HEAD >>{self._runs}; {command}"))

    def tested(self):
        """Return the commit of each test run so far."""
        return self._runs.read_text().split() if self._runs.exists() else []

    def at(self, revision):
        """Return the id of the commit that ``revision`` names."""
        return self.sh(f"git rev-parse {revision}")

    def files(self, revision="main"):
        """Return the top-level names in ``revision``, except for src and docs."""
        return set(self.sh(f"git ls-tree --name-only {revision}").split()) - {"src", "docs"}

    def status(self, cwd=None):
        """Return the short Git status: the branch, and then the uncommitted changes."""
        return self.sh("git status --porcelain --branch", cwd)

    def land(self, *arguments, cwd=None, **given):
        return self.box.synapse("land", *arguments, cwd=cwd or self.root, **given)

    def outcome(self, *arguments, **given):
        """Run `land` for a single branch, check the exit code, and return that branch's JSON result."""
        ended = self.land("--json", *arguments, **given)
        (found,) = ended.json()["branches"]
        assert ended.code == (found["status"] == "failed"), ended.text
        return found
