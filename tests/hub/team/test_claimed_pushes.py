"""A push to a long-lived branch, and `check --commits`, are compared with other machines' explicit claims."""

import time
from contextlib import contextmanager

import pytest

from synapse_git.client import hub_client
from synapse_git.repo import reflogs
from tests.hub.team.hosts import NAMESPACE, origin, pair
from tests.support.box import Box
from tests.support.waiting import settle, until

pytestmark = pytest.mark.hub

OVERRIDE = {"SYNAPSE_OVERRIDE": "agreed"}


@pytest.fixture(scope="module")
def machines(tmp_path_factory):
    root = tmp_path_factory.mktemp("pushes")
    with Box(root) as box, pair(box, root, "--edits", "warn") as hosts:
        yield hosts, hosts[0].done("git", "rev-parse", "HEAD").strip()


@pytest.fixture
def hosts(machines):
    """The owner and a member. The remote has only main, with the first commit, and nothing is claimed."""
    hosts, first = machines
    yield hosts
    remote = url_of(hosts[0])
    for branch in hosts[0].done("git", "-C", remote, "for-each-ref", "--format=%(refname)").split():
        hosts[0].done("git", "-C", remote, "update-ref", "-d", branch)
    hosts[0].done("git", "-C", remote, "update-ref", "refs/heads/main", first)
    for host in hosts:
        host.done("git", "fetch", "-q", "--prune")
        host.done("git", "checkout", "-qf", "main")
        host.clear()
        # The next test claims the same task. Until its next poll, the hub would take this test's pushes for that work.
        settle(host)


def url_of(host):
    return host.done("git", "remote", "get-url", "origin").strip()


def commit(host, script="echo more >>src/a.py", agent="bob"):
    host.done("sh", "-c", f"{script} && git add -A && git commit -qm change", agent=agent, env=OVERRIDE)


def claim(host, path="src/a.py"):
    host.done("synapse-git", "claim", path, "-t", "basket", agent="ana")


def push(host, *words, **options):
    return host.git("push", "-q", *(words or ("origin", "HEAD:main")), agent="bob", **options)


def assert_refused(result):
    assert result.code == 1, result.text
    assert "SCOPE_CONFLICT" in result.text


def assert_passes(result):
    assert result.code == 0, result.text


@contextmanager
def configured(host, key, value):
    host.done("git", "config", key, value)
    try:
        yield
    finally:
        host.done("git", "config", "--unset", key)


def propose(holder, owner):
    """Have the holder claim a file, and push a change of it to the branch `basket`."""
    claim(holder)
    holder.done("git", "checkout", "-qB", "basket")
    commit(holder, "echo hers >>src/a.py", agent="ana")
    holder.done("git", "push", "-qu", "origin", "basket", agent="ana")
    until(lambda: hub_client.claims(owner.env, namespace=NAMESPACE)[0]["report"]["files"])


@pytest.mark.parametrize("order", [1, -1], ids=["by-member", "by-owner"])
def test_a_push_to_main_is_refused_until_the_file_is_released(hosts, order):
    """Pushing the commit to another branch first is no way around."""
    holder, pusher = hosts[::order]
    commit(pusher)
    claim(holder)
    elsewhere = push(pusher, "origin", "HEAD:refs/heads/topic")
    assert "warning" in elsewhere.err
    assert_passes(elsewhere)
    assert_refused(refused := push(pusher))
    assert 'SYNAPSE_OVERRIDE="why" git push' in refused.err
    holder.done("synapse-git", "release", "-t", "basket", agent="ana")
    assert_passes(push(pusher))


@pytest.mark.parametrize(
    ("script", "claimed"),
    [
        ("git rm -q src/a.py", "src/a.py"),
        ("git mv src/a.py src/z.py", "src/a.py"),
        ("chmod +x src/a.py", "src/a.py"),
        ("echo new >src/new.py", "src"),
        ("echo new >SRC.txt", "src.txt"),
    ],
)
def test_each_kind_of_change_is_refused(hosts, script, claimed):
    holder, pusher = hosts
    commit(pusher, script)
    claim(holder, claimed)
    assert_refused(push(pusher))


def test_each_way_to_name_the_remote_or_the_branch_is_refused(hosts):
    holder, pusher = hosts
    commit(pusher)
    claim(holder)
    url = url_of(pusher)
    for remote in (url, f"file://{url}", f"../{'../' * len(pusher.repo.parts)}{url}"):
        assert_refused(push(pusher, remote, "main"))
    assert_refused(push(pusher, "origin", "HEAD:refs/heads/topic", "+HEAD:main"))
    assert_passes(push(pusher, env=OVERRIDE))


