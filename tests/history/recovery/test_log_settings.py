"""The list that `recover` prints does not depend on the user's settings for ``git log``."""

from tests.support import signing


def test_committed_content_is_not_lost_where_the_log_shows_signatures(box, repo, tmp_path):
    for key, value in {**signing.settings(tmp_path), "log.showSignature": "true"}.items():
        box.done("git", "config", key, value)
    box.write("src/a.py", "discarded, and typed again\n")
    box.done("synapse-git", "diff")
    box.done("git", "checkout", "--", "src/a.py")
    box.done("synapse-git", "diff")
    assert "src/a.py" in box.done("synapse-git", "recover")

    for text in ("discarded, and typed again\n", "something else\n"):
        box.write("src/a.py", text)
        box.done("git", "commit", "-qam", "edit")
    box.done("synapse-git", "diff")
    assert "src/a.py" not in box.done("synapse-git", "recover")
