"""When Git fails in the middle of `land`, no edit is lost, the report is true, and the printed commands work."""

import shutil

import pytest

from tests.landing.rebases import commit, rebase, upstream

LANDINGS = ["--rebase origin/main", "--no-pr", "--merge", "--squash", "--pr --merge"]
# A wrapper for `git` that leaves the state of a rebase as a full disk does.
HALF_SET_UP = """#!/bin/sh
case "$*" in *"rebase --quiet"*)
    folder=$({git} rev-parse --git-path rebase-merge); mkdir "$folder"
    {git} symbolic-ref HEAD >"$folder/head-name"; : >"$folder/onto"; : >"$folder/orig-head"; exit 128
esac
exec {git} "$@"
"""
SIGNER = """#!/bin/sh
cat >/dev/null; printf '\\n[GNUPG:] SIG_CREATED \\n' >&2
printf '%s\\n' '-----BEGIN PGP SIGNATURE-----' '' 'made up' '-----END PGP SIGNATURE-----'
"""


@pytest.fixture
def behind(project, cart):
    """The worktree `cart`, with one commit of its own, behind both main and origin/main."""
    commit(project, cart, "echo mine >mine; echo mine >>NEWS")
    upstream(project, "echo theirs >theirs.big")
    project.sh("git merge -q --ff-only origin/main")
    return cart


def fail_signing(project, root, meanwhile):
    """Make each commit fail, after the signing program has run the script ``meanwhile`` in ``root``."""
    signer = project.box.write("signer", f"#!/bin/sh\ncd {root}; {meanwhile}; exit 1\n", cwd=root.parent)
    signer.chmod(0o755)
    project.sh(f"git config commit.gpgSign true; git config gpg.program {signer}")


@pytest.mark.parametrize("options", LANDINGS)
def test_work_that_is_staged_while_git_signs_is_kept(project, behind, options):
    fail_signing(project, behind, "echo staged >>n; echo idea >idea; git add n idea; echo saved >>src/a.py")
    assert project.outcome(*options.split(), cwd=behind)["reason"] == "git"
    assert project.sh("tail -n 1 n; cat idea; tail -n 1 src/a.py", behind).split() == ["staged", "idea", "saved"]


@pytest.mark.parametrize("options", LANDINGS[1:])
def test_a_failed_signing_leaves_an_untouched_worktree_clean(project, behind, options):
    before = project.status(behind)
    fail_signing(project, behind, "true")
    outcome = project.outcome(*options.split(), cwd=behind)
    assert (outcome["reason"], project.status(behind)) == ("git", before)
    assert "unfinished" not in outcome["detail"]
    assert not project.sh(
        "git rev-parse -q --verify CHERRY_PICK_HEAD || git rev-parse -q --verify REBASE_HEAD || :", behind
    )


@pytest.mark.parametrize("options", LANDINGS[1:])
def test_edits_keep_their_place_in_the_index_when_the_landing_is_undone(project, behind, options):
    edits = "echo idea >idea; git add -N idea; echo a >>n; git add n; echo b >>n; git mv src/a.py z; echo saved >>mine"
    fail_signing(project, behind, edits)
    outcome = project.outcome(*options.split(), cwd=behind)
    assert (outcome["reason"], outcome["fix"]) == ("git", "")
    assert project.sh("git symbolic-ref --short HEAD; git status --porcelain", behind).splitlines() == [
        *["cart", " A idea", " M mine", "MM n", "R  src/a.py -> z"]
    ]
    assert project.sh("cat idea mine; tail -n 2 n", behind).split() == ["idea", "mine", "saved", "a", "b"]


@pytest.mark.parametrize("options", LANDINGS[1:])
@pytest.mark.parametrize(
    ("edit", "path"),
    [("echo kept >>theirs.big; git add -u", "theirs.big"), ("git stash pop -q", "idea")],
    ids=["a file of main", "a popped stash"],
)
def test_a_landing_stays_unfinished_if_undoing_it_would_reset_an_edit(project, behind, options, edit, path):
    project.sh("echo kept >idea; git add idea; git stash -q", behind)
    before = project.at("cart")
    fail_signing(project, behind, edit)
    outcome = project.outcome(*options.split(), cwd=behind)
    assert "unfinished" in outcome["detail"]
    assert project.sh(f"tail -n 1 {path}", behind) == "kept"
    project.sh(outcome["fix"].partition("resets the files: ")[2])
    assert project.sh("git symbolic-ref --short HEAD; git status --porcelain", behind) == "cart"
    assert project.at("cart") == before