def test_other_files_own_claims_and_other_remotes_pass(hosts, tmp_path):
    holder, pusher = hosts
    pusher.done("git", "clone", "-q", "--bare", url_of(pusher), tmp_path / "fork.git")
    claim(holder)
    pusher.done("synapse-git", "claim", "src/b.py", agent="carl")
    commit(pusher, "echo more >>src/b.py")
    assert_passes(push(pusher))
    commit(pusher)
    assert_passes(push(pusher, tmp_path / "fork.git", "main"))
    assert_passes(push(pusher, "origin", "HEAD:refs/heads/production"))
    assert_passes(push(pusher, "origin", ":production"))


def test_a_forced_push_cannot_drop_a_change_of_a_claimed_file(hosts):
    holder, pusher = hosts
    claim(holder)
    commit(holder, agent="ana")
    holder.done("git", "push", "-q", agent="ana")
    unfetched = push(pusher, "--force", "origin", "main")
    assert unfetched.code == 1
    assert "commits that you have not fetched" in unfetched.err
    pusher.done("git", "fetch", "-q")
    assert_refused(push(pusher, "--force", "origin", "main"))


def test_main_can_be_promoted_but_an_old_branch_excuses_no_deletion(hosts):
    holder, pusher = hosts
    assert_passes(push(pusher, "origin", "main:production", "main:release/1"))
    commit(pusher, "git rm -q src/a.py && echo more >>src/b.py && echo new >src/new.py")
    assert_passes(push(pusher))
    claim(holder, "src")
    assert_passes(push(pusher, "origin", "main:production"))
    commit(pusher, "git rm -q src/new.py")
    assert_refused(push(pusher))


def test_a_new_long_lived_branch_excuses_only_its_later_changes(hosts):
    holder, pusher = hosts
    commit(pusher)
    commit(pusher)
    claim(holder)
    assert_passes(push(pusher, "origin", "HEAD:refs/heads/release/1.0"))
    assert_refused(push(pusher))
    assert_refused(push(pusher, "origin", "HEAD~:main"))
    commit(pusher, "echo more >>src/b.py")
    assert_passes(push(pusher, "origin", "HEAD:release/1.0"))
    assert_refused(push(pusher))
    holder.done("git", "pull", "-q", "origin", "release/1.0", agent="ana", env=OVERRIDE)
    commit(holder, agent="ana")
    holder.done("git", "push", "-q", "origin", "HEAD:release/1.0", agent="ana")
    pusher.done("git", "fetch", "-q")
    assert_passes(push(pusher, "origin", "origin/release/1.0:main"))


def test_a_branch_that_was_created_before_the_claim_can_be_promoted(hosts):
    holder, pusher = hosts
    commit(pusher)
    an_hour_ago = {"GIT_COMMITTER_DATE": f"{int(time.time()) - 3600} +0000"}
    assert_passes(push(pusher, "origin", "HEAD:refs/heads/staging", env=an_hour_ago))
    claim(holder)
    assert_passes(push(pusher))


def test_an_earlier_commit_of_main_can_be_promoted_but_main_cannot_go_back(hosts):
    holder, pusher = hosts
    assert_passes(push(pusher, "origin", "main:production"))
    for _ in range(3):
        commit(pusher)
    assert_passes(push(pusher))
    claim(holder)
    assert_passes(push(pusher, "origin", "main~2:production"))
    assert_passes(push(pusher, "origin", "main~:production"))
    assert_refused(push(pusher, "--force", "origin", "main~2:main"))


def test_the_first_push_after_a_clone_creates_no_branch(box):
    box.done("git", "clone", "-q", origin(box), clone := box.home / "clone")
    box.done("sh", "-c", "git commit -q --allow-empty -m x && git push -q origin main main:staging", cwd=clone)
    assert not reflogs.creating_push(f"{clone}/.git", "refs/remotes/origin/main")
    assert reflogs.creating_push(f"{clone}/.git", "refs/remotes/origin/staging")


def test_a_remote_that_only_pushes_to_the_teams_repository_counts(hosts, tmp_path):
    holder, pusher = hosts
    url, mirror = url_of(pusher), tmp_path / "mirror.git"
    pusher.done("git", "clone", "-q", "--bare", url, mirror)
    commit(pusher)
    claim(holder)
    with configured(pusher, "remote.origin.pushurl", mirror):
        assert_passes(push(pusher, mirror, "main"))
    with configured(pusher, "remote.origin.pushurl", url):
        pusher.done("git", "remote", "set-url", "origin", mirror)
        pushed = push(pusher)
        pusher.done("git", "remote", "set-url", "origin", url)
    assert_refused(pushed)


