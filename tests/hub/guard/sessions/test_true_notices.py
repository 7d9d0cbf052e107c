"""Whatever the user does between an agent's turns, each notice is true when the agent reads it.

The oracle uses only Git and the files. It knows which lines the agent has written, and looks up where they are now.
"""

import os
import random
import re
import signal

import pytest

from tests.faults.scale import times
from tests.hub.watch.watching import recorded

FILES = ("src/a.py", "src/b.py")
CONFLICT = re.compile(r"(?:Your edit was made\.\n)?.* will conflict with branch (\w+) .*:\n((?:  .*\n)+).*\n?")


class Day:
    """A random sequence of the agent's turns and the user's Git commands, with an oracle for the notices.

    ``written`` has the agent's lines by path. ``steps`` is the history that a failed assertion shows.
    """

    def __init__(self, box, repo, agent, seed):
        self.box, self.repo, self.agent, self.random = box, repo, agent, random.Random(seed)
        self.written = {path: [] for path in FILES}
        self.steps = []
        self.remember()

    def git(self, *arguments):
        return self.box.git(*arguments).out

    def remember(self):
        """Record the branch and the file contents that the agent last saw."""
        self.branch = self.git("branch", "--show-current").strip()
        self.contents = {path: (self.repo / path).read_text() for path in FILES}

    def persons_step(self):
        path = self.random.choice(FILES)
        step = self.random.choice(
            [
                "git stash -q",
                "git stash -q",
                "git stash pop -q || git reset -q --hard",
                "git stash pop -q || git reset -q --hard",
                f"git switch -q {self.random.choice(['main', 'side'])}",
                f"git restore {path}",
                f"synapse-git recover {path}",
                f"git commit -qm mine {path}",
                f"{{ git show HEAD:{path}; echo 'stale = {len(self.steps)}'; }} >{path}",
            ]
        )
        self.steps.append(step)
        self.box.run("sh", "-c", step)
        recorded(self.box)

    def agents_turn(self):
        """Play a turn in which the agent appends a line. Check and return the notices at its start."""
        self.steps.append("turn")
        heard = self.agent.event("UserPromptSubmit", prompt="go on").text
        self.check(heard)
        has_switched = self.git("branch", "--show-current").strip() != self.branch
        assert ("has switched" in heard) == has_switched, (heard, self.steps)
        path, line = self.random.choice(FILES), f"written_in_step_{len(self.steps)} = True"
        self.written[path].append(line)
        later = self.agent.append(path, line).told
        assert not self.without_conflicts(later), (later, self.steps)
        self.agent.event("Stop")
        self.remember()
        return heard

    def check(self, heard):
        for notice in self.without_conflicts(heard).splitlines():
            paths = [path for path in FILES if path in notice.partition(". ")[0]]
            assert self.holds(notice, paths), (notice, self.steps)

    def without_conflicts(self, heard):
        """Check the conflict notices, which have several lines, and return the rest of ``heard``."""
        for branch, listed in CONFLICT.findall(heard):
            paths = [path for path in FILES if path in listed]
            assert paths and all(self.conflicts(path, branch) for path in paths), (heard, self.steps)
        return CONFLICT.sub("", heard)

    def conflicts(self, path, branch):
        base, theirs = self.repo.parent / "base", self.repo.parent / "theirs"
        base.write_text(self.git("show", f"{self.git('merge-base', 'HEAD', branch).strip()}:{path}"))
        theirs.write_text(self.git("show", f"{branch}:{path}"))
        return "<<<<<<<" in self.git("merge-file", "-p", path, str(base), str(theirs))

    def holds(self, notice, paths):
        """Return true if Git and the files confirm ``notice``. A notice of an unknown kind counts as false."""
        if switch := re.search(r"is on (\S+) now, not on (\S+) any more", notice):
            return switch.groups() == (self.git("branch", "--show-current").strip(), self.branch)
        if "into the stash" in notice:
            stashed = self.git("log", "-g", "-p", "-m", "--first-parent", "stash")
            return paths and all(any(line in stashed for line in self.missing(path)) for path in paths)
        if re.search("rejected|(removed|replaced) lines of yours|is gone", notice):
            return paths and all(map(self.missing, paths))
        if "has committed" in notice:
            return paths and all(self.is_committed(path) for path in paths)
        if "changed" in notice:
            return paths and all((self.repo / path).read_text() != self.contents[path] for path in paths)
        return False

    def missing(self, path):
        """Return the lines that the agent wrote to ``path`` and that are no longer in it."""
        return [line for line in self.written[path] if line not in (self.repo / path).read_text()]

    def is_committed(self, path):
        return any(line in self.git("show", f"HEAD:{path}") for line in self.written[path])


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("seed", range(times(1, 60)))
def test_each_notice_is_true_when_it_is_delivered(box, repo, claude, seed, restarts):
    box.done("git", "branch", "side")
    day = Day(box, repo, claude("one"), seed)
    heard = []
    for _ in range(10):
        heard.append(day.agents_turn())
        for _ in range(day.random.randint(1, 4)):
            day.persons_step()
        if restarts:
            box.stop_hub()
    assert any(heard)


