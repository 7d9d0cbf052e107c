"""`commit -F` takes its message from a file or a pipe, up to a limit."""

import pytest

from tests.changes.recorded import Recorded

COMMIT = "synapse-git commit -q --of ana"
LIMIT = 16 << 20


@pytest.fixture
def repo(box):
    made = Recorded(box, {"a": "old\n"})
    made.write("ana", "a", "new\n")
    return made


@pytest.mark.parametrize(
    "line", [f"yes | {COMMIT} -F -", f"{COMMIT} -F /dev/zero", f"{COMMIT} -F <(yes)", f"{COMMIT} -F ~/message"]
)
def test_a_message_beyond_the_limit_is_refused(repo, line):
    (repo.box.home / "message").write_bytes(b"x" * (LIMIT + 1))
    ended = repo.box.run("bash", "-c", line)
    assert ended.code == 2 and "16 MiB" in ended.err
    assert repo.status() == [" M a"]


@pytest.mark.parametrize(
    "given", ["-F ~/message", "-F - <~/message", "-F /dev/stdin <~/message", "-F <(cat ~/message)"]
)
def test_a_message_at_the_limit_is_committed_whole(repo, given):
    message = "subject\n\n".ljust(LIMIT - 1, "x") + "\n"
    (repo.box.home / "message").write_text(message)
    repo.box.done("bash", "-c", f"{COMMIT} {given}")
    assert len(repo.git("log", "-1", "--format=format:%B")) == LIMIT


def test_a_missing_file_is_named(repo):
    ended = repo.box.run("sh", "-c", f"{COMMIT} -F nowhere")
    assert ended.code == 1 and "nowhere" in ended.err
