"""Random histories in which a branch adds, edits, moves and deletes files while main moves files and directories.

The model maps each file's number to its path and version. Merging copies entries of that map, so the test knows what is
merged without any diff.
"""

import random
import subprocess

import pytest

from synapse_git.merging import merged_branches
from tests.faults.scale import variants

FILES = 12


def text(number, edits, rewrites):
    return "".join(f"file {number}.{rewrites}, line {line}\n" for line in range(20)) + f"edit {edits}\n"


class History:
    """A random history of a branch and main, as a `git fast-import` stream.

    Attributes:
        states: The branch's files after each of its commits, starting with the base.
        merged: The index in ``states`` of the last merged commit.
    """

    def __init__(self, seed):
        self.chance = random.Random(seed)
        self.stream, self.events, self.expected = [], [], []
        self.main = {number: (f"dir{number % 3}/file{number}", 0, 0) for number in range(FILES)}
        self.main_commit = self.commit("main", self.main, None)
        self.states, self.commits = [dict(self.main)], [self.main_commit]
        self.merged, self.before_merge = 0, None
        self.untouched = self.chance.sample(range(FILES), FILES)
        self.moved_by_branch = set()
        self.chance.choice([self.add, self.delete])()
        on_branch = [self.add, self.delete, self.edit, self.move]
        on_main = [self.squash, self.rebase, self.revert, self.move_file, self.move_directory, self.rewrite]
        for _ in range(10):
            step = self.chance.choice(on_branch + on_main * 2)
            step()
            self.events.append(step.__name__)
            self.expected.append((self.commits[-1], self.main_commit, self.commits[self.merged]))

    def commit(self, branch, files, parent):
        mark = len(self.stream) + 1
        parts = [f"commit refs/heads/{branch}\nmark :{mark}\ncommitter T <t@example.invalid> {mark} +0000\n"]
        parts.append(f"data <<END\ncommit {mark}\nEND\n" + (f"from :{parent}\n" if parent else "") + "deleteall\n")
        for number, (path, *version) in files.items():
            parts.append(f"M 644 inline {path}\ndata <<END\n{text(number, *version)}END\n")
        self.stream.append("".join(parts) + f"\nget-mark :{mark}\n")
        return mark

    def on_branch(self, number, file):
        files = {key: value for key, value in (self.states[-1] | {number: file}).items() if value}
        self.states.append(files)
        self.commits.append(self.commit("topic", files, self.commits[-1]))

    def on_main(self):
        self.main_commit = self.commit("main", self.main, self.main_commit)

    def add(self):
        number = FILES + len(self.stream)
        self.on_branch(number, (f"dir{number % 3}/file{number}", 0, 0))

    def delete(self):
        self.on_branch(self.untouched.pop(), None)

    def edit(self):
        number = self.untouched.pop()
        self.on_branch(number, (self.states[-1][number][0], 1, 0))

    def move(self):
        """Rename a file on the branch, unless main has changed it. Main then leaves it in place until the merge."""
        number = self.untouched.pop()
        if self.main[number] == self.states[0][number]:
            self.moved_by_branch.add(number)
            self.on_branch(number, (f"renamed{number}", 0, 0))

    def apply(self, old, new):
        """Bring the branch's change into main, at the paths that main has given the files."""
        before, after = self.states[old], self.states[new]
        for number in before.keys() - after.keys():
            del self.main[number]
        for number, (path, edits, _) in after.items():
            if number not in before or path != before[number][0]:
                self.main[number] = after[number]
            elif edits != before[number][1]:
                self.main[number] = (self.main[number][0], edits, 0)
        self.on_main()

    def take(self, commits):
        if commits:
            self.before_merge = self.merged
            for index in commits:
                self.apply(self.merged, index)
                self.merged = index

    def squash(self):
        self.take(range(self.merged + 1, len(self.states))[-1:])

    def rebase(self):
        self.take(range(self.merged + 1, len(self.states)))

    def revert(self):
        if self.before_merge is not None:
            self.apply(self.merged, self.before_merge)
            self.merged, self.before_merge = self.before_merge, None

    def movable(self):
        waiting = {number for number in self.moved_by_branch if self.main[number] == self.states[0][number]}
        return sorted(self.main.keys() - waiting)

    def move_file(self):
        number = self.chance.choice(self.movable())
        self.main[number] = (f"moved{len(self.stream)}", *self.main[number][1:])
        self.before_merge = None
        self.on_main()

    def move_directory(self):
        directory = self.main[self.chance.choice(self.movable())][0].rpartition("/")[0]
        for number in self.movable():
            folder, _, name = self.main[number][0].rpartition("/")
            if folder == directory:
                self.main[number] = (f"dir{len(self.stream) + 3}/{name}", *self.main[number][1:])
        self.before_merge = None
        self.on_main()

    def rewrite(self):
        """On main, rewrite a file that the branch has added or deleted, so that Git cannot detect its rename."""
        if numbers := [number for number in self.main if (number in self.states[0]) != (number in self.states[-1])]:
            number = self.chance.choice(numbers)
            self.main[number] = (*self.main[number][:2], len(self.stream))
            self.before_merge = None
            self.on_main()


@pytest.mark.parametrize("seed", variants([*range(100)], short=[*range(12)]))
def test_files_moved_on_main_do_not_count_as_deleted_or_reverted(box, seed):
    history, root = History(seed), box.init()
    command = ["git", "-C", root, "fast-import", "--quiet", "--force"]
    done = subprocess.run(
        command, input="".join(history.stream), env=box.env, text=True, capture_output=True, check=True
    )
    ids = dict(enumerate(done.stdout.split(), 1))
    for step, (tip, main, last) in enumerate(history.expected, 1):
        assert merged_branches.merged_part(f"{root}/.git", ids[tip], ids[main]).last == ids[last], history.events[:step]


@pytest.mark.parametrize("later", ["true", "seq 100 130 >lib/debug.py"])
def test_a_deletion_conflicts_with_a_move_on_main(project, remote, later):
    project.commit("seq 30 >src/debug.py")
    project.sh("git push -q")
    project.branch("one", "git rm -q src/debug.py; git commit -qm remove; echo >one.txt")
    remote.colleague("git mv src lib")
    remote.colleague(later)
    before = project.at("one")
    assert (remote.land("one")["reason"], [*remote.branches()]) == ("conflict", ["main"])
    assert project.at("one") == before


def test_a_cache_in_an_older_format_is_ignored(project):
    project.branch("one")
    project.commit("echo >other.txt")
    main, tip, base = project.at("main one main^").split()
    cached = f'{{"format": 1, "answers": {{"{tip} {main}": ["{base}", "{tip}", false]}}}}'
    project.box.write(".git/synapse/merged.json", cached, cwd=project.root)
    assert not merged_branches.has_changes_of(f"{project.root}/.git", main, tip)
