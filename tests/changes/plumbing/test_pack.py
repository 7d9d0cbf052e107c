"""Test the pack file that `diff` writes to pass its blobs and trees to Git."""

import pytest

from synapse_git.changes.plumbing.pack import Pack


@pytest.mark.parametrize("object_format", ["sha1", "sha256"])
def test_git_verifies_the_pack_and_reads_objects_of_every_size(box, object_format):
    box.done("git", "init", "-q", "--bare", f"--object-format={object_format}")
    (box.cwd / "objects/pack").rmdir()
    pack = Pack(object_format)
    sizes = {pack.add("blob", b"x" * size): size for size in (0, 15, 16, 16, 2047, 2048, 300_000)}
    pack.write(str(box.cwd / "objects"))
    box.done("git", "verify-pack", *box.cwd.glob("objects/pack/*.idx"))
    assert {one: box.done("git", "cat-file", "blob", one) for one in sizes} == {
        one: "x" * size for one, size in sizes.items()
    }
