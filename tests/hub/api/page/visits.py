"""Helpers that use the hub's web page, through HTTP requests or in a browser."""

import json
from urllib.parse import parse_qs, urlsplit

import httpx

from tests.cli.status.views import overview

# The sizes of a laptop's window and of a phone's.
WINDOWS = [(1280, 800), (390, 800)]


class Visit:
    """An HTTP client that has opened a link to the page, and sends that link's cookie and secret."""

    def __init__(self, box, url):
        self.box = box
        self.base = url.partition("?")[0]
        self.page = self._send("GET", url)
        self.headers = {
            "Cookie": self.page.headers["set-cookie"].partition(";")[0],
            "Origin": f"http://{urlsplit(url).netloc}",
            "Synapse-Secret": parse_qs(urlsplit(url).fragment).get("secret", [""])[0],
        }

    def _send(self, method, url, **given):
        # Loading certificates, which plain HTTP does not need, takes longer than the request.
        return httpx.request(method, url, trust_env=False, verify=False, timeout=60, **given)

    def get(self, name, **query):
        return self._send("GET", self.base + name, params=query, headers=self.headers)

    def post(self, action, body, changed_headers=None):
        headers = {name: value for name, value in (self.headers | (changed_headers or {})).items() if value}
        return self._send("POST", self.base + action, content=json.dumps(body), headers=headers)

    def shown(self, part="1", writer="claude-1", root=None):
        """Return the request body that undoes a whole part, such as turn "1", and the diff of that part."""
        ids = {place["root"]: place["worktree"] for place in overview(self.box)["worktrees"]}
        query = {"worktree": ids[str(root or self.box.cwd)], "writer": writer, "part": part}
        diff = self.get("diff", **query).json()
        return query | {"version": diff["version"]}, diff

    def of_file(self, name, hunk=None, part="1"):
        """Return the request body that undoes the file ``name``, or one of its hunks."""
        body, diff = self.shown(part)
        (file,) = (file for file in diff["files"] if file["name"] == name)
        return body | {"path": file["paths"][0], "version": file["version"], "hunk": hunk}

    def undo(self, body):
        answer = self.post("undo", body)
        assert answer.status_code == 200, answer.text
        return answer.json()


def result(page, text):
    """Wait for the result of an action, assert that it contains ``text``, and close it."""
    page.wait_until("!document.body.matches('.busy') && window.result.textContent")
    assert text in page.texts("#result")[0]
    assert page.run("document.images.length") == 0
    page.press("Escape")


def dialog(page):
    """Wait until a dialog is open, and return its text."""
    return page.wait_until("document.querySelector('dialog[open]')?.textContent")


def is_in_sight(page, selector):
    box = page.run(f"document.querySelector('{selector}').getBoundingClientRect().toJSON()")
    return box["height"] > 0 and box["top"] >= 0 and box["bottom"] <= page.run("innerHeight")


def click_text(page, selector):
    """Click at the start of an element that is no button."""
    element = f"document.querySelector('{selector}')"
    page.wait_until(f"Boolean({element})")
    page.run(f"{element}.scrollIntoView({{block: 'center'}})")
    box = page.run(f"{element}.getClientRects()[0].toJSON()")
    page.click_at({"x": box["x"] + 5, "y": box["y"] + 5})
