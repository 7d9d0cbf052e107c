"""The Git server's hook (`check --pre-receive`) and the job for pull requests bind people who have no hooks."""

import re
import shlex
from pathlib import Path
from typing import NamedTuple

import pytest

from synapse_git.client import hub_client
from tests.hub.team import git_server
from tests.hub.team.hosts import NAMESPACE, Host, invite, saved_claims_file
from tests.support.box import Box
from tests.support.waiting import until

pytestmark = pytest.mark.hub


class Site(NamedTuple):
    """ana has claimed src/a.py on the team's ``owner``. The member ``server`` checks the pushes to ``repository``."""

    owner: Host
    server: Host
    outsider: Box
    repository: Path


@pytest.fixture
def site(team, tmp_path):
    owner, server = team
    repository = Path(owner.done("git", "remote", "get-url", "origin").strip())
    git_server.install_hook(server, repository)
    owner.done("git", "switch", "-qc", "cart")
    owner.done("synapse-git", "claim", "src/a.py", "-t", "cart", "--until-merged", agent="ana")
    with Box(tmp_path / "outsider") as outsider:
        outsider.done("git", "clone", "-q", repository, ".")
        yield Site(owner, server, outsider, repository)


def push(outsider, path, *targets, start="origin/main"):
    """Commit a change of ``path`` on top of ``start``, and push it to ``targets``, or else to main."""
    outsider.done("git", "fetch", "-q")
    outsider.done("git", "reset", "-q", "--hard", start)
    outsider.done("sh", "-c", f"echo more >>{path} && git add -A && git commit -qm change")
    refspecs = [f"+HEAD:refs/{target}" for target in targets or ["heads/main"]]
    return outsider.git("push", "-q", "--no-verify", "origin", *refspecs, env={"SYNAPSE_OVERRIDE": "agreed"})


def assert_refused(result):
    assert result.code == 1 and "src/a.py is held by" in result.text, result.text


def assert_passes(result):
    assert result.code == 0, result.text


def propose(holder):
    assert holder.commit("src/a.py", "ana").code == 0
    holder.done("git", "push", "-qu", "origin", "cart", agent="ana")

    def is_reported():
        report = hub_client.claims(holder.env, namespace=NAMESPACE)[0]["report"]
        return report["files"] and not report["has_further_work"]

    until(is_reported)


def test_doctor_names_the_servers_hook_and_fails_if_it_cannot_run(site):
    report = site.server.synapse("doctor", cwd=site.repository)
    assert "pushes are checked by" in report.text and "no repository is protected" not in report.text
    (site.repository / "hooks/pre-receive").chmod(0o644)
    report = site.server.synapse("doctor", cwd=site.repository)
    assert report.code == 1 and "chmod +x" in report.text


@pytest.mark.parametrize(
    ("folder", "server", "wrong", "right"),
    [
        ("@hashed/6b/86", "GitLab", "hooks/pre-receive", "custom_hooks/pre-receive.d/synapse"),
        ("@hashed/6b/86", "GitLab", "hooks/pre-receive.d/synapse", "custom_hooks/pre-receive.d/synapse"),
        ("forgejo-repositories/acme", "Gitea or Forgejo", "hooks/pre-receive", "hooks/pre-receive.d/synapse"),
    ],
)
def test_doctor_moves_a_hook_to_where_the_server_runs_it(box, folder, server, wrong, right):
    box.done("git", "init", "-q", "--bare", "--template=", repository := box.cwd / folder / "api.git")
    git_server.install_hook(box, repository, wrong)
    report = box.synapse("doctor", cwd=repository)
    assert report.code == 1 and f"wrong place for {server}" in report.text and "are checked" not in report.text
    (advice,) = re.findall(r"mkdir -p .*", report.text)
    box.done("sh", "-ec", advice)
    report = box.synapse("doctor", cwd=repository)
    assert report.code == 0 and f"pushes are checked by {repository / right}. " in report.text


@pytest.mark.parametrize(
    ("file", "server"),
    [
        ("hooks/pre-receive", "plain Git"),
        ("hooks/pre-receive.d/synapse", "Gitea or Forgejo"),
        ("custom_hooks/pre-receive", "GitLab"),
    ],
)
def test_doctor_says_who_runs_the_hook_on_an_unknown_server(box, file, server):
    box.done("git", "init", "-q", "--bare", ".")
    git_server.install_hook(box, box.cwd, file)
    assert f"{file} if this server is {server}." in box.synapse("doctor").text


