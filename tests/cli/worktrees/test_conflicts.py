"""`conflicts` reports what would conflict if it were merged now, and changes nothing."""

import os
import shutil
from pathlib import Path

import pytest

from tests.support.box import PROGRAMS, Box
from tests.support.hooking import picture

TEXT = "".join(f"line {number}\n" for number in range(1, 31))


@pytest.fixture(scope="module")
def _three(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A repository with two committed text files, which each test copies."""
    with Box(tmp_path_factory.mktemp("three")) as box:
        box.cwd = root = box.init("main")
        box.write("a.txt", TEXT)
        box.write("b.txt", TEXT)
        box.done("git", "add", ".")
        box.done("git", "commit", "-qm", "texts")
    return root


@pytest.fixture
def three(box: Box, _three: Path) -> Box:
    """A repository with three worktrees: main, ana and ben."""
    box.cwd = box.copy(_three, "main")
    for name in ("ana", "ben"):
        box.done("git", "worktree", "add", "-q", "-b", name, f"../{name}")
    return box


def edit(box: Box, where: str, path: str, line: int, text: str = "") -> None:
    """Change one line in the worktree ``where``."""
    file = box.cwd.parent / where / path
    file.write_text(file.read_text().replace(f"line {line}\n", f"{text or where}\n"))


def commit(box: Box, where: str) -> None:
    box.done("git", "add", "-A", cwd=box.cwd.parent / where)
    box.done("git", "commit", "-qm", "work", cwd=box.cwd.parent / where)


def test_edits_of_the_same_line_in_two_worktrees_conflict(three: Box) -> None:
    """Ana's edit is committed. Ben's is not, and his file has two more lines above it. The checkout is not changed."""
    edit(three, "ana", "a.txt", 10)
    commit(three, "ana")
    edit(three, "ben", "a.txt", 2, "two\nmore\nlines")
    edit(three, "ben", "a.txt", 10)
    three.write("new.txt", "ana\n", cwd=three.cwd.parent / "ana")
    three.write("new.txt", "ben\n", cwd=three.cwd.parent / "ben")
    before = picture(three.cwd)
    ended = three.synapse("conflicts")
    assert ended.code == 1
    assert ended.out.splitlines() == [
        "ana and ben conflict in 2 files",
        "  a.txt, line 10 (12 in ben): both change the same or adjacent lines",
        "  new.txt: both add this file",
        "  Whoever merges second resolves it.",
        "",
        "1 other worktree or branch merges cleanly",
    ]
    assert picture(three.cwd) == before


def test_edits_far_apart_in_one_file_merge_cleanly(three: Box) -> None:
    edit(three, "ana", "a.txt", 3)
    edit(three, "ben", "a.txt", 20)
    ended = three.synapse("conflicts")
    assert (ended.code, ended.out) == (0, "All 3 worktrees and branches merge cleanly\n")


def test_a_conflict_with_main_is_not_blamed_on_another_branch(three: Box) -> None:
    """Ana and main have changed the same line, and Ben has merged main. Each side has its own line numbers."""
    edit(three, "ana", "a.txt", 10)
    edit(three, "main", "a.txt", 1, "two\nlines")
    edit(three, "main", "a.txt", 10)
    commit(three, "main")
    three.done("git", "merge", "-q", "main", cwd=three.cwd.parent / "ben")
    edit(three, "ben", "a.txt", 10, "ben")
    found = three.synapse("conflicts", "--json").json()
    (conflict,) = found["conflicts"]
    assert [side["branch"] for side in conflict["sides"]] == ["ana", "main"]
    assert conflict["files"] == [{"path": "a.txt", "kind": "changed", "lines": [[[10, 10]], [[11, 11]]]}]
    assert "once the work is committed: git -C ../ana merge main" in three.synapse("conflicts").out


def test_branches_without_a_worktree_are_compared_too(three: Box) -> None:
    """Recent local branches are the default. --refs selects other refs, and --only keeps one branch's conflicts."""
    edit(three, "ana", "a.txt", 10)
    edit(three, "ben", "b.txt", 10)
    commit(three, "ben")
    three.done("git", "worktree", "remove", "../ben")
    three.done("git", "update-ref", "refs/pull/7/head", "ben")
    edit(three, "ana", "b.txt", 10)
    edit(three, "main", "b.txt", 10)

    def pairs(*options: str) -> list[list[str]]:
        found = three.synapse("conflicts", "--json", *options).json()
        return [[side["branch"] for side in one["sides"]] for one in found["conflicts"]]

    assert pairs() == [["main", "ana"], ["main", "ben"], ["ana", "ben"]]
    assert pairs("--refs", "refs/pull", "--only", "pull/7") == [["main", "pull/7/head"], ["ana", "pull/7/head"]]
    assert pairs("--only", "pull/7") == []
    mistyped = three.synapse("conflicts", "--only", "anna")
    assert mistyped.code == 2 and "no branch here is called anna" in mistyped.err


def test_squashed_and_stacked_branches_do_not_conflict(three: Box) -> None:
    """One branch was squashed into main, and another continues from an earlier branch."""
    edit(three, "ana", "a.txt", 10)
    commit(three, "ana")
    three.done("git", "merge", "-q", "--squash", "ana")
    commit(three, "main")
    edit(three, "ben", "b.txt", 5)
    commit(three, "ben")
    three.done("git", "branch", "-q", "later", "ben")
    edit(three, "ben", "b.txt", 5)
    (three.cwd.parent / "ben/b.txt").write_text("ben went on\n")
    assert three.synapse("conflicts").code == 0


def test_a_side_that_cannot_be_compared_is_not_called_clean(three: Box) -> None:
    """One worktree has an unfinished merge, and one branch has an unrelated history."""
    edit(three, "ana", "a.txt", 10)
    commit(three, "ana")
    edit(three, "ben", "a.txt", 10)
    commit(three, "ben")
    assert three.git("merge", "ana", cwd=three.cwd.parent / "ben").code == 1
    three.done("git", "checkout", "-q", "--orphan", "apart")
    three.done("git", "commit", "-qm", "another beginning")
    three.done("git", "checkout", "-q", "main")
    ended = three.synapse("conflicts")
    assert ended.code == 4
    assert "ben: it is in the midst of a merge or rebase" in ended.out
    assert "apart: refusing to merge unrelated histories" in ended.out


def test_merge_drivers_are_not_run(three: Box) -> None:
    """Merge drivers may change files in the checkout."""
    three.done("git", "config", "merge.lock.driver", f"touch {three.home}/ran")
    three.write(".gitattributes", "a.txt merge=lock\n")
    commit(three, "main")
    edit(three, "ana", "a.txt", 10)
    edit(three, "main", "a.txt", 10)
    commit(three, "main")
    assert three.synapse("conflicts").code == 0
    assert not (three.home / "ran").exists()


def test_line_endings_that_git_converts_cause_no_conflict(three: Box) -> None:
    """The file has CRLF in the worktree, and LF in commits."""
    three.done("git", "config", "core.autocrlf", "true")
    edit(three, "ana", "a.txt", 3)
    file = three.cwd.parent / "ben/a.txt"
    file.write_bytes(file.read_bytes().replace(b"line 20", b"ben").replace(b"\n", b"\r\n"))
    assert three.synapse("conflicts").code == 0


def test_the_agents_on_each_side_are_named_if_a_hub_runs(three: Box) -> None:
    """`conflicts` does not start a hub for this."""
    edit(three, "ana", "a.txt", 10)
    edit(three, "ben", "a.txt", 10)
    assert three.synapse("conflicts").code == 1 and not three.hub_pid()
    for name in ("ana", "ben"):
        three.done("synapse-git", "claim", "a.txt", agent=f"{name}-1", cwd=three.cwd.parent / name)
    out = three.synapse("conflicts", agent="ana-1").out
    assert "ana (with ana-1) and ben (with ben-1) conflict in 1 file" in out
    assert "agree now: synapse-git send --to ben-1 TEXT" in out
    three.done("synapse-git", "claim", "b.txt", cwd=three.cwd.parent / "ben")
    assert "you" in three.synapse("conflicts").out.partition("ben (with ")[2].partition(")")[0]


def test_unusual_files_are_compared_without_leaving_temporary_files(three: Box) -> None:
    """A file replaces a directory, names need quoting, and a sparse file is larger than memory."""
    (scratch := three.home / "tmp").mkdir()
    for number, name in enumerate(("ana", "ben")):
        root = three.cwd.parent / name
        three.write('"odd\\\n.txt', name, cwd=root)
        os.truncate(three.write("huge", cwd=root), (1 << 40) + number)
        (root / "link").symlink_to(name)
    shutil.rmtree(three.cwd.parent / "ana/docs")
    three.write("../ana/docs")
    ended = three.run(PROGRAMS / "synapse-git", "conflicts", "--json", env={"TMPDIR": str(scratch)})
    (conflict,) = ended.json()["conflicts"]
    assert [file["path"] for file in conflict["files"]] == ['"odd\\\n.txt', "huge", "link"]
    assert not [*scratch.iterdir()]
