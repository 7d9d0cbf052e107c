"""kill -9 of the writer at any moment loses nothing that was acknowledged and grants nothing twice."""

from pathlib import Path

from tests.faults import broken, child, tree
from tests.faults.scale import long_only, times


def test_a_killed_writer_loses_nothing_and_repeats_no_epoch(tmp_path: Path) -> None:
    """After each restart, the writer finds everything that it acknowledged before."""
    found = child.report("tests.faults.lives", tmp_path, times(30, 3000), 7, timeout_s=3600)
    assert found["findings"] == [] and found["acknowledged"] > found["kills"] / 2


@long_only
def test_the_check_catches_a_writer_that_answers_before_committing(tmp_path: Path) -> None:
    """A change that was acknowledged before it was durable is missing after a restart."""
    # A kill falls between the answer and the commit only by chance, so several seeds are tried.
    with tree.copy(broken.ANSWERS_FIRST) as root:
        assert any(_lost(root, tmp_path / str(seed), seed) for seed in range(7, 12))


def _lost(root: Path, directory: Path, seed: int) -> bool:
    directory.mkdir()
    found = child.report("tests.faults.lives", directory, 40, seed, root=root)
    return any("is lost" in finding or "was granted" in finding for finding in found["findings"])
