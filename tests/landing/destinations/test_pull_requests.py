"""`land --pr` against a bare repository, with stand-ins for `gh` and `glab`."""

import os
import shutil
import sys
import time

import pytest

from synapse_git.base import processes
from synapse_git.landing.destinations import network
from tests.faults.scale import variants
from tests.support.waiting import until


@pytest.mark.parametrize("program", variants(["gh", "glab"], short=["gh"]))
def test_the_tested_commit_is_pushed_and_reruns_update_the_pull_request(project, remote, program):
    remote.forge(program)
    one = project.branch("one")
    project.sh("git commit -q --amend -m 'Add $(one)' -m 'Because.'", one)
    project.tests("test -e theirs.txt")
    remote.colleague("echo >theirs.txt")
    local_main = project.at("main")
    first = remote.land(cwd=one)
    assert (first["status"], first["pushed_to"]) == ("pushed", "origin/one")
    assert project.tested() == [remote.branches()["one"]] == [project.at("one@{upstream}")]

    remote.colleague("echo >later.txt")
    remote_main = remote.branches()["main"]
    project.sh("echo more >>one.txt; git commit -qa --amend --no-edit", one)
    second = remote.land(cwd=one)
    assert remote.branches() == {"main": remote_main, "one": project.tested()[-1]}
    assert (project.at("one^"), project.at("main")) == (remote_main, local_main)
    (request,) = remote.requests()
    assert first["pull_request"] == second["pull_request"] == request["url"]
    assert (request["title"], request.get("body") or request["description"]) == ("Add $(one)", "Because.")
    assert "1 ahead, pushed" in project.box.done("synapse-git", "status", cwd=project.root)
    assert "theirs.txt" not in project.box.done("synapse-git", "diff", "one", "--branch", cwd=project.root)


@pytest.mark.parametrize(
    ("program", "template"),
    [("gh", ".github/PULL_REQUEST_TEMPLATE.md"), ("glab", ".gitlab/merge_request_templates/Default.md")],
)
def test_a_new_pull_request_uses_the_template_or_the_given_text(project, remote, program, template):
    remote.forge(program)
    remote.colleague(f"mkdir -p {os.path.dirname(template)}; printf 'Checklist\\r\\n' >{template}")
    project.sh("git commit -q --amend -m one -m Because.", project.branch("one"))
    project.branch("two")
    (project.root.parent / "body.md").write_bytes("Größe\r\nzwei\r\n".encode("utf-8-sig"))
    assert project.land("--pr", "two", "--body-file", "missing.md").code == project.land("two", "--draft").code == 2
    remote.land("one")
    remote.land("two", "--draft", "--title", "My title", "--body-file", "../body.md")
    opened = [(one["title"], one.get("body") or one["description"], one["draft"]) for one in remote.requests()]
    assert opened == [("one", "Because.\n\nChecklist", False), ("My title", "Größe\nzwei", True)]


def test_a_description_that_is_not_utf8_is_refused_with_the_cause(project, remote):
    remote.forge("gh")
    remote.colleague(r"printf 'Checklist\ncaf\351\n' >pull_request_template.md")
    project.branch("one")
    body = project.root.parent / "body.md"
    body.write_bytes("Größe\n".encode() + b"caf\xe9\n")
    refused = project.land("--pr", "one", "--body-file", "../body.md")
    assert (refused.code, [*remote.branches()]) == (2, ["main"])
    assert "../body.md: line 2 is not UTF-8 text. Save it as UTF-8" in refused.err

    pushed = remote.land("one")
    assert (pushed["status"], remote.requests()) == ("pushed", [])
    assert any("main:pull_request_template.md: line 2 is not UTF-8" in note for note in pushed["notes"])

    body.write_bytes("Größe\ncafé\n".encode())
    remote.land("one", "--body-file", "../body.md")
    assert [request["body"] for request in remote.requests()] == ["Größe\ncafé"]


def test_failing_tests_prevent_the_push_and_the_advice_fits_pull_requests(project, remote):
    one = project.branch("one")
    remote.colleague("echo >theirs.txt")
    project.tests("test ! -e one.txt")
    before = project.at("one")
    found = remote.land("one")
    assert (found["reason"], [*remote.branches()]) == ("tests", ["main"])
    assert found["fix"].endswith("git rebase origin/main")
    assert (project.at("one"), project.status(one)) == (before, "## one")
    assert "synapse-git land --pr one" in project.box.done("synapse-git", "status", cwd=project.root)


def test_the_advised_rebase_after_a_squash_merge_replays_only_new_commits(project, remote):
    one = project.branch("one")
    project.sh("echo second >>one.txt; git commit -qam second", one)
    remote.land("one")
    remote.colleague("git merge -q --squash origin/one; git push -q origin :one")
    project.sh("echo third >>one.txt; git commit -qam third", one)
    remote.colleague("echo theirs >>one.txt")
    assert project.box.run("sh", "-c", remote.land("one")["fix"].partition("land again: ")[2]).code == 1
    project.sh("echo both >one.txt; git add .; GIT_EDITOR=true git rebase --continue", one)
    assert remote.land("one")["status"] == "pushed"
    assert remote.sh("git log --format=%s main..one") == "third"


