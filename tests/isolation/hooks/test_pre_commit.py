"""The pre-commit hook of a partial commit runs in a private copy."""

import json
import sys

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.support.hooking import script

FORMAT = "sed 's/by ana/BY ANA/' a >.git/fixed; cat .git/fixed >a"
FIXED = numbered().replace("line 6", "BY ANA")
COMMIT = ("commit", "-m", "x", "--of", "ana")


@pytest.fixture
def repo(box):
    """bob and ana have changed neighbouring lines of one file."""
    box.env["TMPDIR"] = str(box.home)
    made = Recorded(box, {"a": numbered(), "b": numbered(), "gone": "x\n", ".gitignore": "dist\n_\n"})
    made.edit("bob", "a", "line 5\n", "by bob\n")
    made.edit("ana", "a", "line 6\n", "by ana\n")
    return made


def hook(repo, text, name="pre-commit"):
    script(repo.root / ".git/hooks" / name, text)


def test_each_hook_runs_once_and_pre_commit_sees_only_the_commit(repo):
    repo.git("switch", "-qc", "topic")
    repo.git("config", "hooks.level", "strict")
    facts = "$(git branch --show-current) $(git config hooks.level) $(git status -s) $(grep by a)"
    hook(repo, f'cd "$(dirname "$0")/../.."; echo {facts} >>~/ran; {FORMAT}; git add -A')
    later = ["prepare-commit-msg", "commit-msg", "post-commit"]
    for name in later:
        hook(repo, f"echo {name} $(git config core.hooksPath) >>~/ran", name)
    repo.synapse(*COMMIT)
    assert (repo.box.home / "ran").read_text().splitlines() == ["topic strict M a by ana", *later]
    assert repo.git("show", "HEAD:a") == FIXED
    assert repo.read("a") == FIXED.replace("line 5", "by bob") and repo.status() == [" M a"]


def test_a_hook_that_fixes_and_fails_leaves_its_fix_in_the_checkout(repo):
    (repo.root / "a").chmod(0o600)
    hook(repo, f"{FORMAT}; git diff --quiet")
    ended = repo.box.synapse(*COMMIT)
    assert ended.code == 1 and "has changed a, and failed" in ended.err
    assert repo.git("show", "HEAD:a") == numbered()
    assert repo.read("a") == FIXED.replace("line 5", "by bob")
    assert (repo.root / "a").stat().st_mode & 0o777 == 0o600
    repo.record(("ana", "bob"))  # both have a command running
    repo.synapse(*COMMIT)
    assert repo.git("show", "HEAD:a") == FIXED


@pytest.mark.parametrize("last_step", ["git add a", "git diff --quiet"])
def test_lines_that_cannot_get_their_fix_go_to_the_writer_in_the_way(repo, last_step):
    repo.edit("ana", "a", "line 10\n", "line 10\napple\npear\n")
    repo.edit("bob", "a", "apple\n", "apple\nplum\n")
    before = repo.read("a")
    hook(repo, f"git show :a | sed '/^pear/d; s/apple$/apple pear/' >a; {last_step}")
    repo.synapse(*COMMIT)
    assert "apple pear" in repo.git("show", "HEAD:a") and repo.read("a") == before
    assert [one["writer"] for one in repo.box.synapse("diff", "--json").json()["writers"]] == ["bob"]


def test_a_hook_may_add_delete_and_change_other_files(repo):
    repo.edit("bob", "b", "line 1\n", "by bob\n")
    repo.git("add", "b")
    hook(repo, "mkdir made; echo new >made/c; chmod +x made/c; rm gone; echo more >>b; git add -A")
    repo.synapse(*COMMIT)
    assert repo.git("show", "--format=", "--name-status") == "M\ta\nM\tb\nD\tgone\nA\tmade/c\n"
    assert repo.git("show", "HEAD:b") == numbered() + "more\n"
    assert repo.status() == [" M a", "M  b"] and "by bob" in repo.read("b")


def test_an_edit_during_the_hook_stays(repo):
    hook(repo, f"{FORMAT}; git add a; echo meanwhile >>'{repo.root}/a'")
    repo.synapse(*COMMIT)
    assert repo.read("a") == FIXED.replace("line 5", "by bob") + "meanwhile\n"


def test_a_hook_that_needs_build_output_runs_again_in_the_checkout(repo):
    repo.box.write("dist/app.js")
    hook(repo, "test -e dist/app.js || { echo missing >report; exit 1; }")
    ended = repo.box.synapse(*COMMIT)
    assert ended.code == 0 and "runs again here" in ended.err
    assert repo.status() == [" M a"]


def test_a_line_that_a_hook_in_the_checkout_puts_back_elsewhere_returns_to_its_place(repo):
    repo.box.write("dist/app.js")
    repo.edit("bob", "a", "by bob\n", "line 5\n")
    repo.edit("bob", "a", "line 10\n", "line 10\nadded by bob\n")
    before = repo.read("a")
    add_header = "(echo header; git show :a) >a; git add a"
    hook(repo, f"test -e dist || exit; git diff -U0 >.git/aside; {add_header}; git apply --unidiff-zero .git/aside")
    repo.synapse(*COMMIT)
    assert repo.read("a") == "header\n" + before


