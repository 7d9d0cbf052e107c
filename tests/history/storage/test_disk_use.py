"""The limit on the total disk space that the histories of all repositories use."""

import os
import time
from contextlib import closing

import pytest

from synapse_git.cli.admin import history_findings
from synapse_git.history.storage import disk_use, location, upkeep
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy, Entry, FileState, Stamp
from synapse_git.history.storage.store import Store

COPY_BYTES = 1_000_000
DAY_S = 86_400


@pytest.fixture
def later():
    """A time ten days from now, since copies that were only just written are never deleted."""
    return time.time() + 10 * DAY_S


@pytest.fixture
def stores(box):
    first, second = (Store(location.folder(box.env, f"/{name}/.git")) for name in ("first", "second"))
    with closing(first), closing(second):
        yield first, second


def add(store, path, at, *, removal=False, uncommitted=False):
    copy = Copy(0o100644, COPY_BYTES, store.blobs.put(os.urandom(COPY_BYTES)), at)
    worktree = store.worktree("/repo").id
    store.put_entry(worktree, path, Entry(at, before=copy, removal=True) if removal else Entry(at, after=copy))
    if uncommitted:
        store.put_file(worktree, path, FileState(copy, Stamp(), Ownership(), at))


def kept(stores):
    """Return the paths that have an entry. Asserts that each entry has its copy, and that no other copy exists."""
    for store in stores:
        assert {(one.entry.before or one.entry.after).blob for one in store.entries()} == set(store.blobs.sizes())
    return {stored.path for store in stores for stored in store.entries()}


def test_the_oldest_copies_are_deleted_first_across_repositories(stores, later):
    for age_days in range(1, 7):
        add(stores[age_days % 2], f"{age_days} days old", later - age_days * DAY_S)
    folders = [store.folder for store in stores]
    used = sum(map(disk_use.used_bytes, folders))
    disk_use.shrink(folders, later, max_bytes=used)
    assert len(kept(stores)) == 6
    bound = used - 2 * COPY_BYTES
    disk_use.shrink(folders, later, max_bytes=bound)
    assert kept(stores) == {"1 days old", "2 days old", "3 days old"}
    assert sum(map(disk_use.used_bytes, folders)) <= bound


def test_copies_that_protect_work_may_exceed_the_limit_and_doctor_reports_it(box, stores, later):
    first, second = stores
    add(first, "lost", later - 9 * DAY_S, removal=True)
    add(second, "uncommitted", later - 9 * DAY_S, uncommitted=True)
    add(second, "just written", later - 60)
    add(first, "old version", later - DAY_S)
    disk_use.shrink([first.folder, second.folder], later, max_bytes=1000)
    assert kept(stores) == {"lost", "uncommitted", "just written"}
    (finding,) = history_findings.find(box.env, None, max_bytes=1000)
    assert finding.ok is None and "(limit: 1 kB)" in finding.what and second.folder in finding.what


def test_a_removed_worktree_is_forgotten_once_its_entries_have_expired(stores, tmp_path, later):
    store, _ = stores
    for root in (str(tmp_path), "/removed"):
        store.worktree(root)
    add(store, "a", later)
    upkeep.thin(store, later)
    assert {worktree.root for worktree in store.worktrees()} == {str(tmp_path), "/repo"}
