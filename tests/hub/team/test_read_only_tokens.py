"""A read-only token lets a machine outside the team check commits, and nothing else."""

import base64
import http.client
import json
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from synapse_git.base.constants import MAX_BODY_BYTES
from synapse_git.client import owner_connection
from synapse_git.protocol.tokens import make_token, read_token
from synapse_hub.peers import identity
from tests.hub.team.git_server import run_hosted_job
from tests.hub.team.hosts import NAMESPACE, Host, free_port, invite, join, origin, start_team
from tests.support.box import Box
from tests.support.waiting import until

pytestmark = pytest.mark.hub

DAY_S = 86_400


@pytest.fixture
def upstream(box):
    return origin(box)


@pytest.fixture
def owner(tmp_path, upstream):
    """The owner of a team, on which ana has claimed src/a.py."""
    with Host(tmp_path, "a") as host:
        host.clone(upstream)
        start_team(host)
        host.done("synapse-git", "claim", "src/a.py", "-t", "cart", "--note", "for Acme only", agent="ana")
        yield host


@pytest.fixture
def runner(tmp_path, upstream):
    """A machine outside the team. The branch `claimed` of its clone changes src/a.py, and `free` src/b.py."""
    with Box(tmp_path / "runner") as box:
        box.done("git", "clone", "-q", upstream, ".")
        for branch, path in (("claimed", "src/a.py"), ("free", "src/b.py")):
            box.done("git", "switch", "-qc", branch, "main")
            box.write(path)
            box.done("git", "commit", "-qam", branch)
        yield box


def check(runner, url, token, branch="free"):
    return runner.synapse("check", "--commits", f"origin/main..{branch}", "--owner", url, env={"SYNAPSE_TOKEN": token})


def expiries(owner):
    """Return in how many days each of the owner's read-only tokens expires."""
    status = owner.synapse("team", "status", "--json").json()
    return [round((at - status["now"]) / DAY_S) for team in status["namespaces"] for at in team["read_only_until"]]


def post(url, token, route, body, **headers):
    """Send an unsigned request to the owner, and return the response's headers and document."""
    with closing(http.client.HTTPConnection("hub")) as exchange:
        exchange.sock = owner_connection.connect(url, read_token(token)[0])
        exchange.sock.settimeout(60)
        exchange.request("POST", route, json.dumps(body), {"Content-Type": "application/json", **headers})
        response = exchange.getresponse()
        return response.headers, json.load(response)


def secret_of(token):
    return base64.b64encode(read_token(token)[1]).decode()


def files_of(box):
    return {file: file.read_bytes() for file in box.home.parent.rglob("*") if file.is_file()}


def test_a_runner_checks_commits_and_stores_nothing(owner, runner):
    reader, before = invite(owner, "--read-only"), files_of(runner)
    refused = check(runner, *reader, "claimed")
    assert refused.code == 1 and "src/a.py is held by" in refused.text and "task cart" in refused.text
    for _ in range(2):
        assert check(runner, *reader).code == 0
    assert files_of(runner) == before
    assert not runner.state.exists()


@pytest.mark.parametrize(
    ("section", "base", "commit"),
    [
        ("On GitHub", {"BASE": "refs/heads/main"}, "COMMIT"),
        ("On GitLab", {"CI_MERGE_REQUEST_TARGET_BRANCH_NAME": "main"}, "CI_COMMIT_SHA"),
    ],
)
def test_the_commands_of_the_manuals_jobs_need_no_checkout(owner, runner, upstream, section, base, commit):
    url, token = invite(owner, "--read-only")
    runner.done("git", "push", "-q", "origin", "claimed", "free")
    commits = runner.done("git", "rev-parse", "free", "claimed").split()
    runner.done("git", "clone", "-q", "--no-checkout", upstream, runner.home / "job")
    runner.cwd = runner.home / "job"
    runner.done("git", "symbolic-ref", "HEAD", "refs/heads/unborn")
    free, claimed = (
        run_hosted_job(runner, section, url, base | {commit: oid, "SYNAPSE_TOKEN": token}) for oid in commits
    )
    assert free.code == 0 and "free" in free.out, free.text
    assert claimed.code == 1 and "SCOPE_CONFLICT" in claimed.out, claimed.text


@pytest.mark.parametrize("way", ["settings", "no known main"])
def test_a_request_that_is_checked_out_is_not_long_lived(owner, runner, way):
    url, token = invite(owner, "--read-only")
    runner.done("git", "push", "-q", "origin", "claimed", "main:primary")
    runner.done("git", "switch", "-q", "claimed")
    if way == "settings":
        runner.write(".synapse.toml", '[land]\nbases = ["claimed"]\n')
    else:
        runner.done("sh", "-ec", "git remote set-head origin -d; git branch -D main; git branch -rD origin/main")
    refused = runner.synapse("check", "--commits", "origin/primary..HEAD", "--owner", url, env={"SYNAPSE_TOKEN": token})
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.out, refused.text


def test_a_token_shows_only_its_teams_explicit_claims_without_notes(owner):
    owner.done("synapse-git", "send", "--to", "bob", "hello", agent="ana")
    edit = {"agent": "bob", "namespace": NAMESPACE, "paths": ["src/b.py"], "claim": True}
    assert owner.ask("/v2/guard", edit, key="edit")["verdict"] == "allow"
    owner.done("synapse-git", "team", "init", "acme/web", cwd=owner.home)
    other = {"agent": "bob", "namespace": "acme/web", "task_id": "menu", "paths": ["menu.js"]}
    assert "epoch" in owner.ask("/v2/claim", other, key="other")
    url, token = invite(owner, NAMESPACE, "--read-only")
    headers, listing = post(url, token, "/v2/team/read", {"secret": secret_of(token)}, **{"Synapse-Agent": "bob"})
    assert [claim["task_id"] for claim in listing["claims"]] == ["cart"]
    assert "Acme only" not in str(listing)
    assert "Synapse-Pending" not in headers