def test_an_uncommitted_hook_behind_an_ignored_stub_is_not_skipped(repo):
    repo.box.write(".husky/_/h")
    script(repo.root / ".husky/_/pre-commit", 'test ! -f "${0%/_/*}/pre-commit" || sh "${0%/_/*}/pre-commit"')
    repo.git("config", "core.hooksPath", ".husky/_")
    repo.write("bob", ".husky/pre-commit", f"{FORMAT}; git add a\n")
    repo.synapse(*COMMIT)
    assert repo.git("show", "HEAD:a") == FIXED
    assert repo.status() == [" M a", "?? .husky/pre-commit"]


def test_line_ends_stay_as_the_checkout_has_them(repo):
    repo.git("config", "core.autocrlf", "true")
    repo.write("bob", "a", repo.read("a").replace("\n", "\r\n"))
    hook(repo, f"{FORMAT}; git add a")
    repo.synapse(*COMMIT)
    assert repo.git("show", "HEAD:a") == FIXED
    assert repo.read("a") == FIXED.replace("line 5", "by bob").replace("\n", "\r\n")


def test_the_hooks_run_neither_counts_as_a_test_nor_spoils_one(repo):
    hook(repo, "true")
    hook(repo, "grep -q good $1", "commit-msg")
    tested = ("commit", "--if-tested", "-m", "good", "--of", "ana")
    assert repo.box.synapse(*COMMIT).code == 1
    assert repo.box.synapse(*tested).code == 1
    repo.synapse("alone", "--of", "ana", "--", "true")
    assert repo.box.synapse(*COMMIT).code == 1
    assert repo.box.synapse(*tested).code == 0


def test_the_pre_commit_framework_hides_nothing_for_commit_msg_either(repo):
    entry = f"""sh -c 'grep "by bob" "{repo.root}/a" >>~/seen'"""
    check = {"id": "read", "name": "read", "language": "system", "entry": entry, "require_serial": True}
    repo.write("ana", ".pre-commit-config.yaml", json.dumps({"repos": [{"repo": "local", "hooks": [check]}]}))
    repo.run("bob", "rm gone")
    repo.box.done(sys.executable, "-m", "pre_commit", "install", "-t", "pre-commit", "-t", "commit-msg")
    repo.synapse(*COMMIT)
    assert (repo.box.home / "seen").read_text() == "by bob\n" * 2
    assert repo.status() == [" M a", " D gone"]


def test_a_secret_that_only_an_uncommitted_rule_ignores_stays_out(repo):
    repo.write("bob", ".gitignore", ".env\n")
    repo.box.write(".env", "KEY=secret\n")
    hook(repo, "git add -A")
    repo.synapse(*COMMIT)
    assert repo.git("show", "--format=", "--name-only") == "a\n"


@pytest.mark.parametrize("settings", ["lefthook-local.yml", ".config/lefthook-local.yml"])
def test_a_check_in_ignored_settings_is_not_skipped(repo, settings):
    repo.box.write(".git/info/exclude", "lefthook-local.yml\n")
    repo.box.write(settings, "exit 1\n")
    hook(repo, f"test ! -f {settings} || sh {settings}")
    assert repo.box.synapse(*COMMIT).code == 1


@pytest.mark.parametrize("generate", ["cat dist/api >b", "set -e; rm b; cp dist/api b"])
def test_a_generator_that_lacks_build_output_destroys_no_file(repo, generate):
    repo.box.write("dist/api", "generated\n")
    repo.edit("ana", "b", "line 1\n", "by ana\n")
    hook(repo, f"{generate}; git add b")
    repo.synapse(*COMMIT)
    assert repo.git("show", "HEAD:b") == repo.read("b") == "generated\n"


def test_a_hook_stages_through_a_filter_that_only_uncommitted_attributes_name(repo):
    for direction in ("clean", "smudge"):
        repo.git("config", f"filter.cipher.{direction}", "tr a-z n-za-m")
    repo.write("bob", ".gitattributes", "key filter=cipher\n")
    repo.write("ana", "key", "secret\n")
    hook(repo, "git add key")
    repo.synapse(*COMMIT)
    assert repo.git("show", "HEAD:key") == "frperg\n"
    assert repo.status() == [" M a", "?? .gitattributes"]


def test_a_fix_that_would_break_the_checkouts_syntax_stays_out_of_it(repo):
    repo.write("ana", "c.py", "def f():\n  print(1)\n")
    repo.edit("bob", "c.py", "(1)\n", "(1)\n  return 2\n")
    before = repo.read("c.py")
    hook(repo, "git show :c.py | sed 's/^  /    /' >c.py; git add c.py")
    repo.synapse(*COMMIT)
    assert repo.git("show", "HEAD:c.py") == "def f():\n    print(1)\n"
    assert repo.read("c.py") == before
