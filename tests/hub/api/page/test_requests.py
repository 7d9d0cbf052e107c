"""The web page's HTTP requests, without a browser: who may undo, and exactly what is undone."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from synapse_git.views import page_grants
from tests.cli.status.views import overview
from tests.hub.api.page.visits import Visit
from tests.support import shop
from tests.support.reviewing import link, start_agent, turn


@pytest.fixture
def agent(box):
    shop.create(box)
    return start_agent(box)


def commit(box, files):
    for path, content in files.items():
        (box.cwd / path).write_bytes(content)
    box.done("sh", "-c", "git add . && git commit -qm files")


def test_a_bad_request_changes_nothing_and_says_why(box, agent):
    with turn(agent, "Rename"):
        agent.write("README.md", "# Store\n")
    visit, second = Visit(box, link(box)), Visit(box, link(box))
    good, in_file = visit.shown()[0], visit.of_file("README.md")
    cases = [
        (good, {"Origin": "http://other.example"}, 403, "for the page itself"),
        (good, {"Origin": "null"}, 403, "for the page itself"),
        (good, {"Origin": ""}, 403, "for the page itself"),
        (good, {"Cookie": ""}, 403, "synapse-git web"),
        (good, {"Cookie": second.headers["Cookie"]}, 403, "synapse-git web"),
        (good, {"Synapse-Secret": ""}, 403, "secret"),
        (good, {"Synapse-Secret": second.headers["Synapse-Secret"]}, 403, "secret"),
        (good | {"version": ""}, {}, 409, "has changed since"),
        (good | {"force": True}, {}, 400, "unknown field `force`"),
        (good | {"part": "branch"}, {}, 400, "only a turn"),
        (good | {"part": "0"}, {}, 400, "only a turn"),
        (good | {"part": "9"}, {}, 409, "no turn 9"),
        (good | {"hunk": 0}, {}, 400, "needs the path"),
        (good | {"writer": "x" * 1_100_000}, {}, 413, "the body is over"),
        (in_file | {"path": "../README.md"}, {}, 400, "contains '..'"),
        (in_file | {"path": str(box.cwd / "README.md")}, {}, 400, "is absolute"),
        (in_file | {"path": "*"}, {}, 409, "Nothing was undone"),
        (in_file | {"hunk": -1}, {}, 400, "no such hunk"),
        ([], {}, 400, "Expected `object`"),
    ]
    for body, headers, status, words in cases:
        answer = visit.post("undo", body, headers)
        assert answer.status_code == status and words in answer.text, (words, answer.text)
    assert visit.get("undo", **good).status_code == visit.post("comment", {}).status_code == 404
    assert visit.get("..%2Fassets.py").status_code == 404
    assert (box.cwd / "README.md").read_text() == "# Store\n"

    def twice(action, body):
        with ThreadPoolExecutor() as pool:
            answers = sorted(pool.map(visit.post, [action] * 2, [body] * 2), key=lambda answer: answer.status_code)
        assert [answer.status_code for answer in answers] == [200, 409]
        return answers[0].json()

    undone = twice("undo", good)
    assert (box.cwd / "README.md").read_text() == "# Shop\n"
    twice("redo", {"id": undone["redo"]})
    assert (box.cwd / "README.md").read_text() == "# Store\n"


def test_only_the_users_link_can_act_and_only_in_its_repository(box, agent):
    with turn(agent, "Rename"):
        agent.write("README.md", "# Store\n")
    own = Visit(box, link(box))
    body, (item,) = own.shown()[0], overview(box)["needs_you"]
    by_agent = agent.shell("synapse-git web --no-browser")
    assert by_agent.code == 0 and "read-only" in by_agent.err
    for url in (by_agent.out.strip(), link(box, "--read-only"), link(box, cwd=box.home)):
        answer = Visit(box, url).post("undo", body, {"Synapse-Secret": own.headers["Synapse-Secret"]})
        assert answer.status_code == 403 and "read-only" in answer.text

    blog = box.init("../blog").resolve()
    box.done("synapse-git", "install", cwd=blog)
    other = Visit(box, link(box, cwd=blog))
    for answer in (other.post("undo", body), other.post("seen", {"marks": item["marks"]})):
        assert answer.status_code == 403 and "not in this link's repository" in answer.text
    assert overview(box)["needs_you"] == [item]
    assert other.post("redo", {"id": own.undo(body)["redo"]}).status_code == 409
    assert (box.cwd / "README.md").read_text() == "# Shop\n"
    policy = own.page.headers["content-security-policy"]
    assert "default-src 'none'" in policy and "unsafe" not in policy


def test_a_grant_is_private_and_taken_once(box):
    secret = page_grants.grant(box.env, "token", "/shop/.git")
    (file,) = (box.state / "page-links").iterdir()
    assert file.stat().st_mode & 0o077 == 0 and page_grants.take(box.env, "another") is None
    assert page_grants.take(box.env, "token") == (secret, "/shop/.git")
    assert page_grants.take(box.env, "token") is None
    for content in ("{", '{"secret": "", "repository": "/r"}', '{"format": 2, "secret": "s", "repository": "/r"}'):
        file.write_text(content)
        assert page_grants.take(box.env, "token") is None


def test_a_single_hunk_is_undone_despite_odd_encodings_and_names(box, agent):
    functions = [b"def %c():\n    return 0\n\n\n" % letter for letter in b"abcde"]
    # The committed content, the agent's, and what is left without its last hunk.
    cases = {
        "crlf.txt": (b"\xef\xbb\xbfa\r\nb\r\nc\r\nd", b"\xef\xbb\xbfA\r\nb\r\nc\r\nD", b"\xef\xbb\xbfA\r\nb\r\nc\r\nd"),
        "[id].txt": (b"a\nb\nc\nd\n", b"a\nlog\nb\nc\nlog\nd\n", b"a\nlog\nb\nc\nd\n"),
        'latin "1".txt': (b"\xe4\nb\nc\n\xe4\n", b"\xf6\nb\nc\n\xfc\n", b"\xf6\nb\nc\n\xe4\n"),
        "cut.py": (b"".join(functions), b"".join(functions[::2]), b"".join([functions[0], *functions[2:]])),
    }
    commit(box, {path: contents[0] for path, contents in cases.items()})
    with turn(agent, "Edit"):
        agent.write("i.txt", "matches the brackets\n")
        for path, contents in cases.items():
            with agent.calling("Write", file_path=str(box.cwd / path)):
                (box.cwd / path).write_bytes(contents[1])
    visit = Visit(box, link(box))
    for path, (committed, _, rest) in cases.items():
        visit.undo(visit.of_file(path, hunk=1))
        assert (box.cwd / path).read_bytes() == rest
        assert visit.post("undo", visit.of_file(path, hunk=1)).json()["result"] == "stale"
        visit.undo(visit.of_file(path))
        assert (box.cwd / path).read_bytes() == committed
    assert (box.cwd / "i.txt").exists()


def test_renamed_deleted_binary_and_symlink_files_can_be_undone(box, agent):
    with turn(agent, "Tidy"):
        agent.run(r"git mv shop/cart.py shop/basket.py && rm README.md && printf '\0' >logo.bin && ln -s shop link")
    visit = Visit(box, link(box))
    # Each file has a version of its own, so the undo of one does not outdate the next.
    for body in [visit.of_file(name) for name in ("shop/basket.py", "README.md", "logo.bin", "link")]:
        visit.undo(body)
    assert box.done("git", "status", "--porcelain") == ""


def test_undo_of_a_grown_turn_is_stale_and_redo_is_per_turn(box, agent):
    with turn(agent, "First"):
        agent.edit("shop/cart.py", "shopping cart", "cart")
    agent.event("UserPromptSubmit", prompt="Second")
    agent.edit("shop/cart.py", "sum(", "max(")
    agent.edit("shop/cart.py", "= []", "= list()")
    visit = Visit(box, link(box))
    body, _ = visit.shown("2")
    agent.write("unseen.txt")
    assert visit.post("undo", body).json()["result"] == "stale"
    undo_id = visit.undo(visit.of_file("shop/cart.py", hunk=0, part="2"))["redo"]
    assert [undo["id"] for undo in visit.shown("2")[1]["undos"]] == [undo_id]
    assert visit.shown("1")[1]["undos"] == []

    mine = (box.cwd / "shop/cart.py").read_text().replace("= []", "= [1]")
    box.write("shop/cart.py", mine)
    assert visit.post("redo", {"id": undo_id}).json()["result"] == "refused"
    assert visit.post("undo", visit.shown("uncommitted", "you")[0]).json()["result"] == "question"
    assert (box.cwd / "shop/cart.py").read_text() == mine


def test_an_approval_is_stale_once_a_later_turn_writes_more(box, agent):
    with turn(agent, "First"):
        agent.write("README.md", "# Store\n")
    agent.event("UserPromptSubmit", prompt="Second")
    agent.write("README.md", "# Our store\n")
    visit = Visit(box, link(box))
    body, _ = visit.shown()
    yes = visit.post("undo", body).json()["yes"]
    agent.write("unseen.txt")
    assert visit.post("undo", body | {"yes": yes}).json()["result"] == "stale"
    assert (box.cwd / "README.md").read_text() == "# Our store\n"


def test_undoing_one_half_of_a_move_asks_about_the_other(box, agent):
    block, rest = b"first thing\nsecond thing\nthird thing\n", b"".join(b"line %d\n" % number for number in range(20))
    commit(box, {"list.txt": block + rest})
    with turn(agent, "Sort"):
        agent.write("list.txt", (rest + block).decode())
    visit = Visit(box, link(box))
    body = visit.of_file("list.txt", hunk=1)
    asked = visit.post("undo", body).json()
    assert asked["result"] == "question"
    visit.undo(body | {"yes": asked["yes"]})
    assert (box.cwd / "list.txt").read_bytes() == block + rest


def test_a_link_acts_in_the_other_worktrees_of_its_repository(box):
    shop.create(box)
    root = box.home / "search"
    box.done("git", "worktree", "add", "-q", root)
    agent = start_agent(box, root)
    with turn(agent, "Rename"):
        agent.write("README.md", "# Store\n")
    visit = Visit(box, link(box))
    visit.undo(visit.shown(root=root)[0])
    assert (root / "README.md").read_text() == "# Shop\n"
