"""Run `tidy`, and read what it did with each worktree."""


def tidy(project, *options):
    """Run `tidy`, and map each worktree's name to its status, or to the reason why it was kept."""
    ended = project.box.synapse("tidy", "--json", *options, cwd=project.root)
    assert ended.code == 0, ended.text
    return {row["worktree"].rpartition("/")[2]: _outcome(row) for row in ended.json()["branches"]}


def _outcome(row):
    return row["detail"].partition(", such as")[0] if row["status"] == "kept" else row["status"]
