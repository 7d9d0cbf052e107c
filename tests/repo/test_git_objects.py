"""Reading objects through one Git process."""

from contextlib import closing

from synapse_git.repo.git_objects import GitObjects


def test_a_blob_missing_from_a_partial_clone_does_not_affect_others(box):
    origin = box.init("origin")
    box.done("sh", "-ec", "git config uploadpack.allowFilter true; echo new >src/a.py; git commit -qam new", cwd=origin)
    box.done("git", "clone", "-q", "--filter=blob:none", f"file://{origin}", "clone")
    old, new = box.done("git", "rev-parse", "HEAD~:src/a.py", "HEAD:src/a.py", cwd=origin).split()
    with closing(GitObjects(str(box.cwd / "clone/.git"))) as objects:
        assert objects.read_all([old, new], 100) == {old: None, new: b"new\n"}
        assert (objects.has(old), objects.has(new)) == (False, True)