@pytest.mark.parametrize(("branch", "told"), [("main", ["src/b.py"]), ("side", ["src/a.py"])])
def test_a_delayed_hub_reports_only_commits_on_the_current_branch(box, repo, claude, branch, told):
    box.done("git", "switch", "-qc", "side")
    agent = claude("one")
    agent.run("synapse-git claim src")
    for path in FILES:
        agent.append(path)
    agent.event("Stop")
    hub = box.hub_pid()
    os.kill(hub, signal.SIGSTOP)
    try:
        for step in ("commit -qm a src/a.py", "switch -q main", "commit -qm b src/b.py", f"switch -q {branch}"):
            box.done("git", "-c", "core.hooksPath=/dev/null", *step.split())
    finally:
        os.kill(hub, signal.SIGCONT)
    heard = agent.event("UserPromptSubmit", prompt="go on").text + agent.run("true").text
    assert re.findall(r"has committed (.*), which you", heard) == told


@pytest.mark.parametrize("staged", [False, True])
def test_a_change_rejected_between_turns_is_not_reported_as_a_loss(box, repo, claude, staged):
    agent = claude("one")
    agent.append("src/a.py", "accepted = 1")
    box.done("git", *(["add"] if staged else ["commit", "-qm", "accepted"]), "src/a.py")
    agent.append("src/a.py", "rejected = 2")
    agent.event("Stop")
    box.done("git", "restore", "src/a.py")
    heard = agent.event("UserPromptSubmit", prompt="something else").text
    assert ("Do not redo" in heard, "recover" in heard) == (True, False)
    assert "took away" not in box.synapse("status").text
    box.done("synapse-git", "recover", "src/a.py")
    assert "rejected = 2" in (repo / "src/a.py").read_text()


def test_a_change_discarded_while_the_agent_works_is_a_loss(box, repo, claude):
    agent = claude("one")
    agent.append("src/a.py")
    box.done("git", "restore", "src/a.py")
    recorded(box)
    assert "ask the user" in agent.run("true").text
    assert "synapse-git recover" in box.synapse("status").text


@pytest.mark.parametrize("has_heard", [False, True])
def test_a_reversed_undo_is_reported_only_if_the_undo_was_reported(box, repo, claude, has_heard):
    agent = claude("one")
    agent.append("src/a.py")
    box.done("synapse-git", "undo", "claude-1")
    if has_heard:
        assert "has undone" in agent.run("true").text
    box.done("synapse-git", "recover", "src/a.py")
    heard = agent.run("true").text
    assert ("was reversed" in heard, "has undone" in heard) == (has_heard, False)


@pytest.mark.parametrize("is_idle", [False, True])
def test_the_users_commit_says_whether_the_agent_was_still_working(box, repo, claude, is_idle):
    agent = claude("one")
    agent.append("src/a.py")
    if is_idle:
        agent.event("Stop")
    said = box.git("commit", "-qam", "mine").text
    assert ("was still working" in said) != is_idle
    assert (f"this commit includes src/a.py, on which {agent.name} has worked" in said) == is_idle


def test_discarding_only_the_latest_turn_is_reported_as_a_possible_rejection(box, repo, claude):
    agent = claude("one")
    for paths in (["src/a.py"], ["src/a.py", "src/new.py"]):
        box.done("git", "add", "src")
        agent.event("UserPromptSubmit", prompt="go on")
        for path in paths:
            agent.append(path)
        agent.event("Stop")
    box.done("sh", "-c", "git restore src/a.py && rm src/new.py")
    heard = agent.event("UserPromptSubmit", prompt="go on").text
    assert "changes in src/a.py, src/new.py are gone: the user may have rejected them" in heard