def test_a_token_opens_no_other_route(owner):
    url, token = invite(owner, "--read-only")
    for route in ("/v2/team/invite", "/v2/team/claims", "/v2/release"):
        assert post(url, token, route, {"secret": secret_of(token)})[1]["reason"] == "NOT_AUTHORISED"


def test_the_two_kinds_of_token_do_not_replace_each_other(owner, runner, tmp_path):
    reader, invitation = invite(owner, "--read-only"), invite(owner)
    assert "not a read-only token" in check(runner, *invitation).err
    with Host(tmp_path, "b") as member:
        assert "admits no machine" in join(member, *reader).err
        assert join(member, *invitation).code == 0
    owner.done("synapse-git", "team", "remove", NAMESPACE, "b")
    assert "Revoked 1 invitation" in owner.synapse("team", "invite", "--revoke").out
    assert check(runner, *reader).code == 0


def test_tokens_are_listed_survive_a_restart_and_are_revoked_together(owner, runner, tmp_path):
    reader, invitation = invite(owner, "--read-only"), invite(owner)
    invite(owner, "--read-only", "--ttl", "365d")
    owner.stop_hub()
    assert expiries(owner) == [90, 365]
    assert owner.synapse("team", "status").out.count("A read-only token is valid until") == 2
    assert check(runner, *reader).code == 0
    assert "Revoked 2 read-only tokens" in owner.synapse("team", "invite", "--revoke", "--read-only").out
    assert "revoked" in check(runner, *reader).err
    assert expiries(owner) == []
    with Host(tmp_path, "b") as member:
        assert join(member, *invitation).code == 0


def test_a_token_ends_with_a_transfer_or_with_its_team(owner, runner, tmp_path):
    reader = invite(owner, "--read-only")
    owner.done("synapse-git", "team", "leave")
    start_team(owner)
    url, token = invite(owner, "--read-only")
    assert "revoked" in check(runner, url, reader[1]).err
    with Host(tmp_path, "b") as member:
        assert join(member, *invite(owner), "--listen", "127.0.0.1:0").code == 0
        owner.done("synapse-git", "team", "transfer", NAMESPACE, "b")
        assert "revoked" in check(runner, url, token).err
        member.done("synapse-git", "team", "transfer", NAMESPACE, "a")
    assert "revoked" in check(runner, url, token).err
    assert expiries(owner) == []


def test_limits_are_checked_by_the_command_and_by_the_hub(owner):
    for options in (["--ttl", "366d"], ["--uses", "2"], ["--revoke", "--ttl", "1d"]):
        assert owner.synapse("team", "invite", "--read-only", *options).code == 2
    too_long = {"namespace": NAMESPACE, "read_only": True, "valid_s": 366 * DAY_S}
    assert owner.ask("/v2/team/invite", too_long, key="k")["reason"] == "INVALID_REQUEST"
    url, token = invite(owner, "--read-only")
    for route in ("/v2/team/admit", "/v2/team/read"):
        assert post(url, token, route, {"secret": "x" * MAX_BODY_BYTES})[1]["reason"] == "TOO_LARGE"


def test_a_bad_token_is_refused_and_no_token_is_logged_or_stored(owner, runner):
    url, good = invite(owner, "--read-only")
    _, expired = invite(owner, "--read-only", "--ttl", "1ms")
    until(lambda: len(expiries(owner)) == 1)
    wrong = make_token(identity.load_identity(str(owner.state)).certificate, b"a wrong secret!!")
    results = [check(runner, url, token) for token in (good, expired, wrong, good[:-1], f"{good}é", "")]
    assert [result.code for result in results] == [0, 1, 1, 2, 2, 2]
    assert all("NOT_AUTHORISED" in result.err for result in results[1:3])
    shown = "".join(result.text for result in results) + owner.done("synapse-git", "log", "--json")
    owner.stop_hub()
    written = shown.encode() + b"".join(files_of(owner).values())
    for token in (good, expired, wrong):
        secret = read_token(token)[1]
        for form in (token[-20:-2].encode(), secret, secret.hex().encode(), secret_of(token).encode()):
            assert form not in written


def test_nothing_is_sent_to_a_server_with_another_certificate(runner, tmp_path):
    context = identity.load_identity(str(tmp_path)).server_context()

    def receive():
        with listener.accept()[0] as connection:
            try:
                with context.wrap_socket(connection, server_side=True) as secured:
                    return secured.recv(1000)
            except OSError:
                return b""

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        listener.settimeout(60)
        received = pool.submit(receive)
        refused = check(runner, f"https://127.0.0.1:{listener.getsockname()[1]}", make_token(b"another", bytes(16)))
        assert received.result() == b""
    assert refused.code == 1 and "not the hub that gave the token out" in refused.err


def test_without_an_answer_nothing_passes(runner):
    token = make_token(b"certificate", bytes(16))
    assert check(runner, f"https://127.0.0.1:{free_port()}", token).code == 3
    assert "no address of a hub" in check(runner, "127.0.0.1", token).err


def test_a_token_in_place_of_the_url_is_not_printed(owner, runner):
    url, token = invite(owner, "--read-only")
    for mistyped in (token, url.replace("//", f"//{token}@"), f"{url}?{token}"):
        refused = check(runner, mistyped, token)
        assert refused.code != 0 and token not in refused.text
