"""Tests that every form of commit is checked against claims by the paths that it would really change."""

import os
import shutil
import time
from pathlib import Path

import pytest

from synapse_git.client import hub_client
from tests.support.box import Box
from tests.support.hooking import allowed, claim, picture, refused
from tests.support.waiting import until


@pytest.fixture
def held(box: Box, repo: Path) -> Path:
    """A guarded repository in which bob holds ``src/b.py``."""
    claim(box, "bob", "src/b.py")
    return repo


def _edit(box: Box, *paths: str, text: str = "changed\n") -> None:
    for path in paths:
        box.write(path, text)


@pytest.mark.parametrize(
    "form",
    [
        ["-qam", "x"],
        ["-qm", "x", "src/b.py"],
        ["-qm", "x", "-o", "src/b.py"],
        ["-qm", "x", "-i", "src/a.py", "src/b.py"],
        ["-n", "-qam", "x"],
        ["-q", "--amend", "--no-edit", "-a"],
        ["-qam", "fixup! base"],
        ["-q", "--fixup", "HEAD", "-a"],
        ["-q", "--squash", "HEAD", "-a", "-m", "x"],
        ["-q", "-C", "HEAD", "-a"],
    ],
    ids=" ".join,
)
def test_a_held_path_is_refused_however_it_is_committed(box: Box, held: Path, form: list[str]) -> None:
    """Every form of git commit is judged by the index it would commit."""
    _edit(box, "src/a.py", "src/b.py")
    refused(box.git("commit", *form, agent="ana"), "src/b.py")
    allowed(box.git("commit", *form, agent="bob"))


def test_staged_paths_that_are_not_committed_are_not_judged(box: Box, held: Path) -> None:
    """``commit PATH`` is judged by PATH alone. With ``-i``, the commit also includes the staged files."""
    _edit(box, "src/a.py", "src/b.py")
    box.done("git", "add", "src/b.py")
    allowed(box.git("commit", "-qm", "x", "src/a.py", agent="ana"))
    _edit(box, "src/a.py", text="again\n")
    refused(box.git("commit", "-qm", "x", "-i", "src/a.py", agent="ana"), "src/b.py")


def test_an_amended_message_changes_no_path(box: Box, held: Path) -> None:
    """Rewording and empty commits touch nobody's files."""
    allowed(box.git("commit", "-q", "--amend", "-m", "reworded", agent="ana"))
    allowed(box.git("commit", "-q", "--allow-empty", "-m", "empty", agent="ana"))


def test_the_first_commit_is_judged(box: Box, repo: Path) -> None:
    """Without a HEAD, everything in the index is new. The advice to unstage a path must work without a HEAD."""
    box.cwd = repo.parent / "fresh"
    box.done("git", "init", "-q", box.cwd, cwd=repo)
    allowed(box.synapse("install"))
    claim(box, "bob", "held.txt")
    _edit(box, "held.txt", "free.txt")
    box.done("git", "add", ".")
    ended = refused(box.git("commit", "-qm", "x", agent="ana"), "held.txt")
    assert "git rm --cached -- held.txt" in ended.err
    box.done("git", "rm", "-q", "--cached", "held.txt")
    allowed(box.git("commit", "-qm", "x", agent="ana"))


@pytest.mark.parametrize("change", ["delete", "mode", "symlink", "rename", "rename-into", "gitlink"])
def test_every_kind_of_change_counts(box: Box, held: Path, change: str) -> None:
    """This covers deletions, changes of mode and type, both names of a rename, and submodules."""
    if change == "delete":
        box.done("git", "rm", "-q", "src/b.py")
    elif change == "mode":
        (held / "src/b.py").chmod(0o755)
    elif change == "symlink":
        (held / "src/b.py").unlink()
        (held / "src/b.py").symlink_to("a.py")
    elif change == "rename":
        box.done("git", "mv", "src/b.py", "elsewhere.py")
    elif change == "rename-into":
        claim(box, "bob", "pkg", task="t2")
        (held / "pkg").mkdir()
        box.done("git", "mv", "src/a.py", "pkg/a.py")
    else:
        box.done("git", "rm", "-q", "src/b.py")
        box.done("git", "init", "-q", "src/b.py")
        box.done("git", "commit", "-q", "--allow-empty", "-m", "inner", cwd=held / "src/b.py")
        box.done("git", "-c", "advice.addEmbeddedRepo=false", "add", "src/b.py")
    box.done("git", "-c", "advice.addEmbeddedRepo=false", "add", "-A")
    refused(box.git("commit", "-qm", "x", agent="ana"), "pkg/a.py" if change == "rename-into" else "src/b.py")


def test_a_submodule_that_git_is_told_to_ignore_still_counts(box: Box, repo: Path) -> None:
    """The guard judges what the commit records, even if Git's configuration hides the change."""
    seed = box.init("seed")
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", seed, "lib")
    box.done("git", "commit", "-qm", "sub")
    claim(box, "bob", "lib")
    box.done("git", "config", "submodule.lib.ignore", "all")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x", cwd=repo / "lib")
    box.done(
        "git",
        "update-index",
        "--cacheinfo",
        f"160000,{box.done('git', 'rev-parse', 'HEAD', cwd=repo / 'lib').strip()},lib",
    )
    refused(box.git("commit", "-qm", "x", agent="ana"), "lib")


