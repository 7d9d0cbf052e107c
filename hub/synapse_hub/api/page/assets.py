"""Serve the page's markup, styles and script modules."""

import os
import secrets
from pathlib import Path

from starlette.responses import HTMLResponse, PlainTextResponse, Response

_FOLDER = Path(__file__).with_name("static")
_MEDIA_TYPES = {".css": "text/css", ".js": "text/javascript"}
# The Content Security Policy. The browser runs only the scripts and styles whose tags have the nonce, and the modules
# that those scripts import. Trusted Types keep any string from being inserted as HTML.
_POLICY = (
    "default-src 'none'; connect-src 'self'; img-src data:; script-src 'nonce-{nonce}'; style-src 'nonce-{nonce}'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
)


def answer(name: str) -> Response:
    """Return the static file ``name``, or the page's HTML if ``name`` is empty."""
    if not name:
        nonce = secrets.token_urlsafe(18)
        markup = (_FOLDER / "index.html").read_text("utf-8").replace("{nonce}", nonce)
        return HTMLResponse(markup, headers={"Content-Security-Policy": _POLICY.format(nonce=nonce)})
    file = _FOLDER / name
    if name not in os.listdir(_FOLDER) or file.suffix not in _MEDIA_TYPES:
        return PlainTextResponse("The page has no such file.\n", 404)
    return Response(file.read_bytes(), media_type=_MEDIA_TYPES[file.suffix])
