"""`claim` names a newer version on the base, and fetches the base only where it should."""

import subprocess
import threading

import pytest

from synapse_git.cli.claims import base_fetch
from synapse_git.cli.common.context import Context
from synapse_git.repo import git
from tests.hub.team.hosts import pair
from tests.support.waiting import until

REPORTED_S = 40
PICTURE = "art/big boat.png"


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


def fetched(host):
    return host.done("git", "for-each-ref", "refs/prefetch", "refs/remotes", "refs/tags")


def test_a_picture_is_fetched_for_and_the_printed_command_gets_it(team):
    ana, bob = team
    assert "newer" not in bob.synapse("claim", PICTURE).err
    push(ana, "src/a.py", "new\n")
    ana.done("git", "push", "-q", "origin", "HEAD:refs/heads/other", "HEAD:refs/tags/v1")
    (bob.cwd / ".git/FETCH_HEAD").unlink()
    assert "newer" not in bob.synapse("claim", "art").err
    assert "other" not in fetched(bob) and "v1" not in fetched(bob) and not (bob.cwd / ".git/FETCH_HEAD").exists()

    claimed = bob.synapse("claim", "src")
    assert claimed.code == 0 and "origin/main has a newer version of src/a.py" in claimed.err
    bob.done("sh", "-c", claimed.err.partition("before you edit: ")[2].splitlines()[0])
    assert "newer" not in bob.synapse("claim", "src").err


def test_only_a_file_that_git_cannot_merge_causes_a_fetch(team):
    ana, bob = team
    push(ana, "src/a.py", "new\n")
    before = fetched(bob)
    bob.done("synapse-git", "claim", "src")
    bob.done("env", "SYNAPSE_EMBEDDED=1", "synapse-git", "claim", PICTURE)
    assert fetched(bob) == before
    bob.write(".gitattributes", "a.py -merge\n")
    assert "newer version of src/a.py" in bob.synapse("claim", "src/a.py").err


@pytest.mark.parametrize(
    "setting", ["remote.origin.uploadpack", "core.sshCommand", "credential.https://host.invalid.helper"]
)
def test_no_fetch_if_the_repository_names_a_program_for_it(team, setting):
    ana, bob = team
    push(ana, "src/a.py", "new\n")
    before = fetched(bob)
    bob.done("git", "config", setting, "git-upload-pack")
    claimed = bob.synapse("claim", PICTURE)
    assert claimed.code == 0 and "name a program for fetching" in claimed.err and fetched(bob) == before
    bob.done("git", "config", "--unset", setting)
    bob.done("git", "config", "--global", setting, "git-upload-pack")
    assert "not fetched" not in bob.synapse("claim", PICTURE).err and fetched(bob) != before


@pytest.mark.parametrize(
    ("key", "value", "is_fetched"),
    [
        ("core.sshCommand", "\nfalse", False),
        ("credential.helper", "\nfalse", False),
        ("remote.other.url", "helper::address", False),
        ("url.helper::address.insteadOf", "unused:", False),
        ("credential.helper", "", True),
        ("url.https://host.invalid/.insteadOf", "unused:", True),
    ],
)
def test_the_value_of_a_setting_decides_whether_it_names_a_program(team, key, value, is_fetched):
    ana, bob = team
    push(ana, "src/a.py", "new\n")
    before = fetched(bob)
    bob.done("git", "config", key, value)
    bob.done("synapse-git", "claim", PICTURE)
    assert (fetched(bob) != before) == is_fetched


def test_a_slow_fetch_is_given_up_and_the_claim_stays(team):
    _, bob = team
    bob.done("git", "config", "--global", "remote.origin.uploadpack", "sleep 600 #")
    claimed = bob.synapse("claim", PICTURE)
    assert claimed.code == 0 and "origin/main was not fetched (no answer within 5 s)" in claimed.err


def test_a_squashed_version_is_not_newer_on_either_machine(team):
    ana, bob = team
    ana.done("git", "switch", "-qc", "blue")
    push(ana, PICTURE, "\0blue")
    until(lambda: "branch blue on a has a newer version" in bob.synapse("claim", PICTURE).err, REPORTED_S)
    push(bob, PICTURE, "\0blue")
    assert "newer" not in bob.synapse("claim", PICTURE).err
    bob.done("synapse-git", "release")
    assert "origin/main has" not in ana.synapse("claim", PICTURE).err
    ana.done("synapse-git", "release")
    # Without the merge in his checkout, Bob is sent to the base, and not to the merged branch.
    bob.done("git", "reset", "-q", "--hard", "HEAD~")
    notes = bob.synapse("claim", PICTURE).err
    assert "origin/main has a newer version" in notes and "branch blue" not in notes


