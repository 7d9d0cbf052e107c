"""Serve MCP on standard input and output, with a limit on the length of a line. The MCP library has no such limit."""

import json
import re
import sys
from collections.abc import AsyncIterator
from typing import Any, cast

from anyio import to_thread
from mcp.server import MCPServer
from mcp.server.stdio import stdio_server
from mcp.shared.message import SessionMessage
from mcp.types import INVALID_REQUEST, ErrorData, JSONRPCError

MAX_LINE_BYTES = 4 * 2**20

_TOO_LONG = ErrorData(code=INVALID_REQUEST, message=f"the line is too long. Send at most {MAX_LINE_BYTES // 2**20} MiB")
# A line that is too long is not parsed. But a client waits until an answer has its request's id, which stands before or
# after `params`. So search this many bytes at each end of the line.
_END_BYTES = 1024
# A member such as `"method": "tools/call"`.
_OTHER_MEMBER = rb'\s*"(?:jsonrpc|method)"\s*:\s*"[^"\\]*"\s*'
_JSON_INTEGER = rb"0|-?[1-9][0-9]*"
# A string of printable ASCII, without `"` and `\`.
_PLAIN_JSON_STRING = rb'"[ !#-\[\]-~]*"'
_ID_MEMBER = rb'\s*"id"\s*:\s*(%b|%b)\s*' % (_JSON_INTEGER, _PLAIN_JSON_STRING)
# These match `{"jsonrpc": "2.0", "id": 7,` and `, "id": 7, "jsonrpc": "2.0"}`.
_ID_AT_START = re.compile(rb"\A\s*\{(?:%b,)*%b," % (_OTHER_MEMBER, _ID_MEMBER))
_ID_AT_END = re.compile(rb",%b(?:,%b)*\}\s*\Z" % (_ID_MEMBER, _OTHER_MEMBER))


async def serve(server: MCPServer) -> None:
    """Serve until the client disconnects. Answer a line that is too long with an error, and go on."""

    async def lines() -> AsyncIterator[str]:
        while line := await to_thread.run_sync(sys.stdin.buffer.readline, MAX_LINE_BYTES + 1):
            if len(line.removesuffix(b"\n")) <= MAX_LINE_BYTES:
                yield line.decode(errors="replace")
            else:
                request_id = await to_thread.run_sync(_skip_line, line)
                await answers.send(SessionMessage(JSONRPCError(jsonrpc="2.0", id=request_id, error=_TOO_LONG)))

    # The library only iterates over its input. `MCPServer` has no public way to run on other streams.
    async with stdio_server(cast(Any, lines())) as (requests, answers):
        protocol = server._lowlevel_server
        await protocol.run(requests, answers, protocol.create_initialization_options())


def _skip_line(start: bytes) -> int | str | None:
    """Discard the rest of the line that begins with ``start``. Return its request's id, or None if none is found."""
    end = start[-_END_BYTES:]
    while not end.endswith(b"\n") and (more := sys.stdin.buffer.readline(MAX_LINE_BYTES)):
        end = (end + more)[-_END_BYTES:]
    found = _ID_AT_START.search(start[:_END_BYTES]) or _ID_AT_END.search(end)
    return json.loads(found[1]) if found else None
