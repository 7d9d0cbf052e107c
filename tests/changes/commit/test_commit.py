"""Tests of `synapse-git commit` that need no hub."""

import os
import signal
import subprocess

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.support.box import PROGRAMS
from tests.support.hooking import script

MINE = numbered().replace("line 6\n", "by ana\n")


@pytest.fixture
def repo(box):
    """A repository in which the user and ana have changed adjacent lines of one file."""
    box.env["TMPDIR"] = str(box.home)
    made = Recorded(box, {"a": numbered(), "b": "b\n", "gone": "x\n"})
    made.edit("you", "a", "line 5\n", "by hand\n")
    made.edit("ana", "a", "line 6\n", "by ana\n")
    return made


def state(repo):
    leftovers = [path.name for path in (repo.root / ".git").glob("*index?*")]
    return repo.git("rev-parse", "HEAD"), repo.git("ls-files", "--stage"), repo.picture(), leftovers


def test_others_staged_changes_stay_staged_and_keep_their_owner(repo):
    repo.run("you", "echo more >>b; git add a b")
    repo.edit("you", "a", "line 1\n", "unstaged\n")
    repo.edit("ana", "a", "line 12\n", "")
    repo.run("ana", "rm gone; echo true >new.sh; chmod +x new.sh")
    files = repo.picture()

    told = repo.synapse("commit", "-m", "subject", "-m", "# body", "--of", "ana")

    assert told.splitlines() == [
        "a was partly committed: the changes by you stay uncommitted.",
        "This commit may be untested. Your usual tests also see the changes that it leaves out. "
        "To test it:  synapse-git alone --clean -- COMMAND",
    ]
    assert repo.git("log", "-1", "--format=%B") == "subject\n\n# body\n\n"
    assert repo.git("show", "HEAD:a") == MINE.replace("line 12\n", "")
    assert "100755" in repo.git("ls-tree", "HEAD", "new.sh")
    assert repo.git("show", ":a") == MINE.replace("line 12\n", "").replace("line 5", "by hand")
    assert repo.status() == ["MM a", "M  b"] and repo.picture() == files
    assert [one["writer"] for one in repo.box.synapse("diff", "--json").json()["writers"]] == ["you"]


@pytest.mark.parametrize("object_format", ["sha1", "sha256"])
def test_first_commit_takes_only_the_callers_changes_in_the_given_paths(box, object_format):
    repo = Recorded(box, {}, f"--object-format={object_format}")
    repo.run("you", "echo 1 >a; echo 2 >b")
    repo.run("ana", "echo 3 >c")
    answer = box.synapse("commit", "-m", "x", "--json", "--", "a", "c").json()
    assert answer["commit"] == repo.git("rev-parse", "HEAD").strip()
    assert repo.status() == ["?? b", "?? c"]
    assert box.synapse("commit", "-m", "x", "--", "c").code == 1
    assert box.synapse("commit", "-m", "x", "--", "b", "typo").code == 2


def test_the_editor_hooks_signing_and_filters_work(repo):
    hooks, home = repo.root / ".git/hooks", repo.box.home
    script(hooks / "commit-msg", 'echo "from the hook" >>"$1"')
    signer = "cat >/dev/null; printf '\\n[GNUPG:] SIG_CREATED \\n' >&2; echo '-----BEGIN PGP SIGNATURE-----'"
    repo.git("config", "gpg.program", script(home / "signer", signer))
    repo.git("config", "commit.gpgSign", "true")
    repo.git("config", "core.editor", script(home / "editor", 'echo "from the editor" >"$1"'))
    repo.git("config", "filter.rot.clean", "tr a-z n-za-m")
    repo.box.write(".git/info/attributes", "*.rot filter=rot\n")
    repo.run("ana", "echo ana >whole.rot")
    repo.synapse("commit", "--of", "ana")
    made = repo.git("cat-file", "commit", "HEAD")
    assert "gpgsig" in made and made.endswith("from the editor\nfrom the hook\n")
    assert repo.git("show", "HEAD:whole.rot") == "nan\n"


def test_a_hook_in_the_checkout_may_stash_others_lines_and_reformat(repo):
    repo.edit("you", "a", "by hand\n", "line 5\n")
    repo.edit("you", "a", "line 12\n", "by hand\n")
    repo.git("add", "a")
    hook = "git diff -U1 >.git/aside; git checkout -- .; git show :a | sed 's/by ana/BY ANA/' >a; git add a"
    # A private copy cannot use this hooks path, so the hook runs in the checkout.
    repo.git("config", "core.hooksPath", repo.root)
    repo.box.write(".git/info/exclude", "pre-commit\n")
    script(repo.root / "pre-commit", f"git diff --quiet && exit 1; {hook}; git apply .git/aside")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("show", "HEAD:a") == MINE.replace("by ana", "BY ANA")
    assert repo.status() == ["M  a"] and "+by hand" in repo.synapse("diff", "you")


@pytest.mark.parametrize(
    ("hook", "said"),
    [("exit 1", "git commit failed"), ("git add a", "staged all of a,"), ("git add b", "staged all of b,")],
)
def test_nothing_changes_if_a_hook_fails_or_stages_others_lines(repo, hook, said):
    repo.write("you", "b", "half done\n")
    # A private copy cannot use this hooks path, so the hook runs in the checkout.
    repo.git("config", "core.hooksPath", repo.root)
    script(repo.root / "pre-commit", hook)
    before = state(repo)
    ended = repo.box.synapse("commit", "-m", "x", "--of", "ana")
    assert ended.code == 1 and said in ended.err
    assert state(repo) == before


