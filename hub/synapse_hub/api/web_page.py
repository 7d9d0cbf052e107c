"""The page that `synapse-git web` opens: a listener on this machine that is there only while somebody looks.

A link opens the page once, and leaves a cookie in the browser. Browsers send cookies to every port of a machine, where
another user may listen; they send this one only with a path that nobody else knows.
"""

from __future__ import annotations

import asyncio
import base64
import hashlib
import os
import re
import secrets
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec
import uvicorn
from starlette.requests import Request
from starlette.responses import HTMLResponse, JSONResponse, PlainTextResponse, Response
from starlette.types import Receive, Scope, Send

from synapse_git.base import texts
from synapse_git.base.errors import SynapseError
from synapse_git.views import conflict_items, other_sides
from synapse_git.views.replies.review import Diff, Turns
from synapse_hub.api import responses
from synapse_hub.api.host import Host
from synapse_hub.api.listeners import bind, open_listener
from synapse_hub.hub_config import Place
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread

_COOKIE = "synapse-git"
_LINK_S = 600.0
# Without a page that is open, the listener stays for a reload, or for another use of the link's browser.
_UNUSED_S = 300.0
_HOSTS = re.compile(r"(127\.0\.0\.1|localhost|\[::1\])(:\d+)?")
_PRIVATE = {
    "Cache-Control": "no-store",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
}
_OLD = "This link has been used or has expired. To get a new one: synapse-git web\n"


class WebPage:
    """One for a hub that serves. ASGI."""

    def __init__(self, services: Services, server: uvicorn.Server) -> None:
        self._services = services
        self._server = server
        self._listener: asyncio.Server | None = None
        self._closing: asyncio.Task[None] | None = None
        self._port = 0
        self._place = self._secret = ""
        # The links that were not used yet, and until when each may be.
        self._links: dict[str, float] = {}
        self._open_pages = 0
        self._used_at = 0.0

    async def link(self) -> str:
        """Where to see the page, once. Raises: OSError, where nobody can listen."""
        self._used_at = time.monotonic()
        if self._listener is None:
            # Whoever could see the page before cannot from now on.
            self._place, self._secret = f"/{secrets.token_urlsafe(12)}/", secrets.token_urlsafe(32)
            listener, self._port = bind(Place("127.0.0.1", 0))
            self._listener = await open_listener(self._server, listener, self)
            self._closing = asyncio.create_task(self._close_unused())
        link = secrets.token_urlsafe(24)
        self._links[link] = time.monotonic() + _LINK_S
        return f"http://127.0.0.1:{self._port}{self._place}?link={link}"

    async def _close_unused(self) -> None:
        while self._open_pages or time.monotonic() < self._used_at + _UNUSED_S:
            await asyncio.sleep(_UNUSED_S / 10)
        if self._listener:
            self._listener.close()
            self._server.servers.remove(self._listener)
        self._listener = None
        self._links.clear()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "websocket":
            await send({"type": "websocket.close", "code": 1008})
        else:
            await (await self._answer(Request(scope)))(scope, receive, send)

    async def _answer(self, request: Request) -> Response:
        host, origin = request.headers.get("host", ""), request.headers.get("origin")
        if not _HOSTS.fullmatch(host) or origin not in (None, f"http://{host}") or request.method != "GET":
            return PlainTextResponse("This is for the page itself.\n", 403)
        if await asyncio.to_thread(_of_another_user, request.client.port if request.client else 0, self._port):
            return PlainTextResponse("This page is another user's.\n", 403)
        path, known = request.url.path, self._knows(request)
        if path == self._place:
            known = known or self._links.pop(request.query_params.get("link", ""), 0.0) > time.monotonic()
            return self._page() if known else PlainTextResponse(_OLD, 403)
        if path == f"{self._place}live" and known:
            return responses.stream(self._live())
        if path in (f"{self._place}diff", f"{self._place}turns") and known:
            return await self._review(path.removeprefix(self._place), request.query_params)
        return PlainTextResponse(_OLD, 403)

    def _knows(self, request: Request) -> bool:
        return secrets.compare_digest(request.cookies.get(_COOKIE, "").encode(), self._secret.encode())

    def _page(self) -> Response:
        page = Path(__file__).with_name("page.html").read_text("utf-8")
        hashes = {tag: _hash(re.findall(f"<{tag}>(.*?)</{tag}>", page, re.DOTALL)) for tag in ("script", "style")}
        allowed = "; ".join(f"{tag}-src {found}" for tag, found in hashes.items())
        headers = {
            "Content-Security-Policy": f"default-src 'none'; connect-src 'self'; img-src data:; {allowed}; "
            "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
            **_PRIVATE,
        }
        answer = HTMLResponse(page, headers=headers)
        answer.set_cookie(_COOKIE, self._secret, path=self._place, httponly=True, samesite="strict")
        return answer

    async def _review(self, what: str, asked: Mapping[str, str]) -> Response:
        """Answer with a writer's ``diff`` or its ``turns``."""
        from synapse_git.views import review, syntax_colours  # the hub starts sooner without them

        answer: Diff | Turns = Diff() if what == "diff" else Turns()
        location, writer = await self._services.overview.location(asked.get("worktree", "")), asked.get("writer", "")
        try:
            part = asked.get("part", review.UNCOMMITTED)
            if location and what == "diff" and part.startswith(other_sides.PREFIX):
                conflicts = conflict_items.by_worktree(self._services.checkouts.predicted).get(location.root, ())
                for side in other_sides.listed(conflicts):
                    if side.part == part:
                        answer = await in_own_thread(review.other_sides_patch, os.environ, location.root, side.change)
            elif location and what == "diff":
                answer = await in_own_thread(review.patch, os.environ, location.root, writer, part)
            elif location:
                answer = Turns(await in_own_thread(review.turns_of, os.environ, location.root, writer))
        except SynapseError as error:
            answer = msgspec.structs.replace(answer, problem=texts.said(error, most=None))
        if isinstance(answer, Diff):
            colours = await in_own_thread(syntax_colours.find, answer.patch)
            answer = msgspec.structs.replace(answer, colours=colours)
        return JSONResponse(msgspec.to_builtins(answer), headers=_PRIVATE)

    async def _live(self) -> AsyncIterator[bytes]:
        self._open_pages += 1
        try:
            async for event in self._services.overview.stream():
                yield event
        finally:
            self._open_pages -= 1
            self._used_at = time.monotonic()


def _hash(parts: list[str]) -> str:
    digests = (hashlib.sha256(part.encode()).digest() for part in parts)
    return " ".join(f"'sha256-{base64.b64encode(one).decode()}'" for one in digests)


def _of_another_user(port: int, ours: int) -> bool:
    """Does the connection from ``port`` come from another user of this machine, as far as the kernel tells?

    The link stands in the arguments of the program that opens the browser, where others can read it.
    """
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        with suppress(OSError), open(table, encoding="ascii") as lines:
            for line in list(lines)[1:]:
                _, local, remote, _, _, _, _, uid, *_ = line.split()
                if (int(local.rpartition(":")[2], 16), int(remote.rpartition(":")[2], 16)) == (port, ours):
                    return int(uid) not in (0, os.geteuid())
    return False


async def web(host: Host, services: Services, _: Request) -> Response:
    """``POST /v2/web``: `{url}`, which opens the page once."""
    return responses.document({"url": await host.link_to_page()}, services.hub.state.seq, services.hub.now())
