"""Find the files with Git's attribute ``lockable``."""

import pytest

from synapse_git.repo import checkout, git, lockable_files


@pytest.mark.parametrize("version", ["2", "4"])
def test_a_folders_attributes_count_once_they_are_tracked(box, version):
    root = box.init()
    box.done("git", "update-index", "--index-version", version, cwd=root)
    here = checkout.find(str(root), box.env)
    assert not lockable_files.is_used(here.root, here.git_dir)
    box.write("art/.gitattributes", "*.png lockable\nfree.png -lockable\n", cwd=root)
    assert lockable_files.among(here, ["art/sea/a.png", "art/free.png", "b.png"]) == {"art/sea/a.png"}
    box.done("git", "add", "art", cwd=root)
    assert lockable_files.is_used(here.root, here.git_dir)


def test_without_the_attribute_a_further_commit_starts_no_git(box, monkeypatch):
    root = box.init()
    box.write("art/.gitattributes", "*.png binary\n", cwd=root)
    box.done("git", "add", "art", cwd=root)
    here = checkout.find(str(root), box.env)
    assert not lockable_files.is_used(here.root, here.git_dir)
    box.write("art/a.png", cwd=root)
    box.done("sh", "-c", "git add art && git commit -qm art", cwd=root)
    monkeypatch.setattr(git, "GitProcess", None)
    assert not lockable_files.is_used(here.root, here.git_dir)
