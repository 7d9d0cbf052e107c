"""A guarded repository with worktrees, for tests of `land`."""

import shlex

from tests.support.box import Box


class Project:
    def __init__(self, box: Box, root):
        self.box = box
        self.root = root
        self._runs = root.parent / "runs"

    def sh(self, script, cwd=None, **given):
        return self.box.done("sh", "-ec", script, cwd=cwd or self.root, **given).rstrip("\n")

    def commit(self, script):
        self.sh(f"{script}; git add -A; git commit -qm main")

    def branch(self, name, script=""):
        """A worktree with one commit."""
        root = self.root.parent / name
        script = script or f"echo {name} >{name}.txt"
        self.sh(f"git worktree add -q {root} -b {name}; cd {root}; {script}; git add -A; git commit -qm {name}")
        return root

    def tests(self, command):
        self.sh("git config synapse.land.test " + shlex.quote(f"git rev-parse HEAD >>{self._runs}; {command}"))

    def tested(self):
        """The commit of each test run."""
        return self._runs.read_text().split() if self._runs.exists() else []

    def at(self, revision):
        return self.sh(f"git rev-parse {revision}")

    def files(self, revision="main"):
        return set(self.sh(f"git ls-tree --name-only {revision}").split()) - {"src", "docs"}

    def status(self, cwd=None):
        """The branch, then what is not committed."""
        return self.sh("git status --porcelain --branch", cwd)

    def land(self, *arguments, cwd=None, **given):
        return self.box.synapse("land", *arguments, cwd=cwd or self.root, **given)

    def outcome(self, *arguments, **given):
        """The JSON of the only branch."""
        ended = self.land("--json", *arguments, **given)
        (found,) = ended.json()["branches"]
        assert ended.code == (found["status"] == "failed"), ended.text
        return found
