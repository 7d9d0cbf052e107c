"""The pre-commit hook of a partial commit runs in a private copy."""

import json
import os
import sys

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.support.hooking import script, since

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
def test_lines_that_cannot_take_the_hooks_fix_pass_to_the_neighbouring_writer(repo, last_step):
    """The hook joins two of ana's lines, but bob has a line between them. The checkout stays unchanged."""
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


def test_an_edit_in_the_checkout_during_the_hook_is_kept(repo):
    hook(repo, f"{FORMAT}; git add a; echo meanwhile >>'{repo.root}/a'")
    repo.synapse(*COMMIT)
    assert repo.read("a") == FIXED.replace("line 5", "by bob") + "meanwhile\n"


def test_a_hook_that_fails_in_the_copy_is_not_retried_in_the_checkout(repo):
    hook(repo, "echo run >>~/ran; echo failed >report; grep -q 'by bob' a")
    ended = repo.box.synapse(*COMMIT)
    assert ended.code == 1 and "failed in a private copy" in ended.err
    assert (repo.box.home / "ran").read_text() == "run\n"
    assert repo.git("show", "HEAD:a") == numbered() and repo.status() == [" M a"]


def test_a_hook_reads_current_build_output_and_cannot_change_it(repo):
    repo.box.write("dist/api", "one\n")
    hook(repo, "cat dist/* >>~/seen; echo scribble | tee dist/api >dist/junk; exit 1")
    for change in ("true", "echo two >>dist/api", "rm -r dist"):
        repo.box.done("sh", "-c", change)
        before = repo.picture()
        assert repo.box.synapse(*COMMIT).code == 1
        assert repo.picture() == before
    assert (repo.box.home / "seen").read_text() == "one\none\ntwo\n"


def test_output_compiled_from_another_writers_change_is_left_out_and_reported(repo):
    os.utime(repo.box.write("dist/b.old.js"), (1, 1))
    repo.edit("bob", "b", "line 1\n", "by bob\n")
    repo.box.write("dist/b.js")
    repo.box.write("dist/other.js")
    hook(repo, "ls dist >~/seen; exit 1")
    assert "did not get dist/b.js." in repo.box.synapse(*COMMIT).err
    assert (repo.box.home / "seen").read_text().split() == ["b.old.js", "other.js"]


def test_a_failure_names_a_folder_that_is_too_large_and_how_to_get_it(repo):
    repo.box.write("dist/api")
    os.truncate(repo.box.write("dist/huge"), 101 << 20)
    hook(repo, "test -e dist/api")
    said = repo.box.synapse(*COMMIT).err
    assert "did not get dist." in said and "list it in .worktreeinclude" in said
    repo.box.write(".worktreeinclude", "dist/api\n")
    repo.synapse(*COMMIT)


@pytest.mark.parametrize(("tool", "named"), [(".tox/lint/bin/lint", ".tox"), ("tools/lint.py", "tools/lint.py")])
def test_a_failure_names_the_tool_that_the_copy_lacks_and_how_to_get_it(repo, tool, named):
    repo.box.write(".git/info/exclude", ".tox\n__pycache__\n")
    repo.box.write("__pycache__/a.pyc")
    repo.box.write(tool, "true\n")
    hook(repo, f"sh {tool}")
    said = repo.box.synapse(*COMMIT).err
    assert f"did not get {named}." in said and "list it in .worktreeinclude" in said
    repo.box.write(".worktreeinclude", f"{named}\n")
    repo.synapse(*COMMIT)


def test_a_failure_says_how_to_reach_a_tool_beside_the_project(repo):
    tool = repo.box.write("../lint", "true\n").resolve()
    hook(repo, "sh ../lint")
    said = repo.box.synapse(*COMMIT).err
    assert "anything beside the project" in said and "absolute path" in said
    hook(repo, f"sh '{tool}'")
    repo.synapse(*COMMIT)


def test_another_writers_change_excludes_only_the_output_of_its_package(repo):
    for path in ("package.json", "core/src/index.ts", "web/package.json", "web/src/index.ts"):
        repo.box.write(path, "{}\n")
    repo.run("you", "git add package.json core web; git commit -qm packages")
    repo.write("bob", "web/src/index.ts", "export {};\n")
    kept = ["core/dist/index.js", "dist/core/index.js", "dist/index.js"]
    for path in (*kept, "dist/web/index.js", "web/dist/index.js"):
        repo.box.write(path)
    hook(repo, "find * -name index.js >~/seen")
    repo.synapse(*COMMIT)
    assert sorted((repo.box.home / "seen").read_text().split()) == kept


