"""Check that ordinary work is never recorded as a loss of uncommitted changes.

Three agents and a user redo a repository's latest commits in one checkout, with real Git, the real hooks, and Ruff as
the formatter. Sixty commits represent an hour of work, but the replay does not pause between steps.

``python -m tests.bench.ordinary_work [REPOSITORY [COMMITS]]`` prints a table, and fails if a loss was recorded.
"""

import random
import shlex
import subprocess
import sys
import tempfile
from collections import Counter
from contextlib import closing
from difflib import SequenceMatcher
from pathlib import Path

from synapse_git.history.lines.writers import names
from synapse_git.history.storage import location
from synapse_git.history.storage.store import Store
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box

AGENTS = 3
MAX_FILES = 10
MAX_EDITS_PER_FILE = 6
ARTEFACTS = ("__pycache__/a.pyc", ".pytest_cache/v/cache/lastfailed", ".coverage", "test.log", "junit.xml")
OWN_REPOSITORY = str(Path(__file__).resolve().parents[2])
PERSON = None
# The user approves every question. A denied call is counted, and does not stop the replay.
_SAYS_YES = {"yes": True, "check": False}


def tasks(repository, count):
    """Return the commit to start from, and one task for each later commit.

    A task maps the commit's changed text files to their new content, or to None if the file was deleted.
    """

    def git(*words):
        return subprocess.check_output(["git", "-C", repository, *words])

    *commits, start = git("rev-list", "--first-parent", f"-n{count + 1}", "HEAD").decode().split()
    found = []
    for commit in reversed(commits):
        fields = git("diff-tree", "-r", "-z", "--no-renames", f"{commit}^", commit).split(b"\0")
        task = {}
        for header, path in list(zip(fields[:-1:2], fields[1::2], strict=True))[:MAX_FILES]:
            _, mode, _, blob, status = header.decode().split()
            content = git("cat-file", "blob", blob) if mode.startswith("100") else b"\0"
            if status == "D" or b"\0" not in content:
                task[path.decode()] = None if status == "D" else content.decode(errors="replace")
        found.append(task)
    return start, found