def test_the_report_has_a_pushed_branch_that_the_holder_left_before_claiming(hosts):
    """It passes as hers, but neither it nor her abandoned attempt is part of the claim's work."""
    owner, holder = hosts
    for branch in ("attempt", "left"):
        holder.done("git", "checkout", "-qB", branch, "main")
        commit(holder, f"echo {branch} >>src/a.py", agent="ana")
    holder.done("git", "push", "-qu", "origin", "left", agent="ana")
    holder.done("git", "checkout", "-q", "main")
    # A commit that the hub has not seen by the time of the grant counts as the claim's work.
    settle(holder)
    claim(holder)
    settle(holder, owner)
    report = hub_client.claims(owner.env, namespace=NAMESPACE)[0]["report"]
    assert [(branch["name"], branch["is_work"]) for branch in report["branches"]] == [("left", False)]
    assert (report["files"], report["has_further_work"]) == ([], False)
    owner.done("git", "fetch", "-q")
    assert_passes(owner.synapse("check", "--commits", "origin/main..origin/left"))


@pytest.mark.parametrize("value", ["warn", "off"])
def test_an_explicit_setting_keeps_its_meaning(hosts, value):
    holder, pusher = hosts
    commit(pusher)
    claim(holder)
    with configured(pusher, "synapse.guard.prePush", value):
        assert_passes(pushed := push(pusher))
    assert ("warning" in pushed.err) == (value == "warn")


def test_a_tracked_file_cannot_turn_the_refusal_off(hosts):
    holder, pusher = hosts
    commit(pusher, """echo more >>src/a.py && printf '[guard]\\npre_push = "warn"\\n' >.synapse.toml""")
    claim(holder)
    assert_refused(push(pusher))


def test_a_push_needs_no_claim_of_its_own(hosts):
    _, pusher = hosts
    commit(pusher, """printf '[guard]\\nunclaimed = "refuse"\\npre_push = "refuse"\\n' >.synapse.toml""")
    assert_passes(push(pusher))


def test_a_squash_of_the_holders_work_passes_unless_it_is_changed(hosts):
    holder, pusher = hosts
    propose(holder, holder)
    pusher.done("git", "fetch", "-q")
    commit(pusher, "git merge -q --squash origin/basket")
    commit(pusher)
    assert_refused(push(pusher))
    assert_passes(push(pusher, "origin", "HEAD~:main"))


def test_check_commits_passes_only_the_holders_work_and_free_files(hosts):
    """The checking machine's own claims count too, and a later change of main does not."""
    owner, holder = hosts
    propose(holder, owner)
    for branch, path in (("stranger", "src/a.py"), ("harmless", "src/b.py"), ("main", "src/a.py")):
        owner.done("git", "checkout", "-qB", branch, "origin/main")
        commit(owner, f"echo {branch} >>{path}")
        assert_passes(push(owner, "origin", branch, env=OVERRIDE))
    for host in hosts:
        host.done("git", "fetch", "-q")
        assert_refused(host.synapse("check", "--commits", "origin/main..origin/stranger", agent="ana"))
        for passing in ("origin/main..origin/basket", "origin/main...origin/harmless"):
            assert_passes(host.synapse("check", "--commits", passing))


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        (["origin/main..HEAD"], "check --commits origin/main..HEAD"),
        (["origin/main...unfetched"], "is a range of commits"),
        (["--commits", "HEAD"], "takes a range"),
        (["--commits", "origin/main..origin/main"], "has no commits"),
        (["--commits", "origin/main..unfetched"], "unfetched is not a commit"),
        (["--commits", "origin/main..", "src/a.py"], "only a range"),
    ],
)
def test_a_range_in_the_wrong_place_or_form_is_an_error(hosts, words, advice):
    result = hosts[1].synapse("check", *words)
    assert result.code == 2
    assert advice in result.err


def test_a_path_with_two_dots_is_still_checked(hosts):
    assert_passes(hosts[1].synapse("check", "pages/[...slug].tsx", "src/../docs/new.md", "notes..txt"))


def test_check_commits_fails_outside_a_team(box):
    box.cwd = box.init("alone")
    result = box.synapse("check", "--commits", "HEAD..HEAD")
    assert result.code > 1
    assert "in no team" in result.err


def test_without_the_owner_a_known_claim_refuses_and_no_range_passes(team):
    owner, member = team
    commit(member, "echo more >>src/b.py")
    commit(member)
    claim(owner)
    assert_refused(refused := push(member))
    assert "send --to" in refused.err
    owner.done("synapse-git", "hub", "stop")
    assert member.synapse("check", "--commits", "HEAD~2..HEAD~").code > 1
    for name in ("bob", ""):
        assert_refused(refused := member.git("push", "-q", "origin", "HEAD:main", agent=name))
        assert "send --to" not in refused.err and "--force" not in refused.err
    assert_passes(free := push(member, "origin", "HEAD~:main"))
    assert "was not checked" in free.err