def test_a_colleagues_new_file_with_a_space_in_its_name_is_newer(team):
    ana, bob = team
    ana.write("new file", "draft\n")
    ana.done("git", "add", "new file")
    until(lambda: "has a newer version of new file" in bob.synapse("claim", "new file").err, REPORTED_S)


def test_outside_a_team_the_local_base_counts(place):
    place.done("git", "branch", "work")
    place.write("src/a.py")
    place.done("git", "commit", "-qam", "change")
    place.done("git", "switch", "-q", "work")
    assert "newer" not in place.synapse("claim", "src/b.py").err
    assert "newer version of src/a.py. Get it before you edit: git merge main" in place.synapse("claim", "src").err


@pytest.mark.parametrize("verb", ["claim", "check"])
def test_a_wait_fetches_only_for_a_claim_that_ends_with_a_merge(team, verb):
    ana, bob = team
    push(ana, "docs/r.md", "new\n")
    before = fetched(bob)
    ana.done("synapse-git", "claim", "src/b.py")
    ana.done("synapse-git", "claim", "src/a.py", "--until-merged")
    assert bob.synapse(verb, "src/b.py", "--wait", "3").code == 1
    assert bob.run("env", "SYNAPSE_EMBEDDED=1", "synapse-git", verb, "src/a.py", "--wait", "3").code == 1
    assert fetched(bob) == before
    words = ["synapse-git", verb, "src/a.py", "--wait", "50"]
    with subprocess.Popen(words, env=bob.env, cwd=bob.cwd, stdout=subprocess.DEVNULL) as wait:
        until(lambda: fetched(bob) != before)
        ana.done("synapse-git", "release", "--all")
    assert wait.returncode == 0


def test_a_wait_stops_fetching_after_three_failures(team, monkeypatch, capsys):
    ana, bob = team
    ana.done("synapse-git", "claim", "src/a.py", "--until-merged")
    bob.done("git", "config", "--global", "remote.origin.uploadpack", "false")
    monkeypatch.setattr(base_fetch, "_INTERVAL_S", 0.01)
    monkeypatch.setattr("os.environ", bob.env)
    context = Context(bob.env)
    context.directory_option = str(bob.cwd)
    threads = set(threading.enumerate())
    with git.unconfined(), base_fetch.while_waiting(context, ["src/a.py"], 60):
        until(lambda: threads.issuperset(threading.enumerate()))
    said = capsys.readouterr().err
    assert said.count("origin/main was not fetched") == 3 and "fetches no more" in said


def test_a_person_learns_how_to_free_a_colleagues_claim(team):
    ana, bob = team
    ana.done("synapse-git", "claim", "src/a.py", "-t", "redraw", agent="painter")
    for words in ("check src/a.py", "run src/a.py --wait 1 -- true", "claim src/a.py"):
        assert "--force" not in bob.run("env", "CODEX_SANDBOX=1", "synapse-git", *words.split()).text
        refusal = bob.synapse(*words.split()).text
        assert "If a/painter is gone" in refusal
    bob.done("sh", "-c", refusal.partition("(this is logged):")[2])
    bob.done("synapse-git", "claim", "src/a.py")


def test_a_woken_agent_is_told_to_merge_and_not_to_fetch(team):
    ana, bob = team
    ana.done("synapse-git", "claim", "src/a.py", "--until-merged")
    as_agent = ("env", "CODEX_SANDBOX=1", "synapse-git", "check", "src/a.py", "--wait")
    held = bob.run(*as_agent, "1").err
    assert "still holds it" in held and "git fetch" not in held
    ana.done("git", "switch", "-qc", "login")
    push(ana, "src/a.py", "new\n")
    ana.done("git", "push", "-q", "origin", "HEAD:main")
    # Ana's hub may end the claim before the wait has had a reason to fetch.
    bob.done("git", "fetch", "-q")
    woken = bob.run(*as_agent, "100")
    assert woken.code == 0 and "first merge that branch" in woken.err and "git fetch" not in woken.err
    assert "or rebase" not in woken.err and "with `git pull --no-rebase origin main`" in woken.err
    assert woken.err.count("git pull") == 1 and "newer version of src/a.py" in woken.err


def test_the_note_names_the_new_name_of_a_renamed_file(box, repo):
    box.done("sh", "-c", "git branch work && git mv src/a.py src/basket.py && git commit -qm rename")
    box.done("git", "switch", "-q", "work")
    assert "newer version of src/a.py (renamed to src/basket.py)" in box.synapse("claim", "src/a.py").err
