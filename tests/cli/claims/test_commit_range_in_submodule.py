"""`check --commits` compares only the commits of the team's own repository with the claims."""


def test_check_commits_with_an_owner_names_the_submodule_as_the_reason(box):
    library, superproject = box.init("library"), box.init("superproject")
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "add", "-q", library, "lib", cwd=superproject)
    box.cwd = superproject / "lib"
    result = box.synapse("check", "--commits", "HEAD..HEAD", "--owner", "URL")
    assert result.code > 1
    assert "this is a submodule" in result.err
    assert "in no team" not in result.err
