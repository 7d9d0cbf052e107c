"""Losing a nested repository or a large file is recorded. Moving or touching one is not a loss."""

import pytest

from synapse_git.history.recovery import losses
from synapse_git.history.recovery.loss_ids import LossId
from synapse_git.history.recovery.recover import Archive

LIMIT = 20_000
LARGE = f"head -c {LIMIT + 5000} /dev/urandom"
CLONE = "git clone -q . inner"


@pytest.fixture
def here(here, monkeypatch):
    for module in ("checkout.reading", "drafts"):
        monkeypatch.setattr(f"synapse_git.history.recording.{module}.HISTORY_MAX_FILE_BYTES", LIMIT)
    here.sh("printf 'vendor\\nbuild\\n*.log\\n' >.git/info/exclude")
    return here


def listed(here):
    """Map each path that `recover` lists to whether a copy of it is kept."""
    return {version.path: version.is_kept for version in Archive(here.driver.store, f"{here.root}/.git").lost()}


@pytest.mark.parametrize(
    ("made", "destroyed", "path"),
    [
        (CLONE, "rm -rf inner", "inner"),
        (CLONE, "rm -rf inner/.git", "inner"),
        (CLONE, f"rm -rf inner; {CLONE}", "inner"),
        (CLONE, "rm -rf inner; git init -q other", "inner"),
        ("git clone -q . vendor/lib", "rm -rf vendor", "vendor/lib"),
        (f"{LARGE} >data", f"{LARGE} >data", "data"),
        (f"{LARGE} >data", f"head -c {LIMIT} /dev/urandom >data", "data"),
        (f"{LARGE} >data", f"(head -c 1000 data; {LARGE}) >new; mv new data", "data"),
        (f"{LARGE} >a", f"{LARGE} >a", "a"),
    ],
)
def test_a_loss_is_recorded_although_no_copy_is_kept(here, made, destroyed, path):
    here.by("ana", made)
    here.by("ben", destroyed)
    assert (here.lost(), listed(here)) == ([(path, "ana")], {path: False})


@pytest.mark.parametrize(
    ("made", "changed"),
    [
        (CLONE, "git -C inner commit -q --allow-empty -m more; git -C inner gc -q; touch inner inner/.git"),
        ("git clone -q . build/lib", "rm -rf build"),
        ("git worktree add -q inner", "git worktree remove inner"),
        (CLONE, "git -c protocol.file.allow=always submodule -q add ./inner inner; git submodule -q absorbgitdirs"),
        (f"mkdir inner; {LARGE} >inner/data; echo note >inner/note", "git init -q inner"),
        (f"{LARGE} >data", "touch data; chmod +x data"),
        (f"{LARGE} >data", "(echo header; cat data) >new; mv new data"),
        (f"{LARGE} >data", "echo patch | dd of=data conv=notrunc 2>&1; echo more >>data"),
        (f"{LARGE} >data", f"cp data data.bak; {LARGE} >data"),
        (f"{LARGE} >run.log", f"{LARGE} >run.log"),
    ],
)
def test_a_change_that_destroys_no_work_is_not_a_loss(here, made, changed):
    here.by("ana", made)
    here.by("ben", changed)
    assert (here.lost(), listed(here)) == ([], {})


def test_an_agent_discarding_its_own_work_is_not_a_loss(here):
    here.by("ana", f"{CLONE}; {LARGE} >data")
    here.by("ana", f"rm -rf inner; {LARGE} >data")
    assert (here.lost(), listed(here)) == ([], {})


def test_a_moved_directory_keeps_its_owners(here):
    here.by("ana", f"git clone -q . old/inner; {LARGE} >old/data")
    here.by("ben", "mv old new")
    assert (here.owners("new/inner"), here.owners("new/data"), here.lost()) == (["ana"], ["ana"], [])
    here.by("ben", "mv new ../away")
    assert here.lost() == [("new/data", "ana"), ("new/inner", "ana")]
    here.by("ben", "mv ../away new")
    assert (here.owners("new/inner"), here.owners("new/data"), here.lost()) == (["ana"], ["ana"], [])


def test_deleting_a_large_file_after_copying_it_is_not_a_loss(here):
    here.by("ana", f"{LARGE} >data")
    here.by("ben", "cp data data.bak")
    here.by("ben", "rm data")
    assert here.lost() == []


def test_a_small_file_replaced_by_a_large_one_stays_recoverable(here):
    here.by("ana", "echo note | tee replaced >extended")
    here.by("ben", f"{LARGE} | tee replaced >>extended")
    assert (here.lost(), listed(here)) == ([("replaced", "ana")], {"replaced": True})


def test_deleting_a_repository_created_around_another_agents_files_is_their_loss(here):
    here.by("ana", "mkdir inner; echo note >inner/note")
    here.by("ben", "git init -q inner")
    here.by("ben", "rm -rf inner")
    assert (here.lost(), listed(here)) == ([("inner", "ana")], {"inner": False, "inner/note": True})


def test_a_loss_report_names_the_paths_without_a_copy(here):
    here.by("ana", f"{CLONE}; echo note >note")
    here.by("ben", "rm -rf inner note")
    (loss,) = losses.grouped(here.driver.store, here.driver.store.removals())
    assert loss.way_back() == (
        "No copy was kept of inner: it was a repository of its own. "
        f"The rest has one. Bring it back: synapse-git recover {here.root}/note --loss {LossId.of(loss.entries)}"
    )