def test_a_colleagues_commit_is_neither_overwritten_nor_rewritten(project, remote):
    one = project.branch("one")
    remote.land("one")
    remote.colleague("echo >review.txt", "one")
    remote.colleague("echo >theirs.txt")
    theirs = remote.branches()["one"]
    refused = remote.land("one")
    assert (refused["reason"], remote.branches()["one"]) == ("remote", theirs)

    project.sh("git fetch -q; git merge -q origin/one; git reset -q --hard HEAD^", one)  # now it is in the reflog
    assert (remote.land("one")["reason"], remote.branches()["one"]) == ("remote", theirs)

    project.sh(refused["fix"].partition("again: ")[2])
    assert remote.land("one")["status"] == "pushed"
    remote.sh(f"git merge-base --is-ancestor {theirs} one; git merge-base --is-ancestor main one")


@pytest.mark.parametrize("then", ["true", "git fetch -q"])
def test_a_commit_pushed_during_the_tests_is_not_overwritten(project, remote, then):
    project.branch("one")
    remote.land("one")
    remote.colleague("echo >theirs.txt")
    theirs = remote.sh("git commit-tree -p one -m theirs 'one^{tree}'")
    project.tests(f"git -C {remote.root} update-ref refs/heads/one {theirs}; {then}")
    assert (remote.land("one")["reason"], remote.branches()["one"]) == ("remote", theirs)


def test_main_is_never_pushed_whatever_the_upstream_or_target(project, remote):
    project.sh("git config push.default upstream; git worktree add -q ../one -b one origin/main")
    project.commit("echo >unpushed.txt")
    project.sh("git merge -q main; git commit -q --allow-empty -m empty; echo >one.txt", project.root.parent / "one")
    project.sh("git add .; git commit -qm one", project.root.parent / "one")
    remote.sh("git branch release main")
    project.sh("git fetch -q")
    before = remote.branches()
    assert "it includes 1 commit of main that origin/main lacks" in remote.land("one")["notes"]
    assert remote.land("main", "--into", "release")["reason"] == "remote"
    assert project.land("--pr", env=remote.env).code == 2
    assert remote.branches() == before | {"one": project.at("one")}


def test_without_a_login_the_push_succeeds_and_shows_the_remotes_output(project, remote):
    remote.forge("gh")
    project.branch("one")
    hook = "#!/bin/sh\necho Visit https://forge.invalid/new/one\n"
    project.box.write("hooks/post-receive", hook, cwd=remote.root).chmod(0o755)
    ended = project.land("--pr", "one", env=remote.env | {"LOGGED_OUT": "1"})
    assert ended.code == 0 and "one" in remote.branches()
    assert "remote: Visit https://forge.invalid/new/one" in ended.out and "auth login" in ended.out


def test_a_fork_gets_the_branch_and_the_upstream_gets_the_pull_request(project, remote):
    remote.forge("gh")
    fork = remote.root.parent / "fork.git"
    project.sh(f"git init -q --bare {fork}; git remote add mine {fork}; git config remote.pushDefault mine")
    project.branch("one")
    assert remote.land("one")["pushed_to"] == "mine/one"
    (request,) = remote.requests()
    assert request["head"].endswith(":one") and request["repo"].endswith("/origin")
    assert ([*remote.branches()], project.sh("git rev-parse one", fork)) == (["main"], project.at("one"))


def test_land_by_pr_sets_the_default_and_rejects_a_typo(project, remote):
    project.branch("one")
    before = project.at("main")
    project.sh("git config synapse.land.by pull")
    assert "neither pr nor local" in project.land("one").err
    project.sh("git config synapse.land.by pr")
    assert "would push one" in project.land("--all", "--dry-run").out and [*remote.branches()] == ["main"]
    has_forge = any(map(shutil.which, ("gh", "glab")))
    assert ("open no pull request" in project.land("--all", "--dry-run").err) != has_forge
    assert "1 pushed" in project.land("--all", "--remove", env=remote.env).out
    assert project.at("main") == before
    assert project.outcome("one", "--no-pr")["status"] == "landed"


def test_a_squashed_branch_is_not_pushed_again(project, remote):
    project.branch("one")
    remote.land("one")
    remote.colleague("git merge -q --squash origin/one; git push -q origin :one")
    found = remote.land("one", "--remove")
    assert (found["status"], found["removed"], [*remote.branches()]) == ("already", True, ["main"])


def test_without_a_terminal_nothing_can_ask_for_a_password(project, remote):
    project.branch("one")
    asks = 'echo "prompts: $GIT_TERMINAL_PROMPT" >&2; read -r password </dev/tty; false'
    project.sh("git remote set-url origin ssh://forge.invalid/shop")
    found = remote.land("one", env={"GIT_SSH_COMMAND": asks, "GIT_SSH_VARIANT": "simple"})
    assert found["reason"] == "remote" and "prompts: 0" in found["output"]
    assert "cannot ask for a password" in found["fix"]


def test_an_unresponsive_program_is_killed_with_its_children(tmp_path):
    began = time.monotonic()
    done = network.run(["/bin/sh", "-c", "sleep 60 & echo $! >pid; wait"], str(tmp_path), os.environ, 0.5)
    assert not done.ok and "no answer" in done.errors[-1] and time.monotonic() - began < 30
    until(lambda: processes.look_up(int((tmp_path / "pid").read_text())) is None)


def test_only_a_command_without_a_timeout_stays_in_the_terminals_session(tmp_path):
    """Only in that session can a program ask the user for a password."""
    same_session = [sys.executable, "-c", f"import os; exit(os.getsid(0) != {os.getsid(0)})"]
    assert network.run(same_session, str(tmp_path), os.environ, None).ok
    assert not network.run(same_session, str(tmp_path), os.environ, 30.0).ok