def test_work_that_is_staged_at_a_conflict_is_kept(project, behind):
    project.commit("echo main >mine")
    stage = '[ -e idea ] || [ -z "$(git ls-files -u)" ] || { echo idea >idea; git add idea; }'
    project.box.write(".git/hooks/post-index-change", f"#!/bin/sh\n{stage}\n", cwd=project.root).chmod(0o755)
    assert "unfinished" in project.outcome("--no-pr", cwd=behind)["detail"]
    assert project.sh("cat idea", behind) == "idea"


@pytest.mark.parametrize("mend", ["commit.gpgSign false", "--unset commit.gpgSign"])
def test_the_rebase_goes_on_once_the_signing_is_turned_off(project, behind, mend):
    commit(project, behind, "echo more >>mine", "more")
    fail_signing(project, behind, "true")
    assert "stopped" in rebase(project, behind)["detail"]
    project.sh(f"git config {mend}")
    assert rebase(project, behind)["status"] == "landed"
    assert project.sh("git log --format=%s origin/main..cart; git status --porcelain", behind) == "more\nmine"


def test_the_rebase_goes_on_once_the_signing_is_mended(project, behind):
    fail_signing(project, behind, "true")
    assert "stopped" in rebase(project, behind)["detail"]
    project.sh("git config gpg.program " + str(project.box.write("signer", SIGNER, cwd=behind.parent)))
    outcome = rebase(project, behind)
    assert outcome["status"] == "landed", outcome
    assert project.sh("git log --format=%B origin/main..cart; git status --porcelain", behind) == "mine"
    assert "gpgsig" in project.sh("git cat-file commit cart")


def test_files_are_put_back_if_git_cannot_check_out_the_base(project, behind):
    project.sh("echo '*.big filter=big' >.git/info/attributes; git config filter.big.required true")
    project.sh("git config filter.big.smudge false; git config filter.big.clean cat")
    before = project.status(behind)
    outcome = rebase(project, behind)
    assert (project.status(behind), (behind / "mine").exists()) == (before, True)
    assert outcome["fix"].startswith("Nothing has changed")
    project.sh("git config filter.big.smudge cat")
    assert rebase(project, behind)["status"] == "landed"


@pytest.mark.parametrize("path", ["n", "NEWS"])
def test_an_edit_before_the_rebase_begins_is_kept_and_named(project, behind, path):
    script = f"#!/bin/sh\necho saved >>{path}; exit 1\n"
    project.box.write(".git/hooks/pre-rebase", script, cwd=project.root).chmod(0o755)
    project.sh("synapse-git install")
    fix = rebase(project, behind)["fix"]
    assert "Nothing has changed" not in fix and f" {path}" in fix
    assert project.sh(f"tail -n 1 {path}", behind) == "saved"


@pytest.mark.parametrize("options", LANDINGS[:2])
def test_a_rebase_that_git_could_not_set_up_is_removed(project, behind, tmp_path, options):
    project.box.write("git", HALF_SET_UP.format(git=shutil.which("git")), cwd=tmp_path).chmod(0o755)
    env = {"PATH": f"{tmp_path}:{project.box.env['PATH']}"}
    assert project.outcome(*options.split(), cwd=behind, env=env)["reason"] == "git"
    assert project.outcome(*options.split(), cwd=behind)["status"] == "landed"


def test_the_advice_works_for_a_half_written_rebase_after_a_crash(project, behind):
    project.sh(f"({HALF_SET_UP.format(git='git').replace('$*', 'rebase --quiet')}) || true", behind)
    project.sh(rebase(project, behind)["fix"].partition("start over: ")[2], behind)
    assert project.at("cart^") == project.at("origin/main")
