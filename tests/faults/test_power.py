"""After a simulated power cut at any moment, the hub starts and has everything that it acknowledged."""

import random
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.faults import broken, power, tree
from tests.faults.scale import long_only, times

STRACE = shutil.which("strace") or ""
SHARES = times(1, 2)
pytestmark = pytest.mark.skipif(not STRACE, reason="strace is not installed")


@pytest.fixture
def memory() -> Iterator[Path]:
    """A directory in memory, if the system has one, for the many short-lived disk images."""
    shm = Path("/dev/shm")
    with tempfile.TemporaryDirectory(prefix="power-", dir=shm if shm.is_dir() else None) as made:
        yield Path(made)


def findings(tmp_path: Path, memory: Path, root: Path, images: int, seed: int) -> list[str]:
    before, steps = power.logged(tmp_path / "run", STRACE, root, 40)
    moments = list(power.cuts(before, steps))
    assert len(moments[-1].said) == 40 and len(moments) > 150
    assert {step.file for step in steps if step.kind == "sync"} == set(power.FILES)
    chance = random.Random(seed)
    found, tried = [], set[int]()
    for _ in range(images):
        moment = chance.choice(moments)
        image = power.image(moment, chance)
        case = hash((*image.items(), len(moment.said)))
        if case not in tried and (wrong := power.judged(memory, image, moment.said)):
            found.append(wrong)
        tried.add(case)
    return found


@pytest.mark.parametrize("share", range(SHARES))
def test_a_power_cut_loses_nothing_acknowledged(tmp_path: Path, memory: Path, share: int) -> None:
    """This holds whichever of the unsynced writes have reached the disk."""
    assert findings(tmp_path, memory, tree.ROOT, times(600, 50_000) // SHARES, share) == []


@long_only
def test_the_check_catches_a_hub_that_syncs_too_rarely(tmp_path: Path, memory: Path) -> None:
    """synchronous=NORMAL syncs the WAL at checkpoints only."""
    with tree.copy(broken.SYNCS_TOO_LITTLE) as root:
        assert any("lost" in wrong or "acknowledged" in wrong for wrong in findings(tmp_path, memory, root, 150, 1))
