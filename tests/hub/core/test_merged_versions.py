"""The owner's record of merged versions is bounded, and survives a snapshot and a transfer."""

import subprocess

import msgspec
import pytest

from synapse_git.base.repo_paths import to_wire
from synapse_hub.core import handover, merged_versions
from synapse_hub.core.events import NamespaceGoverned, ReportSettled
from synapse_hub.core.merged_versions import KEPT_S, MergedVersion
from synapse_hub.core.state import State, apply, apply_all
from synapse_hub.journal import rows_and_snapshots
from tests.support.releases import RELEASES, Installation

NOT_UTF_8 = "b\udcffat.png"


def merge(*paths, at=0.0, oid="a" * 40):
    versions = tuple(MergedVersion("acme", "main", to_wire(path), "c" * 40, oid, at) for path in paths)
    return ReportSettled(at=at, number=0, versions=versions)


def known(state, *paths, now=0.0, base="main"):
    return [version.oid for version in merged_versions.find(state.team.versions, "acme", base, paths, now)]


def test_the_latest_version_on_a_base_is_kept_for_30_days():
    state = apply_all(State(), [merge("boat.png", "dock.png"), merge("boat.png", at=10.0, oid="")])
    assert known(state, "boat.png", "dock.png", "gull.png") == ["", "a" * 40]
    assert known(state, "boat.png", base="release") == []
    assert known(state, "boat.png", "dock.png", now=KEPT_S + 5) == [""]
    assert len(apply(state, merge("gull.png", at=KEPT_S + 20)).team.versions) == 1


def test_the_oldest_version_makes_room(monkeypatch):
    monkeypatch.setattr(merged_versions, "MAX_FILES", 2)
    state = apply(State(), merge("a", "b", "c"))
    assert (known(state, "a"), len(known(state, "b", "c"))) == ([], 2)


def test_a_snapshot_keeps_the_versions():
    restored = rows_and_snapshots.restore(rows_and_snapshots.capture(apply(State(), merge(NOT_UTF_8)), b""))
    assert known(restored, NOT_UTF_8) == ["a" * 40]


def test_a_transfer_keeps_the_age_of_a_version():
    holdings = handover.holdings_of(apply(State(), merge("boat.png")), "acme", now=KEPT_S - 10)
    joined = NamespaceGoverned(at=0.0, namespace="acme", owner="old", mine=False, remotes=(), exclusion="repository")
    heir = apply(State(), joined)
    command = handover.InheritNamespace(namespace="acme", owner="new", giver="old", term=1, holdings=holdings)
    heir = apply_all(heir, handover.decide_inherit(heir, command, now=0.0).events)
    assert (known(heir, "boat.png", now=5.0), known(heir, "boat.png", now=15.0)) == (["a" * 40], [])


@pytest.mark.slow
def test_a_standby_of_the_last_release_reads_the_event_and_the_snapshot(tmp_path):
    event = merge("boat.png")
    row = rows_and_snapshots.seal(event, 1, 1, "batch", rows_and_snapshots.GENESIS)
    snapshot = rows_and_snapshots.capture(apply(State(), event), row.hash)
    script = """if True:
        import sys, msgspec
        from synapse_hub.core.state import State, apply
        from synapse_hub.journal.rows_and_snapshots import Record, Snapshot, restore
        row, snapshot = msgspec.json.decode(sys.stdin.read(), type=tuple[Record, Snapshot])
        print(apply(State(), row.event()).seq, restore(snapshot).seq)
    """
    python, given = Installation(tmp_path / "program", RELEASES[-1]).python, msgspec.json.encode([row, snapshot])
    assert subprocess.check_output([python, "-c", script], input=given, cwd=tmp_path) == b"1 1\n"