@pytest.mark.parametrize(("hook", "number"), [("pre-commit", signal.SIGINT), ("post-commit", signal.SIGTERM)])
def test_an_interrupted_commit_leaves_no_lock_and_a_consistent_index(repo, hook, number):
    script(repo.root / ".git/hooks" / hook, "echo waiting >&2; exec sleep 30")
    before = state(repo)
    words = [PROGRAMS / "synapse-git", "commit", "-m", "x", "--of", "ana"]
    with subprocess.Popen(words, cwd=repo.root, env=repo.box.env, stderr=subprocess.PIPE, process_group=0) as child:
        # `in` reads from the pipe until that line arrives.
        assert b"waiting\n" in child.stderr
        os.killpg(child.pid, number)
    assert repo.status() == [" M a"] and state(repo)[2:] == before[2:]
    if hook == "pre-commit":
        assert child.returncode == 130 and state(repo) == before
    else:
        assert repo.git("show", "HEAD:a") == MINE


def test_dependent_lines_are_refused_alone_but_commit_with_the_lines_they_need(repo):
    repo.edit("bob", "a", "by ana", "by ana, and better")
    ended = repo.box.synapse("commit", "-m", "x", "--of", "bob")
    assert ended.code == 1 and ended.err.endswith("synapse-git commit --of ana --of bob -m x -- a\n")
    repo.synapse("commit", "-m", "x", "--of", "ana", "--of", "bob")
    assert repo.git("show", "HEAD:a") == MINE.replace("by ana", "by ana, and better")


def test_exclude_and_top_pathspecs_work(repo):
    repo.run("ana", "mkdir d; echo 1 >d/kept; echo 2 >d/x.lock; echo 3 >b")
    words = ("commit", "-qm", "x", "--of", "ana", "-C", "d", "--")
    assert repo.box.synapse(*words, ":(icase)KEPT").code == 2
    assert repo.box.synapse(*words, ".", ":^.").code == 2
    assert repo.synapse(*words, ":/", ":!*.lock", ":(top,exclude)a") == ""
    assert repo.status() == [" M a", "?? d/x.lock"]


@pytest.mark.parametrize(
    ("stopped", "command"),
    [
        ("git merge other", "merge"),
        ("git rebase other", "rebase"),
        ("git rebase --apply other", "rebase"),
        ("git format-patch -1 --stdout other~ | git am", "am"),
        ("git cherry-pick other~ other; git commit -qam resolved", "cherry-pick"),
        ("git revert other~ other; git commit -qam resolved", "revert"),
    ],
)
def test_commit_is_refused_during_an_unfinished_git_operation(box, stopped, command):
    repo = Recorded(box, {"a": "base\n"})
    commits = "for text in 1 2; do echo $text >a; git commit -qam $text; done"
    repo.run("you", f"git switch -qc other; {commits}; git switch -q -; echo 3 >a; git commit -qam 3; {stopped}; true")
    repo.write("ana", "new", "new\n")
    ended = box.synapse("commit", "-m", "x", "--of", "ana")
    assert ended.code == 4 and f"git {command} --continue" in ended.err


def test_gc_during_the_commit_does_not_prune_staged_blobs(repo):
    """Git's automatic gc does not run, and a hook's gc keeps a blob that only the real index refers to."""
    repo.run("you", "git repack -qd; git commit -q --allow-empty -m two; git repack -qd; echo staged >b; git add b")
    for setting in ("gc.autoPackLimit=1", "gc.autoDetach=false", "gc.pruneExpire=now"):
        repo.git("config", *setting.split("="))
    script(repo.root / ".git/hooks/post-commit", "ls .git/objects/pack/*.pack >.git/packs; git gc -q")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert len(repo.read(".git/packs").split()) == 2 and repo.git("show", ":b") == "staged\n"


def test_a_mode_set_only_in_the_index_is_committed(repo):
    repo.git("config", "core.fileMode", "false")
    repo.run("ana", "echo true >new.sh; git add --chmod=+x new.sh")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("ls-tree", "HEAD", "new.sh").startswith("100755")


def test_a_read_only_git_dir_error_suggests_the_codex_setting(repo, monkeypatch):
    git_dir, access = os.path.realpath(repo.root / ".git"), os.access
    # Patch `os.access`, because root can write regardless of permissions.
    monkeypatch.setattr(os, "access", lambda path, mode: (path, mode) != (git_dir, os.W_OK) and access(path, mode))
    ended = repo.box.synapse("commit", "-m", "x")
    assert ended.code == 4 and f'writable_roots = ["{git_dir}"]' in ended.err


def test_a_file_in_a_submodule_that_is_not_checked_out_is_not_committed(box):
    repo = Recorded(box, {"a": "1\n", ".gitmodules": '[submodule "vendor"]\npath = vendor\n'})
    link = "git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),vendor"
    repo.run("you", f"mkdir vendor; {link}; git commit -qm link")
    repo.write("you", "vendor/notes", "mine\n")
    repo.write("you", "a", "2\n")
    repo.synapse("commit", "--of", "you", "-m", "mine")
    assert repo.git("show", "--format=", "--name-only") == "a\n"
