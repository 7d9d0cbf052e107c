"""Tests for the script of `action.yml`, which comments on pull requests that conflict.

A bare repository and a small HTTP server stand in for GitHub.
"""

import json
import re
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from tests.faults.scale import long_only
from tests.support.box import Box

SCRIPT = Path(__file__).resolve().parents[2] / ".github/comment_on_conflicts.py"
LINES = "".join(f"line {number}\n" for number in range(1, 31))


class GitHub(ThreadingHTTPServer):
    """A fake of GitHub's API for pull requests and their comments.

    Attributes:
        pulls: the base branch of each open pull request, by its number.
        comments: the pull request and the text of each comment, by its id.
    """

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.pulls: dict[int, str] = {}
        self.comments = {1: (7, "a person's")}
        # Pull requests whose conversation is locked.
        self.locked: set[int] = set()


class _Handler(BaseHTTPRequestHandler):
    server: GitHub

    def _answer(self) -> None:
        given = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or b"null")
        path = self.path.removeprefix("/repos/shop/shop/").partition("?")[0]
        number, comments = int(re.sub(r"\D", "", path) or 0), self.server.comments
        status, answer = 200, list[Any]()
        if path == "pulls":
            answer = [{"number": pull, "base": {"ref": base}} for pull, base in self.server.pulls.items()]
        elif self.command == "GET":
            answer = [{"id": key, "body": body} for key, (pull, body) in comments.items() if pull == number]
        elif self.command == "POST" and number in self.server.locked:
            status = 403
        elif self.command == "POST":
            comments[max(comments) + 1] = (number, given["body"])
        elif self.command == "PATCH":
            comments[number] = (comments[number][0], given["body"])
        elif self.command == "DELETE":
            del comments[number]
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    do_GET = do_POST = do_PATCH = do_DELETE = _answer  # noqa: N815 - they are called so

    def log_message(self, format: str, *args: object) -> None:  # noqa: A002 - it is called so
        pass


@pytest.fixture
def github() -> Iterator[GitHub]:
    with GitHub() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def propose(box: Box, github: GitHub, number: int, path: str, line: int, base: str = "main") -> None:
    """Open or change a pull request that changes one line."""
    box.done("git", "checkout", "-q", "--detach", f"origin/{base}")
    box.write(path, LINES.replace(f"line {line}\n", f"by {number}\n"))
    box.done("git", "commit", "-qam", f"change {path}")
    box.done("git", "push", "-q", "--force", "origin", f"HEAD:refs/pull/{number}/head")
    github.pulls[number] = base


@long_only
def test_a_comment_comes_and_goes_with_the_conflict(box: Box, github: GitHub) -> None:
    """It names only the conflicting pull requests that have the same base branch."""
    bare = box.cwd / "github.git"
    box.done("git", "init", "-q", "--bare", bare)
    box.cwd = box.init("author")
    for path in ("a.txt", "b`.txt"):
        box.write(path, LINES)
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "texts")
    box.done("git", "remote", "add", "origin", bare)
    box.done("git", "push", "-q", "origin", "main", "main:release")
    box.done("git", "fetch", "-q")
    propose(box, github, 6, "a.txt", 10)
    propose(box, github, 7, "a.txt", 10)
    propose(box, github, 8, "a.txt", 20)
    propose(box, github, 9, "a.txt", 10, "release")
    runner = box.cwd.parent / "runner"
    box.done("git", "clone", "-q", bare, runner)
    host, port = github.server_address[:2]
    env = {
        "GITHUB_API_URL": f"http://{host!s}:{port}",
        "GITHUB_REPOSITORY": "shop/shop",
        "GITHUB_TOKEN": "secret",
    }

    def comments(status: int = 0) -> list[tuple[int, str]]:
        ended = box.run(sys.executable, SCRIPT, cwd=runner, env=env)
        assert ended.code == status and "Traceback" not in ended.err, ended.text
        assert github.comments[1] == (7, "a person's")
        return sorted((pull, body.partition("\n\n")[2]) for key, (pull, body) in github.comments.items() if key > 1)

    assert comments() == [(6, "- #7: `a.txt`"), (7, "- #6: `a.txt`")]
    assert comments() == [(6, "- #7: `a.txt`"), (7, "- #6: `a.txt`")]
    propose(box, github, 7, "b`.txt", 10)
    propose(box, github, 8, "b`.txt", 10)
    assert comments() == [(7, "- #8: `b'.txt`"), (8, "- #7: `b'.txt`")]
    del github.pulls[8]
    assert [pull for pull, _ in comments()] == [8], "the comment on the open one goes when the other closes"
    propose(box, github, 7, "a.txt", 10)
    github.locked.add(6)
    assert (7, "- #6: `a.txt`") in comments(status=1), "one that cannot be commented on does not stop the others"


def test_a_comment_reports_a_use_of_a_name_removed_elsewhere(box: Box, github: GitHub) -> None:
    """Another pull request renames the variable. Once that is merged, the comment names the base branch."""
    box.done("git", "init", "-q", "--bare", "github.git")
    box.cwd = box.init("author")
    script = """
    save() { git add .; git commit -qm change; git push -q origin "HEAD:$1"; }
    git remote add origin ../github.git; echo 'total = 1' >cart.py; save main
    git switch -qc rename; echo 'amount = 1' >cart.py; save refs/pull/6/head
    git switch -qc use main; echo 'from cart import total' >bill.py; save refs/pull/8/head
    git clone -q ../github.git ../runner"""
    box.done("sh", "-ec", script)
    github.pulls.update({6: "main", 8: "main"})
    host, port = github.server_address[:2]
    env = {"GITHUB_API_URL": f"http://{host!s}:{port}", "GITHUB_REPOSITORY": "shop/shop", "GITHUB_TOKEN": "secret"}

    def comment() -> str:
        box.done(sys.executable, SCRIPT, cwd=box.cwd.parent / "runner", env=env)
        return next(body for pull, body in github.comments.values() if pull == 8)

    assert comment().endswith("- #6: `bill.py` uses `total`, which is removed from `cart.py` or renamed")
    box.done("git", "push", "-q", "origin", "rename:main")
    del github.pulls[6]
    assert "- the base branch: `bill.py` uses `total`" in comment()