def test_paths_in_a_submodule_are_checked_against_the_superprojects_claims(box: Box, repo: Path) -> None:
    """A claim made from the superproject covers the file that a commit inside the submodule changes."""
    seed = box.init("seed")
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", seed, "lib")
    box.done("git", "commit", "-qm", "sub")
    allowed(box.synapse("install", cwd=repo / "lib"))
    claim(box, "bob", "lib/src/b.py")
    claim(box, "bob", "src/a.py", task="t2")
    box.cwd = repo / "lib"
    _edit(box, "src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    _edit(box, "src/b.py")
    refused(box.git("commit", "-qam", "x", agent="ana"), "lib/src/b.py")
    allowed(box.synapse("install", "--agent", "bob"))
    allowed(box.git("commit", "-qam", "x"))


def test_intent_to_add_is_not_yet_a_change(box: Box, held: Path) -> None:
    """A path that Git would leave out of the commit is not judged."""
    claim(box, "bob", "new.txt", task="t2")
    _edit(box, "new.txt", "src/a.py")
    box.done("git", "add", "-N", "new.txt")
    box.done("git", "add", "src/a.py")
    allowed(box.git("commit", "-qm", "x", agent="ana"))
    box.done("git", "add", "new.txt")
    refused(box.git("commit", "-qm", "x", agent="ana"), "new.txt")


@pytest.mark.parametrize(
    "name",
    [
        "日本語.md",
        "with space",
        "it's",
        "new\nline",
        'quo"te',
        "-dash",
        "back\\slash",
        "*",
        "\udcff\udcfe",
        " lead",
        "tab\t",
    ],
)
def test_unusual_file_names_can_be_claimed_and_are_guarded(box: Box, repo: Path, name: str) -> None:
    """Another agent's commit of the claimed file is refused, and the holder's commit is allowed."""
    file = os.fsencode(repo / "odd") + b"/" + os.fsencode(name)
    os.mkdir(repo / "odd")
    with open(file, "w") as stream:
        stream.write("x")
    ended = box.synapse("claim", "-t", "t1", "--", b"odd/" + os.fsencode(name), agent="bob")
    assert ended.code == 0, ended.text
    box.done("git", "add", "-A")
    refused(box.git("commit", "-qm", "x", agent="ana"))
    allowed(box.git("commit", "-qm", "x", agent="bob"))


@pytest.mark.parametrize("where", ["", "src"])
def test_the_advised_unstage_command_works_as_printed(box: Box, repo: Path, where: str) -> None:
    """It works from the current directory, and for a file name that needs shell quoting."""
    claim(box, "bob", "it's $HOME.txt")
    _edit(box, "it's $HOME.txt", "src/a.py")
    box.done("git", "add", "-A")
    ended = refused(box.git("commit", "-qm", "x", agent="ana", cwd=repo / where))
    command = next(line.partition(":  ")[2] for line in ended.err.splitlines() if line.startswith("Leave it out:"))
    box.done("sh", "-c", command, cwd=repo / where)
    allowed(box.git("commit", "-qm", "x", agent="ana"))


def test_claims_ignore_case_with_core_ignorecase(box: Box, repo: Path) -> None:
    """The advice to unstage the file uses Git's spelling of the name."""
    box.done("git", "config", "core.ignorecase", "true")
    claim(box, "bob", "DOCS/Guide.MD")
    _edit(box, "docs/guide.md")
    box.done("git", "add", "-A")
    ended = refused(box.git("commit", "-qm", "x", agent="ana"), "docs/guide.md")
    assert "git restore --staged -- docs/guide.md" in ended.err


def test_a_commit_from_a_subdirectory_is_judged_by_its_own_worktrees_claims(box: Box, held: Path) -> None:
    box.done("git", "config", "diff.relative", "true")
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    box.cwd = held.parent / "linked"
    _edit(box, "src/b.py")
    allowed(box.git("commit", "-qam", "x", agent="ana", cwd=box.cwd / "docs"))
    claim(box, "bob", "src/b.py", task="t2")
    _edit(box, "src/b.py", text="more\n")
    refused(box.git("commit", "-qam", "x", agent="ana", cwd=box.cwd / "docs"), "src/b.py")


def test_a_commit_of_thousands_of_files_is_checked_to_the_last_file(box: Box, held: Path) -> None:
    claim(box, "bob", "many/zzz", task="t2")
    for number in range(3000):
        _edit(box, f"many/{'n' * 80}{number}")
    _edit(box, "many/zzz")
    box.done("git", "add", "many")
    refused(box.git("commit", "-qm", "x", agent="ana"), "many/zzz")
    box.done("git", "rm", "-q", "--cached", "many/zzz")
    allowed(box.git("commit", "-qm", "x", agent="ana"))


def test_a_refusal_leaves_index_files_and_locks_unchanged(box: Box, held: Path) -> None:

    def found() -> tuple[str, set[str], dict[str, tuple[str, str]]]:
        everything = picture(held)
        files = {name: entry for name, entry in everything.items() if not name.startswith(".git/")}
        names = {name for name in everything if "/objects/" not in name}
        return box.done("git", "ls-files", "-s"), names, files

    _edit(box, "src/a.py", "src/b.py")
    box.done("git", "add", "src/b.py")
    refused(box.git("commit", "-m", "x", agent="ana"), "src/b.py")
    before = found()
    for form in (["-m", "x"], ["-am", "x"], ["-m", "x", "--", "src/b.py"], ["-nm", "x"]):
        refused(box.git("commit", *form, agent="ana"), "src/b.py")
        assert found() == before
    assert not [name for name in before[1] if name.endswith(".lock")]
    allowed(box.git("commit", "-qm", "x", agent="bob"))


def test_a_shared_claim_applies_in_every_worktree(box: Box, repo: Path) -> None:
    allowed(box.synapse("claim", "--shared", "-t", "t1", "--", "src/b.py", agent="bob"))
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    for cwd in (repo, repo.parent / "linked"):
        box.write("src/b.py", cwd=cwd)
        refused(box.git("commit", "-qam", "x", agent="ana", cwd=cwd), "src/b.py")


def test_an_index_chosen_through_the_environment_is_the_one_checked(box: Box, held: Path) -> None:
    """GIT_INDEX_FILE names the index that Git commits."""
    elsewhere = {"GIT_INDEX_FILE": str(held.parent / "index")}
    box.done("git", "read-tree", "HEAD", env=elsewhere)
    _edit(box, "src/b.py", "src/a.py")
    box.done("git", "add", "src/a.py", env=elsewhere)
    box.done("git", "add", "src/b.py")
    allowed(box.git("commit", "-qm", "x", agent="ana", env=elsewhere))
    box.done("git", "add", "src/b.py", env=elsewhere)
    refused(box.git("commit", "-qm", "x", agent="ana", env=elsewhere), "src/b.py")


def test_claims_do_not_apply_to_a_copy_of_the_repository(box: Box, held: Path) -> None:
    copy = held.parent / "copy"
    shutil.copytree(held, copy, ignore=shutil.ignore_patterns("copies"))
    box.write("src/b.py", cwd=copy)
    allowed(box.git("commit", "-qam", "x", agent="ana", cwd=copy))
    _edit(box, "src/b.py")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")


def test_the_default_agent_of_a_worktree_commits_under_its_name(box: Box, held: Path) -> None:
    """After `install --agent bob`, a commit that names no agent is bob's."""
    allowed(box.synapse("install", "--agent", "bob"))
    _edit(box, "src/b.py")
    allowed(box.git("commit", "-qam", "x"))
    _edit(box, "src/b.py", text="again\n")
    refused(box.git("commit", "-qam", "x", agent="ana"))
    for copy in ("synapse/agent", "synapse.agent"):
        (held / ".git" / copy).write_bytes(b"")
    ended = box.git("commit", "-qam", "x")
    assert ended.code != 0 and "synapse-git install --agent NAME" in ended.err, ended.text
    allowed(box.synapse("install", "--agent", "bob"))
    allowed(box.git("commit", "-qam", "x"))


def test_an_invalid_agent_name_is_refused(box: Box, held: Path) -> None:
    """Nobody can commit under a name that the hub would reject."""
    _edit(box, "src/a.py")
    ended = box.git("commit", "-qam", "x", env={"SYNAPSE_AGENT": "two\nlines"})
    assert ended.code == 1
    assert "SYNAPSE_AGENT" in ended.err


def test_the_advised_unstage_command_handles_unprintable_names(box: Box, repo: Path) -> None:
    """Run as printed, the command unstages every claimed file."""
    names = [b"src/odd\nname", b"src/it's \xff", "src/\N{SNOWMAN}\x01".encode(), b"src/plain"]
    for name in names:
        Path(os.fsdecode(os.fsencode(repo) + b"/" + name)).write_text("x\n")
    claim(box, "bob", "src")
    box.done("git", "add", ".")
    ended = refused(box.git("commit", "-qm", "x", agent="ana"))
    hint = next(line for line in ended.err.splitlines() if line.startswith("Leave it out:"))
    box.done("bash", "-c", hint.partition(":")[2])
    assert box.done("git", "diff", "--cached", "--name-only") == ""


def test_a_commit_extends_the_only_claim_in_the_repository(box: Box, repo: Path) -> None:
    """With no other holder, the commit needs no check. But its author's lease must not run out."""
    box.write("src/a.py", "changed before the claim, so that the watcher extends nothing\n")
    box.done("git", "add", "src/a.py")
    box.done("synapse-git", "claim", "src/a.py", "--ttl", "60s", agent="ana")
    (granted,) = hub_client.claims(box.env)
    time.sleep(16)  # a lease is extended only once a quarter of it has passed
    box.done("git", "commit", "-qm", "Change a", agent="ana")
    until(lambda: hub_client.claims(box.env)[0]["lease_expires_at"] > granted["lease_expires_at"] + 15)
