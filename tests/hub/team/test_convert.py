"""`--convert` moves the claims of every repository on the machine that belongs to the team, or none."""

from tests.hub.team.hosts import NAMESPACE, Host, join, origin, start_team


def test_convert_moves_all_claims_or_the_join_fails(box, tmp_path):
    """The commands run outside the repositories. Without --convert, a repository's claims move at its next command."""
    upstream = origin(box)
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        for host in (a, b):
            host.clone(upstream)
            host.done("synapse-git", "claim", "src/a.py", "-t", f"src-{host.name}", agent="ana")
            host.cwd = host.repo.parent
        b.done("synapse-git", "claim", "docs", "-t", "docs", agent="ana", cwd=b.repo)

        def tasks(host):
            claims = host.synapse("status", "--all", "--json").json()["claims"]
            return {one["task_id"]: one["namespace"] == NAMESPACE for one in claims}

        refused = join(b, *start_team(a, "--remote", str(upstream), "--convert"), "--convert")
        assert refused.code == 1 and "SCOPE_CONFLICT" in refused.text, refused.text
        assert b.synapse("team", "status", "--json").json()["namespaces"] == []
        assert (tasks(a), tasks(b)) == ({"src-a": True}, {"docs": False, "src-b": False})
        b.done("synapse-git", "release", "-t", "src-b", agent="ana", cwd=b.repo)
        assert join(b, *start_team(a), "--convert", "--json").json()["converted"] == ["docs"]
        assert tasks(a) == {"src-a": True, "docs": True}
