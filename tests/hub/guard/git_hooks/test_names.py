"""Tests that changes are checked for any file name that Git accepts, whether staged or made by plumbing."""

import json
import os
import time
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, assume, example, given, settings
from hypothesis import strategies as st

from synapse_git.base import repo_paths
from synapse_git.client import hub_client
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from tests.faults.scale import times, variants
from tests.support.box import Box
from tests.support.hooking import allowed, claim, refused

Entry = tuple[str, int]
Tree = dict[bytes, Entry]

TREE = "wt:names"
HELD = {"agent": "bob", "task_id": "held"}
ODD = (
    b"HEAD",
    b"-n",
    b"--",
    b" lead",
    b"trail ",
    b"new\nline",
    b"tab\t",
    b'"q"',
    b"it's",
    b"[a]",
    b"*",
    b"a\\b",
    b":x",
    b"\xff",
)
HOSTILE = {
    "diff.ignoreSubmodules": "all",
    "diff.renames": "copies",
    "diff.external": "false",
    "diff.relative": "true",
    "diff.noprefix": "true",
    "status.relativePaths": "true",
    "core.quotePath": "true",
    "core.fsmonitor": "false",
    "core.ignoreStat": "true",
    "submodule.d.ignore": "all",
}
part = st.sampled_from(ODD) | st.binary(min_size=1, max_size=5)
# Use few names in few directories, so that a name is often a file in one tree and a directory in the other.
name = st.lists(st.sampled_from((b"d", b"e")), max_size=2).flatmap(
    lambda above: part.map(lambda last: b"/".join([*above, last]))
) | st.sampled_from((b"d", b"e", b"d/e"))
entry = st.tuples(st.sampled_from(("100644", "100755", "120000", "160000")), st.integers(0, 1))
trees = st.dictionaries(name, entry, max_size=5)


def _fits(path: bytes) -> bool:
    parts = path.lower().split(b"/")
    return b"\0" not in path and not {b"", b".", b"..", b".git", b"git~1"} & set(parts)


def _possible(tree: Tree) -> Tree:
    """Return the entries that one Git tree can hold: valid names, and no file that is also a directory."""
    above = {path.rsplit(b"/", count)[0] for path in tree for count in range(1, path.count(b"/") + 1)}
    return {path: found for path, found in tree.items() if _fits(path) and path not in above}


class Names:
    """A repository whose index and commits are built from generated trees, with a hub in which bob claims."""

    def __init__(self, box: Box) -> None:
        self.box = box
        self.root = box.init()
        for key, value in HOSTILE.items():
            box.done("git", "config", key, value, cwd=self.root)
        box.write(".gitmodules", '[submodule "d"]\n\tpath = d\n\turl = /nowhere\n', cwd=self.root)
        self.index = str(self.root / ".git/other-index")
        self.where = {"GIT_DIR": str(self.root / ".git"), "GIT_INDEX_FILE": self.index, "GIT_WORK_TREE": str(self.root)}
        self.env = box.env | self.where
        self.here = Checkout(str(self.root), self.where["GIT_DIR"], self.where["GIT_DIR"], {})
        self.blobs = [self.git("hash-object", "-w", "--stdin", stdin=text) for text in (b"one", b"two")]
        self.number = 0

    def git(self, *arguments: str, stdin: bytes = b"") -> str:
        return self.box.done("git", *arguments, cwd=self.root, env=self.where, stdin=stdin).strip()

    def stage(self, tree: Tree) -> None:
        self.git("read-tree", "--empty")
        lines = [f"{mode} {self.blobs[blob]}\t".encode() + path + b"\0" for path, (mode, blob) in tree.items()]
        ended = self.box.git("update-index", "-z", "--index-info", cwd=self.root, env=self.where, stdin=b"".join(lines))
        assume(ended.code == 0)  # some names are dangerous on some systems, and Git takes them on none

    def commit(self, tree: Tree, *parents: str) -> str:
        self.stage(tree)
        self.number += 1
        given = [*("-p", parent) for parent in parents]
        return self.git("commit-tree", *given, "-m", f"{self.number}", self.git("write-tree"))

    def hub(self, target: str, **fields: Any) -> dict[str, Any]:
        now = time.monotonic()
        with hub_client.connect(self.box.env, deadline=now + 10, start_deadline=now + 20) as line:
            body = json.dumps(fields).encode()
            found: dict[str, Any] = json.loads(
                line.ask("POST", target, [("Content-Type", "application/json")], body).body
            )
        return found

    def conflicts(self, paths: list[str]) -> set[str]:
        """Ask the guard which of ``paths`` another agent holds."""
        wire = [repo_paths.to_wire(path) for path in paths]
        told = self.hub("/v2/guard", agent="ana", worktree=TREE, paths=wire, action="commit")
        return {repo_paths.from_wire(path) for one in told["conflicts"] for path in one["changed"]}


@pytest.fixture
def names(box: Box) -> Names:
    return Names(box)


def _overlaps(path: str, held: str) -> bool:
    return held == path or path.startswith(held + "/") or held.startswith(path + "/")