class Replay:
    """Redoes the tasks in a guarded clone. A *worker* is a `SimulatedAgent`, or `PERSON` for the user."""

    def __init__(self, box, repository, start):
        self.counts = Counter()
        self.refusals = []
        self._box = box
        self._dice = random.Random(1)
        self._root = box.cwd / "project"
        self._finished_files = []
        box.done("git", "clone", "-q", "--no-checkout", repository, self._root)
        box.cwd = self._root
        box.done("git", "switch", "-qc", "work", start)
        box.write(".git/info/exclude", "".join(f"{path.partition('/')[0]}\n" for path in ARTEFACTS))
        box.done("synapse-git", "install")
        box.done("synapse-git", "agents", "install", "claude")
        self._agents = [SimulatedAgent(box, self._root, f"s{number}", route=InstalledHooks) for number in range(AGENTS)]
        for agent in self._agents:
            agent.start_session()

    def run(self, todo):
        """Do all tasks. Tasks on different files run concurrently, with their steps interleaved at random."""
        todo, busy = list(todo), {}
        while todo or busy:
            idle = [worker for worker in (*self._agents, PERSON) if worker not in busy]
            if todo and idle and all(todo[0].keys().isdisjoint(task) for task, _ in busy.values()):
                worker, task = self._dice.choice(idle), todo.pop(0)
                busy[worker] = task, self._steps(worker, task)
                continue
            worker = self._dice.choice(list(busy))
            if next(busy[worker][1], "done") == "done":
                del busy[worker]
                print(f"\r{len(todo)} commits to go ", end="", file=sys.stderr)
            elif self._dice.random() < 0.3:
                self._dice.choice([self._test, self._format, self._touch_up, self._use_git])()
        print(file=sys.stderr)

    def losses(self):
        """Return the entries that record a loss, even if the lines were restored before anybody was notified."""
        self._test()
        with closing(Store(location.folder(self._box.env, f"{self._root}/.git"))) as store:
            return [stored for stored in store.entries() if stored.entry.victims]

    def lose_something(self):
        """Cause a real loss, as a control that losses are detected at all."""
        self._agents[0].write("control.txt", "a line that will be lost\n", **_SAYS_YES)
        (self._root / "control.txt").unlink()

    # ---- a task ----

    def _steps(self, worker, task):
        for path, content in task.items():
            if content is None:
                self._shell(worker, "commands that write files", f"rm -f {shlex.quote(path)}")
            else:
                yield from self._change(worker, path, content)
                self._finished_files.append(path)
            yield
        self._test(worker)
        if worker and self._dice.random() < 0.2:
            self._stash_own(worker, task)
        yield
        self._commit(worker, task)
        self._finished_files = [path for path in self._finished_files if path not in task]

    def _change(self, worker, path, content):
        file = self._root / path
        way = self._dice.choice(["edit", "edit", "edit", "write", "command"]) if file.exists() else "write"
        lines = file.read_bytes().decode(errors="replace").splitlines(keepends=True) if file.exists() else []
        wanted = _unformatted(path, lines, content.splitlines(keepends=True))
        hunks = [one for one in SequenceMatcher(None, lines, wanted).get_opcodes() if one[0] != "equal"]
        if way != "edit" or len(hunks) > MAX_EDITS_PER_FILE:
            self._write(worker, path, "".join(wanted), by_command=way == "command")
            return
        for _, start, end, new_start, new_end in reversed(hunks):
            before, after = lines[max(start - 3, 0) : start], lines[end : end + 3]
            old = "".join([*before, *lines[start:end], *after])
            new = "".join([*before, *wanted[new_start:new_end], *after])
            lines[start:end] = wanted[new_start:new_end]
            if worker is PERSON:
                self._save(path, "".join(lines))
            else:
                given = {"file_path": str(file), "old_string": old, "new_string": new}
                outcome = worker.call("Edit", given, lambda: file.write_text("".join(lines)), **_SAYS_YES)
                self._count("edits by edit tools", outcome)
            yield

    def _write(self, worker, path, content, *, by_command):
        if worker is PERSON:
            self._save(path, content)
        elif by_command:
            source = self._box.write("content", content, cwd=self._box.home)
            self._shell(worker, "commands that write files", f"cat {source} >{shlex.quote(path)}")
        else:
            self._count("whole-file writes", worker.write(path, content, **_SAYS_YES))

    def _save(self, path, content):
        """Save a file as the user: in place or, as some editors do, by renaming a new file."""
        self.counts["saves by the person"] += 1
        if self._dice.random() < 0.5:
            self._box.write(path, content)
        else:
            self._box.write(f"{path}___jb_tmp___", content).replace(self._root / path)

    def _stash_own(self, agent, task):
        if self._shell(agent, "stashes", f"git stash push -qu -- {shlex.join(task)}") and self._has_stash():
            self._test(agent)
            if not self._shell(agent, "stash pops", "git stash pop -q"):
                self._shell(PERSON, "stash pops", "git stash pop -q")

    def _commit(self, worker, task):
        changed = self._box.done("git", "status", "--porcelain", "-z", "-uall", "--no-renames", "--", *task)
        paths = shlex.join(entry[3:] for entry in changed.split("\0")[:-1])
        command = f"git add -A -- {paths}; git commit -qm task -- {paths}"
        if task and paths and not self._shell(worker, "commits", command):
            assert self._shell(PERSON, "commits", command), self.refusals[-1]

    # ---- what happens in between ----

    def _test(self, worker=False):
        def run():
            for path in ARTEFACTS:
                self._box.write(path, f"run {self._dice.random()}\n")

        worker = self._dice.choice(self._agents) if worker is False else worker
        self.counts["test runs"] += 1
        if worker is PERSON:
            run()
        else:
            worker.call("Bash", {"command": "python -m pytest -q"}, run, **_SAYS_YES)

    def _format(self):
        """Let a random worker format everybody's finished files, sometimes with a different line length."""
        paths = [path for path in self._finished_files if path.endswith(".py") and (self._root / path).exists()]
        if paths:
            width = self._dice.choice([88, 88, 88, 72])
            command = f"ruff format -q --no-cache --isolated --line-length {width} {shlex.join(paths)} || true"
            self._shell(self._dice.choice([*self._agents, PERSON]), "formatter runs", command)

    def _touch_up(self):
        """Let the user correct a word in an uncommitted line of a finished file."""
        path = self._dice.choice(self._finished_files or [""])
        diff = self._box.done("git", "diff", "-U0", "HEAD", "--", path).splitlines() if path else []
        added = [line[1:] for line in diff if line.startswith("+") and not line.startswith("+++") and " the " in line]
        if added:
            content = (self._root / path).read_text()
            self._save(path, content.replace(added[0], added[0].replace(" the ", " this ", 1), 1))

    def _use_git(self):
        """Let the user run a Git operation and reverse it, while the agents have uncommitted work in the checkout.

        A test run in between makes sure that the hub sees the intermediate state.
        """
        earlier = "HEAD~3" if not self._box.git("rev-parse", "-q", "--verify", "HEAD~3").code else "HEAD"
        upstream = "$(git commit-tree -p HEAD~1 -m upstream 'HEAD~1^{tree}')"
        what, there, back = self._dice.choice(
            [
                ("stashes", "git stash -qu", ""),
                ("branch switches", f"git stash -qu && git switch -q --detach {earlier}", "git switch -q work"),
                ("branch switches", "git switch -qC side", "git switch -qC work"),
                ("branch switches", "git switch -qC side && git add -A && git commit -qm wip --allow-empty "
                 "&& git switch -q work", "git cherry-pick -n side && git reset -q"),
                ("rebases", f"git rebase -q --autostash {upstream}", ""),
                ("removals of artefacts", "rm -rf __pycache__ .pytest_cache .coverage test.log junit.xml", ""),
            ]
        )  # fmt: skip
        self._shell(PERSON, what, there)
        self._test()
        assert not self._as_person(back or "true").code
        if self._has_stash():
            assert self._shell(PERSON, "stash pops", "git stash pop -q"), self.refusals[-1]

    def _has_stash(self):
        return bool(self._box.done("git", "stash", "list"))

    def _shell(self, worker, what, command):
        """Run ``command`` as ``worker``, and return true if it succeeded. A success is counted under ``what``."""
        outcome = worker.run(command, **_SAYS_YES) if worker else None
        ended = outcome.result if worker else self._as_person(command)
        if ended is None or ended.code:
            self.refusals.append(f"{command}: {ended.err if ended else outcome.refusal}")
            return False
        self.counts[what] += 1
        return True

    def _as_person(self, command):
        """Run ``command`` in an orphaned shell. This process counts as the agents', and so would its children."""
        ended = self._box.run("sh", "-c", f"{{ sleep 0.01; ({command}) >&2; echo $?; }} &")
        return ended._replace(code=int(ended.out))

    def _count(self, what, outcome):
        if outcome.refusal:
            self.refusals.append(outcome.refusal)
        else:
            self.counts[what] += 1


