"""The hub refuses to keep its journal on a network disk. bindfs plays such a disk, under any name for its type."""

import shutil
import subprocess

import pytest

# The arguments are the types of the mounts, from the lowest to the one on top.
START = """
mkdir data state
for type; do
    if [ "$type" = tmpfs ]; then mount -t tmpfs none state; else bindfs -o "subtype=$type" data state; fi || exit 9
done
export XDG_STATE_HOME=$PWD/state
synapse-git hub start && echo it runs && synapse-git hub stop
"""
# With a PID namespace, bindfs ends with the script.
UNSHARE = ("unshare", "-Urmpf", "--mount-proc", "--kill-child")


@pytest.fixture
def start_on(box):
    """Return a function that starts a hub on a stack of mounts."""
    if not all(map(shutil.which, ("unshare", "bindfs", "findmnt"))):
        pytest.skip("this needs unshare, bindfs and findmnt")
    if subprocess.run([*UNSHARE, "bindfs", box.home, box.cwd], capture_output=True).returncode != 0:
        pytest.skip("FUSE cannot be mounted here")
    return lambda *types: box.run(*UNSHARE, "sh", "-c", START, "sh", *types)


@pytest.mark.parametrize("types", ["sshfs", "tmpfs sshfs", "glusterfs"])
def test_a_network_disk_is_refused_also_over_another_mount(start_on, types):
    started = start_on(*types.split())
    assert "is on a network disk" in started.text and "it runs" not in started.out, started.text


@pytest.mark.parametrize("types", ["tmpfs local", "sshfs tmpfs"])
def test_a_local_disk_is_accepted_over_any_mount(start_on, types):
    started = start_on(*types.split())
    assert "it runs" in started.out, started.text
