"""Finding the merged part of a branch, and landing the rest, in random histories.

A file is a series of sections that look alike, and a commit gives some sections new values. The model is a dictionary
from sections to values. To merge, the test copies values between such dictionaries. It therefore knows what is merged
without any diff or merge algorithm.
"""

import random
import subprocess

import pytest

from synapse_git.merging import merged_branches
from tests.faults.scale import variants

FILES, SECTIONS = 3, 6
ALL_SECTIONS = [(file, section) for file in range(FILES) for section in range(SECTIONS)]


def text(file, values):
    """Return a file's content. The value 0 omits the setting, so that edits also add and remove lines."""
    lines = []
    for section in range(SECTIONS):
        value = values[file, section]
        setting = [f"  replicas: {value}"] if value else []
        lines += [f"service {file}.{section} of the shop's deployment:", "  image: shop", *setting, "  port: 80", ""]
    return "\n".join(lines)


class History:
    """A random history in which main merges a branch piece by piece, as a `git fast-import` stream.

    Commits are identified by their fast-import marks.

    Attributes:
        states: The branch's values after each of its commits, starting with the base.
        merged: The index in ``states`` of the last merged commit.
        expected: For each step, the branch's tip, main's tip and the last merged commit.
    """

    def __init__(self, seed):
        self.chance = random.Random(seed)
        self.stream, self.events, self.expected = [], [], []
        sections = self.chance.sample(ALL_SECTIONS, len(ALL_SECTIONS))
        self.own, self.others = sections[:7], sections[7:]
        self.names = [f"deploy{file}.yml" for file in range(FILES)]
        self.main_names = list(self.names)
        self.main = {section: self.chance.choice([0, 1]) for section in ALL_SECTIONS}
        self.main_commit = self.commit("main", self.main, self.names, None)
        self.states, self.commits = [dict(self.main)], [self.main_commit]
        self.merged = 0
        self.before_merge = None
        self.used = {section: {value} for section, value in self.main.items()}
        self.work()
        moves = [self.work] * 3 + [self.squash, self.rebase, self.revert, self.look_alike, self.rework, self.rename]
        for _ in range(12):
            move = self.chance.choice(moves)
            move()
            self.events.append(move.__name__)
            self.expected.append((self.commits[-1], self.main_commit, self.commits[self.merged]))
        self.work()

    def commit(self, branch, values, names, parent):
        mark = len(self.stream) + 1
        parts = [f"commit refs/heads/{branch}\nmark :{mark}\ncommitter T <t@example.invalid> {mark} +0000\n"]
        parts.append(f"data <<END\ncommit {mark}\nEND\n" + (f"from :{parent}\n" if parent else "") + "deleteall\n")
        parts += [f"M 644 inline {name}\ndata <<END\n{text(file, values)}\nEND\n" for file, name in enumerate(names)]
        self.stream.append("".join(parts) + f"\nget-mark :{mark}\n")
        return mark

    def on_main(self, values):
        self.main |= values
        self.main_commit = self.commit("main", self.main, self.main_names, self.main_commit)

    def change(self, old, new):
        return {section: value for section, value in self.states[new].items() if self.states[old][section] != value}

    def unused(self, section):
        value = self.chance.choice([value for value in range(40) if value not in self.used[section]][:2])
        self.used[section].add(value)
        return value

    def work(self):
        """Commit on the branch, often to a section that it changed before. A line may return to its base value."""
        first, second = self.chance.sample(self.own, 2)
        state = self.states[-1] | {first: self.unused(first)}
        if self.chance.random() < 0.5:
            state[second] = self.chance.choice([self.states[0][second], self.unused(second)])
        self.states.append(state)
        self.commits.append(self.commit("topic", state, self.names, self.commits[-1]))

    def unmerged(self):
        """Choose the commits to merge: all unmerged ones, or only the first few, as for a stack's lower branch."""
        waiting = range(self.merged + 1, len(self.states))
        return waiting[: self.chance.randint(1, len(waiting) + 1)]

    def squash(self):
        if taken := self.unmerged():
            self.on_main(self.change(self.merged, taken[-1]))
            self.before_merge, self.merged = self.merged, taken[-1]

    def rebase(self):
        if taken := self.unmerged():
            for index in taken:
                self.on_main(self.change(index - 1, index))
            self.before_merge, self.merged = self.merged, taken[-1]

    def revert(self):
        if self.before_merge is not None:
            self.on_main(self.change(self.merged, self.before_merge))
            self.before_merge, self.merged = None, self.before_merge

    def look_alike(self):
        """Repeat the branch's unmerged edits on main, but in other sections of the same files."""
        for (file, section), value in self.change(self.merged, -1).items():
            if places := [other for other in self.others if other[0] == file]:
                place = self.chance.choice(places)
                self.on_main({place: self.states[self.merged][file, section]})
                self.on_main({place: value})

    def rework(self):
        """Main changes a merged line again. The branch leaves it alone from then on."""
        pending = set().union(*(self.change(self.merged, index) for index in range(self.merged, len(self.states))))
        settled = [section for section in self.change(0, self.merged) if section in set(self.own) - pending]
        if settled and len(self.own) > 2:
            section = self.chance.choice(settled)
            self.own.remove(section)
            self.on_main({section: self.unused(section)})
            self.before_merge = None

    def rename(self):
        self.main_names[self.chance.randrange(FILES)] = f"moved{len(self.stream)}.yml"
        self.on_main({})

    def write(self, root, env):
        """Import the history into the repository, and return the commit ids by mark."""
        command = ["git", "-C", root, "fast-import", "--quiet", "--force"]
        done = subprocess.run(command, input="".join(self.stream), env=env, text=True, capture_output=True, check=True)
        return dict(enumerate(done.stdout.split(), 1))


@pytest.mark.parametrize("seed", variants([*range(300)], short=[*range(6), 31, 87, 209, 217]))
def test_the_last_merged_commit_is_found_after_every_step(box, seed):
    history, root = History(seed), box.init()
    ids = history.write(root, box.env)
    for step, (tip, main, last) in enumerate(history.expected, 1):
        found = merged_branches.merged_part(f"{root}/.git", ids[tip], ids[main])
        assert found.last == ids[last], history.events[:step]


@pytest.mark.parametrize("seed", variants([*range(60)], short=[*range(6)]))
def test_a_landing_brings_every_unmerged_change_and_no_merged_one(project, seed):
    history = History(seed)
    history.write(project.root, project.box.env)
    project.sh("git reset -q --hard")
    options = [(), ("--squash",), ("--merge",)][seed % 3]

    assert project.outcome("topic", *options)["status"] == "landed", history.events

    expected = history.main | history.change(history.merged, -1)
    for file, name in enumerate(history.main_names):
        assert (project.root / name).read_text() == text(file, expected) + "\n", history.events
