"""Commit one writer's changes, and check what HEAD has afterwards."""


def committed(repo):
    """Return the content in HEAD of each tracked file, by path."""
    return {path: repo.git("show", f"HEAD:{path}") for path in repo.git("ls-files").split()}


def commit(repo, writer):
    return repo.box.synapse("commit", "-m", writer, "--of", writer)


def check_commits(repo, pure, both, mover="bob"):
    """Commit the changes of ``mover`` and then ana's. HEAD must have the files ``pure`` and then the files ``both``."""
    ended = commit(repo, mover)
    assert (ended.code, committed(repo)) == (0, pure), ended.err
    assert "adopt" not in ended.text
    assert commit(repo, "ana").code == 0
    assert (committed(repo), repo.status()) == (both, [])