def test_on_gitlab_each_line_of_a_refusal_is_marked_for_its_page(site):
    """GitLab reads the error output if there is any, and shows only its marked lines."""
    old = site.server.done("git", "rev-parse", "main", cwd=site.repository).strip()

    def merge(path):
        assert_passes(push(site.outsider, path, "heads/topic"))
        new = site.outsider.done("git", "rev-parse", "HEAD").strip()
        hook, line = site.repository / "hooks/pre-receive", f"{old} {new} refs/heads/main\n".encode()
        env = {"GIT_DIR": str(site.repository), "GL_REPOSITORY": "project-1"}
        return site.server.run(hook, cwd=site.repository, env=env, stdin=line)

    assert merge("src/b.py") == (0, "", "")
    assert_refused(refused := merge("src/a.py"))
    site.server.done("git", "config", "--unset", "synapse.namespace", cwd=site.repository)
    failed = merge("src/b.py")
    assert failed.code and "git config synapse.namespace" in failed.err
    for result in (refused, failed):
        assert not result.out and all(line.startswith("GL-HOOK-ERR: ") for line in result.err.splitlines())


def test_doctor_looks_for_no_hook_in_a_deleted_directory(box):
    report = box.run("sh", "-c", "mkdir gone && cd gone && rmdir ../gone && synapse-git doctor")
    assert "no repository is protected" in report.text


def test_a_claimed_file_is_refused_until_the_printed_release_has_run(site):
    assert_passes(push(site.outsider, "src/b.py"))
    assert_passes(push(site.outsider, "src/a.py", "heads/topic"))
    assert_refused(push(site.outsider, "src/a.py", "heads/second", "heads/main"))
    assert not site.outsider.done("git", "ls-remote", "origin", "second")
    assert_refused(refused := push(site.outsider, "src/a.py"))
    (advice,) = [line for line in refused.err.splitlines() if "--force" in line]
    site.server.done(*shlex.split(advice[advice.index("synapse-git release") :]))
    assert_passes(push(site.outsider, "src/a.py"))


def test_the_holders_work_passes_and_its_merge_frees_the_file(site):
    propose(site.owner)
    assert_refused(push(site.outsider, "src/a.py", start="origin/cart"))
    site.outsider.done("sh", "-ec", "git reset -q --hard origin/main; git merge --squash origin/cart; git commit -m x")
    assert_passes(site.outsider.git("push", "-q"))
    assert_passes(push(site.outsider, "src/a.py"))


def test_each_long_lived_branch_is_checked(site):
    """Those are the usual names, the repository's default branch, the committed `land.bases`, and any alias."""
    site.outsider.write(".synapse.toml", '[land]\nbases = ["live/*"]\n')
    site.outsider.done("git", "add", "-A")
    site.outsider.done("git", "commit", "-qm", "settings")
    branches = ["release/1.0", "live/eu", "primary"]
    site.outsider.done("git", "push", "-q", "origin", "main", *(f"main:{branch}" for branch in branches))
    site.server.done("git", "symbolic-ref", "HEAD", "refs/heads/primary", cwd=site.repository)
    site.server.done("git", "symbolic-ref", "refs/heads/alias", "refs/heads/main", cwd=site.repository)
    for branch in ("main", "alias", *branches):
        assert_refused(push(site.outsider, "src/a.py", f"heads/{branch}"))
    assert_passes(site.outsider.git("push", "-q", "origin", ":release/1.0"))


def test_a_new_long_lived_branch_cannot_bring_a_change_of_a_claimed_file(site):
    assert_refused(push(site.outsider, "src/a.py", "heads/release/2.1"))
    assert_passes(push(site.outsider, "src/b.py", "heads/release/2.1"))


def test_a_new_long_lived_branch_may_start_from_an_old_commit_or_another_such_branch(site):
    assert_passes(push(site.outsider, "docs/guide.md"))
    assert_passes(push(site.outsider, "docs/guide.md", "heads/develop"))
    site.owner.done("synapse-git", "claim", "docs", agent="ana")
    assert_passes(push(site.outsider, "src/b.py", "heads/release/1.0", start="origin/main~"))
    assert_passes(push(site.outsider, "src/b.py", "heads/release/2.0", start="origin/develop"))


def test_a_forced_push_cannot_drop_a_change_of_a_claimed_file(site):
    assert_passes(push(site.outsider, "docs/guide.md"))
    site.owner.done("synapse-git", "claim", "docs", agent="ana")
    refused = push(site.outsider, "src/b.py", start="origin/main~")
    assert refused.code == 1 and "docs/guide.md is held by" in refused.err