@settings(
    max_examples=times(8, 300),
    deadline=None,
    database=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow, HealthCheck.filter_too_much],
)
@given(before=trees, after=trees, data=st.data())
@example(before={b"d": ("100644", 0)}, after={b"d/" + b"n" * 200: ("160000", 0), b"HEAD": ("120000", 1)}, data=None)
@example(before={b"d": ("160000", 0)}, after={b"d": ("160000", 1)}, data=None)
@example(before={}, after={b"/".join([b"d" * 200] * 20 + [b"f" * 76]): ("100644", 0), b"e": ("100644", 0)}, data=None)
def test_any_name_and_any_change_is_judged(names: Names, before: Tree, after: Tree, data: st.DataObject | None) -> None:
    """Every changed path is found, in the index and in the commit. Exactly the claimed paths conflict."""
    before, after = _possible(before), _possible(after)
    changed = {path for path in before | after if before.get(path) != after.get(path)}
    old = names.commit(before)
    names.git("update-ref", "--no-deref", "HEAD", old)
    names.stage(after)
    staged = changed_paths.staged(names.env, [])
    assert set(map(os.fsencode, staged.paths)) == changed
    made = names.commit(after, old)
    brought = changed_paths.brought_in(names.env, names.here, "HEAD", old, made)
    assert [set(map(os.fsencode, found)) for found in (staged.shared, *brought)] == [changed] * 3
    assume(changed)
    held = sorted(changed)[0] if data is None else data.draw(st.sampled_from(sorted(changed)) | name.filter(_fits))
    _assert_claim_conflicts(names, staged.paths, os.fsdecode(held))


def _assert_claim_conflicts(names: Names, staged: list[str], held: str) -> None:
    """Claim ``held`` for bob, assert that exactly the overlapping staged paths conflict, and release it."""
    told = names.hub("/v2/claim", **HELD, worktree=TREE, paths=[repo_paths.to_wire(held)])
    assert "reason" not in told, told
    assert names.conflicts(staged) == {path for path in staged if _overlaps(path, held)}
    names.hub("/v2/release", **HELD)


def test_a_path_too_long_to_claim_is_covered_by_its_directorys_claim(box: Box, repo: Path) -> None:
    """Git can store a longer path than a claim may have."""
    path = "d/" + "/".join(["n" * 200] * 30)
    blob = box.done("git", "hash-object", "-w", "--stdin", stdin=b"x").strip()
    box.done("git", "update-index", "-z", "--index-info", stdin=f"100644 {blob}\t{path}\0".encode())
    box.done("synapse-git", "claim", "-t", "t1", "d", agent="bob")
    ended = box.git("commit", "-qm", "x", agent="ana")
    assert ended.code == 1 and "SCOPE_CONFLICT" in ended.err, ended.text
    assert box.git("commit", "-qm", "x", agent="bob").code == 0


@pytest.mark.parametrize("direction", ["file to directory", "directory to file"])
def test_swapping_a_file_and_a_directory_conflicts_with_a_claim(box: Box, repo: Path, direction: str) -> None:
    """Both names of the change count, whichever of them is claimed."""
    if direction == "file to directory":
        claim(box, "bob", "src/b.py")
        box.done("git", "rm", "-q", "src/b.py")
        box.write("src/b.py/inner")
    else:
        claim(box, "bob", "src/b.py")
        box.done("git", "rm", "-rq", "src")
        box.write("src")
    box.done("git", "add", "-A")
    refused(box.git("commit", "-qm", "x", agent="ana"), "src/b.py")
    allowed(box.git("commit", "-qm", "x", agent="bob"))


AMBIGUOUS = ["HEAD", "--", "*", ":(top)x", "main", "@", ":", "refs/heads/main", "HEAD~1", "^x"]


@pytest.mark.parametrize("name", variants(AMBIGUOUS, short=AMBIGUOUS[:4]))
def test_names_that_look_like_revisions_or_pathspecs_are_plain_files(box: Box, repo: Path, name: str) -> None:
    box.write(name)
    box.write("free")
    box.done("git", "add", "-A")
    claim(box, "bob", name)
    ended = refused(box.git("commit", "-qm", "x", agent="ana"), name)
    assert "free" not in ended.err.split("Leave it out")[0]
    allowed(box.git("commit", "-qm", "x", agent="bob"))
    box.done("git", "--literal-pathspecs", "rm", "-q", "--", name)
    command = refused(box.git("commit", "-nqm", "x", agent="ana"), name).err.partition("Leave it out:  ")[2]
    box.write("free", "more")
    box.done("git", "add", "free")
    box.done("sh", "-c", command.splitlines()[0])
    assert box.done("git", "diff", "--cached", "--name-only") == "free\n"


def test_a_path_of_the_maximum_claim_length_is_guarded(box: Box, repo: Path) -> None:
    """The path has 4,096 bytes. No file system call accepts that length, but Git can store it."""
    path = "/".join(["d" * 200] * 20 + ["f" * 76])
    assert len(path) == 4096
    blob = box.done("git", "hash-object", "-w", "--stdin", stdin=b"x").strip()
    entry = f"100644 {blob}\t{path}\0100644 {blob}\tfree\0".encode()
    box.done("git", "update-index", "-z", "--index-info", stdin=entry)
    claim(box, "bob", path.rpartition("/")[0])
    refused(box.git("commit", "-qm", "x", agent="ana"))
    allowed(box.git("commit", "-qm", "x", agent="bob"))


def test_composed_and_decomposed_unicode_names_are_the_same_file(box: Box, repo: Path) -> None:
    """This holds with ``core.precomposeunicode``."""
    box.done("git", "config", "core.precomposeunicode", "true")
    claim(box, "bob", "cafe\u0301")
    box.write("caf\u00e9")
    box.done("git", "add", "-A")
    refused(box.git("commit", "-qm", "x", agent="ana"))
