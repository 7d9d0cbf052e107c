"""A bare repository with a guarded worktree has our hooks, but no files of its own that a push could change."""


def test_a_push_into_a_bare_repository_arrives_while_a_file_is_claimed(box, repo):
    box.done("git", "clone", "-q", "--bare", ".", "../origin.git")
    server, served = repo.parent / "origin.git", repo.parent / "served"
    box.done("git", "config", "synapse.namespace", "acme/api", cwd=server)
    box.done("git", "worktree", "add", "-q", "--detach", served, cwd=server)
    box.done("synapse-git", "install", cwd=served)
    box.done("synapse-git", "claim", "boat.png", "-t", "redraw", "--shared", agent="ana", cwd=served)
    box.write("boat.png")
    box.done("sh", "-ec", "git add boat.png; git commit -qm boat; git push -q ../origin.git HEAD", agent="ben")
    assert box.git("log", "-1", "--format=%s", cwd=server).out.strip() == "boat"