def test_the_holder_can_push_straight_to_main(site):
    assert site.owner.commit("src/a.py", "ana").code == 0
    assert_passes(site.owner.git("push", "-q", "origin", "HEAD:main", agent="ana"))


def test_a_push_to_a_short_lived_branch_asks_nobody(site):
    site.server.stop_hub()
    site.owner.stop_hub()
    for target in ("heads/topic", "heads/topic", "tags/v1"):
        assert push(site.outsider, "src/a.py", target) == (0, "", "")
    assert not site.server.hub_pid()


def test_the_last_known_claims_count_while_the_owner_is_away(site):
    """The hook also starts the server's hub, which has to read those claims from its disk."""
    saved = saved_claims_file(site.server)
    until(lambda: saved.exists() and "src/a.py" in saved.read_text())
    site.owner.stop_hub()
    site.server.stop_hub()
    assert_refused(push(site.outsider, "src/a.py"))
    assert_passes(passed := push(site.outsider, "src/b.py"))
    assert "last known claims" in passed.err
    site.server.done("git", "config", "synapse.guard.ownerDown", "refuse", cwd=site.repository)
    assert "OWNER_UNREACHABLE" in push(site.outsider, "src/b.py").err


def test_a_hook_that_knows_no_team_lets_nothing_reach_main(site):
    site.server.done("git", "config", "synapse.namespace", "acme/typo", cwd=site.repository)
    assert "in no team" in (refused := push(site.outsider, "src/b.py")).err and refused.code == 1
    site.server.done("git", "config", "--unset", "synapse.namespace", cwd=site.repository)
    assert "git config synapse.namespace" in (refused := push(site.outsider, "src/b.py")).err and refused.code == 1


def test_a_hook_that_hides_the_pushed_commits_lets_nothing_reach_main(site):
    hook = site.repository / "hooks/pre-receive"
    hook.write_text(hook.read_text().replace("exec ", "unset GIT_OBJECT_DIRECTORY\nexec "))
    for target in ("heads/main", "heads/release/2.1"):
        refused = push(site.outsider, "src/a.py", target)
        assert refused.code == 1 and "must keep Git's variables" in refused.err
    assert_passes(push(site.outsider, "src/a.py", "heads/topic"))


def test_a_server_that_was_removed_from_the_team_lets_nothing_reach_main(site):
    site.owner.done("synapse-git", "team", "remove", NAMESPACE, "b")
    assert "has removed this machine" in (refused := push(site.outsider, "src/a.py")).err and refused.code == 1


def test_a_server_outside_the_team_checks_with_a_token(site, tmp_path):
    site.server.done("git", "config", "--unset", "synapse.namespace", cwd=site.repository)
    with Box(tmp_path / "git") as account:
        git_server.install_hook_with_token(account, site.repository, *invite(site.owner, "--read-only"))
        assert_refused(push(site.outsider, "src/a.py"))
        assert_passes(push(site.outsider, "src/b.py"))
        site.owner.stop_hub()
        assert "OWNER_UNREACHABLE" in (refused := push(site.outsider, "src/b.py")).err and refused.code == 1
        assert_passes(push(site.outsider, "src/a.py", "heads/topic"))
        assert not account.state.exists()


def test_the_manuals_job_checks_a_request_from_a_fork(site):
    """Such a request is on no branch of the repository. The job leaves the runner's files as they are."""
    propose(site.owner)
    assert_passes(push(site.outsider, "src/a.py", "pull/1/head"))
    assert_passes(push(site.outsider, "src/b.py", "pull/2/head"))
    site.outsider.done("git", "push", "-q", "origin", "origin/cart:refs/pull/3/head")
    assert_refused(git_server.run_job(site.server, 1))
    for number in (2, 3):
        assert_passes(git_server.run_job(site.server, number))
    assert git_server.run_job(site.server, 4).code != 0
    assert (site.server.repo / "src/b.py").read_text() == "b = 1\n"


@pytest.mark.parametrize(
    "words", [["--pre-receive", "src"], ["--pre-receive", "--commits", "a..b"], ["--owner", "https://127.0.0.1:1", "a"]]
)
def test_options_that_do_not_go_together_are_an_error(box, words):
    assert box.synapse("check", *words).code == 2


def test_input_that_is_not_a_hooks_is_an_error(box):
    box.cwd = box.init()
    assert box.synapse("check", "--pre-receive", stdin=b"--output=x main refs/heads/main\n").code == 2
    assert box.synapse("check", "--pre-receive", stdin=b"hello\n").code == 2
    assert box.synapse("check", "--pre-receive").code == 2