def _unformatted(path, old, new):
    """Return ``new`` with its added Python lines badly formatted, as an agent may write them before formatting."""
    known = set(old)

    def sloppy(line):
        return line.replace('"', "'") if line.count('"') == 2 and "'" not in line else line.replace(", ", ",  ")

    return [line if line in known or not path.endswith(".py") else sloppy(line) for line in new]


def main(repository=OWN_REPOSITORY, commits="60"):
    start, todo = tasks(repository, int(commits))
    with tempfile.TemporaryDirectory(prefix="bench-") as root, Box(Path(root)) as box:
        replay = Replay(box, str(Path(repository).resolve()), start)
        replay.run(todo)
        losses = replay.losses()
        replay.lose_something()
        noticed = len(replay.losses()) - len(losses)
    print(f"| {len(todo)} commits, redone by {AGENTS} agents and a person | |\n|---|---|")
    for what, count in sorted(replay.counts.items()):
        print(f"| {what} | {count:,} |")
    print(f"| calls refused or failed | {len(replay.refusals)} |\n| **losses** | {len(losses)} |")
    print(f"| losses seen after one was caused on purpose | {noticed} |")
    for refusal in replay.refusals:
        print(f"refused: {refusal.strip()}", file=sys.stderr)
    for stored in losses:
        entry = stored.entry
        print(f"{stored.path}: {entry.writer.name} ({entry.reason}) took from {names(entry.victims)}", file=sys.stderr)
        print(f"  {str(entry.lost)[:600]}", file=sys.stderr)
    return int(bool(losses) or noticed != 1)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
