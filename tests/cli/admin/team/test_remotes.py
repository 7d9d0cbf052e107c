"""Adding and removing a team's repositories."""

import re

from tests.hub.team.hosts import NAMESPACE, invite, join, pair


def test_an_added_remote_reaches_a_member_that_joins_again(box, tmp_path):
    """The remote is listed without the credentials in its URL."""
    mirror = "https://example.org/acme/api.git"
    with pair(box, tmp_path) as (a, b):
        b.done("synapse-git", "claim", "src", agent="ben")
        added = a.synapse("team", "init", NAMESPACE, "--remote", "https://ana:secret@example.org/acme/api.git")
        listed = a.synapse("team", "status").out
        assert "must join again to follow this change: b" in added.err
        assert mirror in listed and "secret" not in listed + added.text
        assert mirror not in b.synapse("team", "status").out

        invited = a.done("sh", "-c", re.search("Invite them: (.*)", added.err)[1])
        assert join(b, *re.search(r"team join (\S+)\n.*one machine: (\S+)", invited).groups()).code == 0
        assert mirror in b.synapse("team", "status").out
        b.done("synapse-git", "renew", agent="ben")
        assert "note" not in a.synapse("team", "init", NAMESPACE, "--remote", "git@example.org:acme/api").err


def test_the_advised_second_namespace_keeps_unrelated_repositories_apart(box, tmp_path):
    with pair(box, tmp_path) as (a, b):
        web = a.init("web")
        a.done("git", "remote", "add", "origin", "https://example.org/acme/web.git", cwd=web)
        a.done("synapse-git", "install", cwd=web)
        b.done("synapse-git", "claim", "src/a.py", agent="ben")
        added = a.synapse("team", "init", NAMESPACE, "--remote", "https://example.org/acme/web.git", cwd=web)
        assert "needs a second namespace" in added.err
        assert a.synapse("check", "src/a.py", cwd=web).code == 1

        for advised in re.findall(r"^  (synapse-git team init .*)", added.err, re.MULTILINE):
            a.done("sh", "-c", advised.replace("OTHER_NAMESPACE", "acme/web"), cwd=web)
        a.done("synapse-git", "claim", "src/a.py", cwd=web)
        assert a.synapse("check", "src/a.py").code == 1
        assert join(b, *invite(a, "acme/web")).code == 0
        assert "is no repository of" in a.synapse("team", "init", NAMESPACE, "--remove-remote", "nonsense").err


def test_team_init_outside_a_clone_asks_for_a_remote(box):
    assert "--remote URL" in box.synapse("team", "init", NAMESPACE, "--listen", "127.0.0.1:0").err
    assert "It names no repository" in box.synapse("team", "status").out


def test_joining_a_repositorys_new_team_requires_leaving_the_old_one(box, tmp_path):
    with pair(box, tmp_path) as (a, b):
        a.done("synapse-git", "team", "leave")
        a.done("synapse-git", "team", "init", "acme/new", "--listen", "127.0.0.1:0")
        a.done("synapse-git", "claim", "docs", agent="ana")
        url, token = invite(a)
        refused = join(b, url, token)
        assert refused.code != 0 and f"belongs to {NAMESPACE}" in refused.err
        assert b.commit("src/a.py", "ben").code == 0

        b.done("sh", "-c", re.search("leave that team first: (.*)", refused.err)[1])
        assert join(b, url, token).code == 0
        assert "SCOPE_CONFLICT" in b.commit("docs/guide.md", "ben").err


def test_a_remote_moved_between_teams_requires_rejoining_the_first_team(box, tmp_path):
    web = "https://example.org/acme/web.git"
    with pair(box, tmp_path, "--remote", web) as (a, b):
        a.done("synapse-git", "team", "init", NAMESPACE, "--remove-remote", web)
        a.done("synapse-git", "team", "init", "acme/web", "--remote", web)
        url, token = invite(a, "acme/web")
        assert f"join {NAMESPACE} again" in join(b, url, token).err
        assert join(b, *invite(a, NAMESPACE)).code == 0
        assert join(b, url, token).code == 0