def test_a_hook_gets_the_users_untracked_files_except_code(repo):
    """Code is copied only if it is configuration or listed in .worktreeinclude. An agent's new file is not copied."""
    for path in ("new/words.txt", "new/rules.json", "new/eslint.config.js", "new/draft.py", "new/check.py"):
        repo.write("you", path, "1\n")
    repo.write("bob", "new/notes.txt", "1\n")
    repo.write("you", ".worktreeinclude", "check.py\n")
    hook(repo, "ls new >~/seen")
    repo.synapse(*COMMIT)
    assert (repo.box.home / "seen").read_text().split() == ["check.py", "eslint.config.js", "rules.json", "words.txt"]


@pytest.mark.parametrize("stage", ["git add -A", "git add -f ."])
def test_files_copied_for_the_hook_to_read_are_neither_committed_nor_changed(repo, stage):
    repo.run("you", "printf '.env\\n!key\\n' >>.gitignore; git commit -qm rules .gitignore")
    given = (".env", ".env.production", "key", "dist/token", "lefthook-local.yml")
    for path in given:
        repo.write("you", path, "secret\n")
    hook(repo, f"cat {' '.join(given)} >~/seen; echo more | tee -a .env .env.production key; {stage}")
    repo.synapse(*COMMIT)
    assert (repo.box.home / "seen").read_text() == "secret\n" * len(given)
    assert repo.git("show", "--format=", "--name-only") == "a\n"
    assert {repo.read(path) for path in given} == {"secret\n"}


def test_a_hook_finds_symbolic_refs_and_submodules(repo):
    repo.git("init", "-q", "lib")
    repo.box.write("lib/check", "exit 0\n")
    repo.run("you", "(cd lib; git add .; git commit -qm lib); git submodule -q add ./lib; git commit -qm lib")
    repo.git("update-ref", "refs/remotes/origin/trunk", "HEAD")
    repo.git("symbolic-ref", "refs/remotes/origin/HEAD", "refs/remotes/origin/trunk")
    hook(repo, "sh lib/check && git symbolic-ref --short refs/remotes/origin/HEAD >~/seen && git add -A")
    assert "runs in the checkout" not in repo.box.synapse(*COMMIT).err
    assert (repo.box.home / "seen").read_text() == "origin/trunk\n"
    assert repo.git("show", "--format=", "--name-only") == "a\n"


def test_a_hooks_own_files_in_the_git_dir_are_copied_back_only_on_success(repo):
    hook(repo, "git write-tree >.git/checked; git rev-parse HEAD >.git/MERGE_HEAD; test -e .git/allowed")
    hook(repo, 'test "$(git write-tree)" = "$(cat .git/checked)"', "commit-msg")
    assert repo.box.synapse(*COMMIT).code == 1 and not (repo.root / ".git/checked").exists()
    repo.box.write(".git/allowed")
    repo.synapse(*COMMIT)
    assert not (repo.root / ".git/MERGE_HEAD").exists() and "by ana" in repo.git("show", "HEAD:a")


def test_a_hook_that_regenerates_a_tracked_file_and_fails_leaves_it_in_the_checkout(repo):
    hook(repo, "echo generated >b; git diff --quiet")
    assert "has changed b, and failed" in repo.box.synapse(*COMMIT).err
    assert repo.read("b") == "generated\n"


def test_a_hook_that_stages_another_writers_file_is_rerun_in_the_copy(repo):
    repo.write("ana", "c", "by ana\n")
    repo.edit("ana", "a", "by ana\n", "line 6\n")
    hook(repo, "echo run >>~/ran; git add -A")
    ended = repo.box.synapse("commit", "-F", "-", "--of", "ana", stdin=b"piped\n")
    assert ended.code == 0 and "--no-verify" not in ended.err
    assert (repo.box.home / "ran").read_text() == "run\n" * 2
    assert repo.git("show", "--format=%s", "--name-only") == "piped\n\nc\n" and repo.status() == [" M a"]


