"""A fetch that the user has not asked for leaves her view of the remote alone, and nothing behind."""

import os
import signal
import subprocess

import psutil
import pytest

from tests.hub.team.hosts import pair
from tests.support.waiting import until

PICTURE = "boat.png"
PATIENCE_S = 60


@pytest.fixture
def team(box, tmp_path):
    with pair(box, tmp_path, "--edits", "warn") as (ana, bob):
        push(ana, PICTURE, "\0boat")
        bob.done("git", "pull", "-q")
        yield ana, bob


def push(host, path, text):
    host.write(path, text)
    host.done("git", "add", path)
    host.done("git", "commit", "-qm", "change")
    host.done("git", "push", "-qu", "origin", "HEAD")


def refs(host, folder):
    return host.done("git", "for-each-ref", folder).splitlines()


def note(host, path):
    """Claim and release ``path``, and return the notes."""
    claimed = host.synapse("claim", path)
    assert claimed.code == 0, claimed.text
    host.done("synapse-git", "release")
    return claimed.err


def start_wait(host, path):
    words = ["synapse-git", "claim", path, "--wait", "100"]
    return subprocess.Popen(words, env=host.env, cwd=host.cwd, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


def test_a_push_with_a_lease_still_spares_a_colleagues_commit(team):
    ana, bob = team
    push(ana, PICTURE, "\0blue")
    bob.done("git", "commit", "-q", "--amend", "-m", "reworded")
    assert "origin/main has a newer version" in note(bob, PICTURE)
    assert "stale info" in bob.git("push", "--force-with-lease").err


@pytest.mark.parametrize(
    "refspec",
    ["+refs/heads/*:refs/remotes/elsewhere/*", "+refs/heads/other:refs/remotes/origin/other", "+refs/*:refs/*"],
)
def test_the_clones_own_refspecs_neither_hide_the_news_nor_move_a_ref(team, refspec):
    ana, bob = team
    push(ana, PICTURE, "\0blue")
    bob.done("git", "config", "remote.origin.fetch", refspec)
    bob.done("git", "update-ref", "--no-deref", "-d", "refs/remotes/origin/main")
    before = refs(bob, "refs")
    assert "newer version of boat.png" in note(bob, PICTURE)
    assert sorted(refs(bob, "refs")) == sorted(before + refs(bob, "refs/prefetch"))


@pytest.mark.parametrize("place", [".", "../linked"])
def test_an_ordinary_fetch_of_a_rewound_main_outdates_the_prefetch(team, place):
    """That fetch moves no ref, since the clone has never seen the dropped commit."""
    ana, bob = team
    bob.done("git", "worktree", "add", "-q", "--detach", "../linked")
    push(ana, "src/a.py", "new\n")
    note(bob, PICTURE)
    assert "origin/main has a newer version" in note(bob, "src/a.py")
    ana.done("git", "push", "-qf", "origin", "HEAD~:main")
    bob.done("git", "-C", place, "fetch", "-q")
    assert "origin/main has" not in note(bob, "src/a.py")
    assert "origin/main has" not in note(bob, PICTURE)
    assert len(refs(bob, "refs/prefetch")) == 1


def test_a_waits_fetch_proves_the_merge_and_the_printed_command_pulls_it(team):
    ana, bob = team
    ana.done("git", "switch", "-qc", "login")
    ana.done("synapse-git", "claim", "src/a.py", "--until-merged")
    push(ana, "src/a.py", "new\n")
    # A push to the URL moves no ref in Ana's clone, so her hub does not see the merge.
    url = ana.done("git", "remote", "get-url", "origin").strip()
    ana.done("git", "push", "-q", url, "HEAD:main")
    before = refs(bob, "refs/remotes")
    with start_wait(bob, "src/a.py") as wait:
        said = wait.communicate()[1].decode()
    assert wait.returncode == 0 and refs(bob, "refs/remotes") == before and said.count("git pull") == 1
    bob.done("sh", "-c", said.partition("before you edit: ")[2].splitlines()[0])
    assert (bob.cwd / "src/a.py").read_text() == "new\n"


@pytest.mark.parametrize("end", ["release", signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_a_download_ends_with_its_wait_and_leaves_no_pack(team, end):
    ana, bob = team
    push(ana, "docs/big", os.urandom(500_000).hex())
    ana.done("synapse-git", "claim", "src/a.py", "--until-merged")
    bob.done("git", "config", "--global", "fetch.unpackLimit", "1")
    stalling = bob.write("../stalling", '#!/bin/sh\n"$@" | head -c 200000\nsleep 600\n')
    stalling.chmod(0o755)
    bob.done("git", "config", "--global", "uploadpack.packObjectsHook", stalling)
    of_another_fetch = bob.write(".git/objects/pack/tmp_pack_others", "")

    def packs():
        return set(of_another_fetch.parent.glob("tmp_*"))

    with start_wait(bob, "src/a.py") as wait:
        until(lambda: len(packs()) == 2, PATIENCE_S)
        started = psutil.Process(wait.pid).children(recursive=True)
        if end == "release":
            ana.done("synapse-git", "release", "--all")
        else:
            wait.send_signal(end)
        said = wait.communicate(timeout=PATIENCE_S)[1].decode()
    until(lambda: not any(map(is_running, started)), PATIENCE_S)
    assert packs() == {of_another_fetch} and "not fetched" not in said
    assert ("git pull --no-rebase origin main" in said) == (end == "release")


def is_running(process):
    try:
        return process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False
