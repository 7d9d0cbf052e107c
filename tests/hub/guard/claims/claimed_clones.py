"""A forge, a holder and a colleague as plain Git repositories, for testing the proofs of a merge without a hub."""

import json
import os
import subprocess

import msgspec

from synapse_git.claimed_work import reporting, tracking
from synapse_git.claimed_work.tracking import Branches, ClaimTracking
from synapse_git.repo.checkout import Checkout

PERSON = {f"GIT_{role}_{part}": "a@example.invalid" for role in ("AUTHOR", "COMMITTER") for part in ("NAME", "EMAIL")}
ENV = {"PATH": os.environ["PATH"], "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1", **PERSON}
MERGES = {
    "merge": "git merge -q --no-ff --no-edit {0}",
    "squash": "git merge -q --squash {0} && git commit -qm squashed",
    "rebase": "git commit -q --allow-empty -m other && git switch -q --detach {0} && git rebase -q main"
    " && git switch -qC main",
}


class Clone:
    def __init__(self, root):
        self.root = root

    def sh(self, script, *, check=True):
        ended = subprocess.run(["sh", "-ec", script], cwd=self.root, env=ENV, capture_output=True, check=False)
        assert not (check and ended.returncode), ended.stderr.decode()
        return None if ended.returncode else os.fsdecode(ended.stdout)

    def change(self, line, path="src/a.txt", text="changed"):
        """Change one line of a file, and commit that."""
        file = self.root / path
        lines = file.read_text().splitlines(keepends=True)
        lines[line] = f"{text} {line}\n"
        file.write_text("".join(lines))
        self.sh(f"git commit -qam 'change {line}'")

    def branches(self, *, is_in_team=True):
        now = Branches(Checkout(str(self.root), f"{self.root}/.git", f"{self.root}/.git", {}))
        now.is_in_team = is_in_team
        return now

    def proves(self, report):
        return reporting.proves_merge(report, self.branches())


class Holder(Clone):
    """A clone in which ``src`` is claimed."""

    def __init__(self, root):
        super().__init__(root)
        self.work = ClaimTracking({f"{root}/.git"})
        self.report = None

    def look(self, *, is_in_team=True):
        """Update the report, and return true if the committed work is merged. The hub restarts before each look."""
        self.work = msgspec.convert(json.loads(json.dumps(msgspec.to_builtins(self.work))), ClaimTracking)
        now = self.branches(is_in_team=is_in_team)
        if not self.work.granted_on:
            self.work.pushes |= tracking.earlier_pushes(now, covered)
        found = tracking.survey(self.work, now, covered)
        self.report = reporting.write(self.work, now, found.by_ref, covered)
        return bool(found.changed) and not found.unmerged and not tracking.put_aside(self.work, now, covered)


def covered(files):
    return {file for file in files if file.startswith("src/")}


def make(root):
    """Return the forge, and the clones of the holder and a colleague. The holder is on the new branch ``work``."""
    (root / "forge/src").mkdir(parents=True)
    for name in ("src/a.txt", "src/b.txt", "src/c.txt", "other.txt"):
        (root / "forge" / name).write_text("".join(f"{name} {line}\n" for line in range(200)))
    forge, holder = Clone(root / "forge"), Holder(root / "holder")
    forge.sh(
        "git init -qb main && git add . && git commit -qm first && git clone -q . ../holder && git clone -q . ../bob"
    )
    holder.sh("git switch -qc work")
    return forge, holder, Clone(root / "bob")