def test_a_failure_in_the_checkout_names_other_writers_uncommitted_work(repo):
    repo.write("ana", "c", "by ana\n")
    repo.edit("ana", "a", "by ana\n", "line 6\n")
    hook(repo, "! grep -q 'by bob' a")
    ended = repo.box.synapse(*COMMIT)
    assert ended.code == 1 and "a by bob" in ended.err and "--no-verify" not in ended.err


@pytest.mark.parametrize(("context_lines", "is_misplaced"), [(0, True), (1, False)])
def test_a_line_misplaced_by_a_hook_in_the_checkout_is_reported(repo, context_lines, is_misplaced):
    repo.edit("bob", "a", "by bob\n", "line 5\n")
    repo.edit("bob", "a", "line 10\n", "line 10\nadded by bob\n")
    # A private copy cannot be used with this hooks path, so the hook runs in the checkout.
    repo.git("config", "core.hooksPath", repo.root)
    add_header = "(echo header; git show :a) >a; git add a"
    aside = f"git diff -U{context_lines} >.git/aside; {add_header}; git apply --unidiff-zero .git/aside"
    script(repo.root / "pre-commit", aside)
    ended = repo.box.synapse(*COMMIT)
    assert ended.code == 0 and "runs in the checkout" in ended.err
    assert ("wrong place in a" in ended.err) == is_misplaced


@since(2, 54)
def test_a_hook_in_gits_settings_runs_once_in_the_copy_and_keeps_its_other_events(repo):
    repo.git("config", "hook.look.command", 'sh -c "grep -c bob a >>~/seen; true"')
    for event in ("pre-commit", "commit-msg"):
        repo.git("config", "--add", "hook.look.event", event)
    repo.synapse(*COMMIT)
    assert (repo.box.home / "seen").read_text() == "0\n1\n"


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


def test_a_hook_run_neither_counts_as_a_test_run_nor_invalidates_one(repo):
    hook(repo, "true")
    hook(repo, "grep -q good $1", "commit-msg")
    tested = ("commit", "--if-tested", "-m", "good", "--of", "ana")
    assert repo.box.synapse(*COMMIT).code == 1
    assert repo.box.synapse(*tested).code == 1
    repo.synapse("alone", "--of", "ana", "--", "true")
    assert repo.box.synapse(*COMMIT).code == 1
    assert repo.box.synapse(*tested).code == 0


def test_the_pre_commit_framework_leaves_other_writers_changes_in_the_checkout(repo):
    """This holds for its commit-msg hook as well as for its pre-commit hook."""
    entry = f"""sh -c 'grep "by bob" "{repo.root}/a" >>~/seen'"""
    check = {"id": "read", "name": "read", "language": "system", "entry": entry, "require_serial": True}
    repo.write("ana", ".pre-commit-config.yaml", json.dumps({"repos": [{"repo": "local", "hooks": [check]}]}))
    repo.run("bob", "rm gone")
    repo.box.done(sys.executable, "-m", "pre_commit", "install", "-t", "pre-commit", "-t", "commit-msg")
    repo.synapse(*COMMIT)
    assert (repo.box.home / "seen").read_text() == "by bob\n" * 2
    assert repo.status() == [" M a", " D gone"]


def test_a_secret_that_only_an_uncommitted_rule_ignores_is_not_committed(repo):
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
    repo.edit("ana", "b", "line 1\n", "by ana\n")
    hook(repo, f"{FORMAT}; {generate}; git add b")
    before = repo.picture()
    ended = repo.box.synapse(*COMMIT)
    assert ended.code == 1 and "emptied or deleted b" in ended.err
    assert repo.picture() == before and repo.git("show", "HEAD:b") == numbered()

    repo.box.write("dist/api", "generated\n")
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


def test_a_fix_is_not_applied_to_the_checkout_if_it_would_break_the_syntax(repo):
    repo.write("ana", "c.py", "def f():\n  print(1)\n")
    repo.edit("bob", "c.py", "(1)\n", "(1)\n  return 2\n")
    before = repo.read("c.py")
    hook(repo, "git show :c.py | sed 's/^  /    /' >c.py; git add c.py")
    repo.synapse(*COMMIT)
    assert repo.git("show", "HEAD:c.py") == "def f():\n    print(1)\n"
    assert repo.read("c.py") == before
