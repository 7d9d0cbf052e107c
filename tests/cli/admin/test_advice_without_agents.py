"""`setup` is for coding agents, so only a machine that has one is advised to run it."""


def test_setup_is_advised_only_once_there_is_a_coding_agent(box):
    repository = box.init()
    told = box.done("synapse-git", "doctor", cwd=box.home) + box.done("synapse-git", "--help")
    assert "do: in a repository: synapse-git install" in told
    assert "synapse-git setup" not in told

    (box.home / ".claude").mkdir()
    assert "do: synapse-git setup" in box.done("synapse-git", "doctor", cwd=box.home)
    assert "Next: synapse-git setup" in box.done("synapse-git", "install", cwd=repository)
