"""A fake language model that makes an agent call the tools of a script in order, and then says "Done.".

It implements Anthropic's Messages, OpenAI's Responses and Chat Completions, and Gemini's generateContent, and listens
only on 127.0.0.1. It finds the next step of a script by counting the tool results in the request.
"""

import itertools
import json
import re
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple, Self


class Call(NamedTuple):
    """A tool call in a script. ``given`` holds its named arguments, or the text for a tool that takes plain text."""

    tool: str
    given: Any
    group: str = ""


Event = tuple[str, dict[str, Any]]
_SCRIPT = re.compile(r"\[\[(\w+)\]\]")
_USAGE = {"input_tokens": 1, "output_tokens": 1}


class Model:
    """The fake model's HTTP server, as a context manager.

    Args:
        scripts: The calls of each script. A prompt selects a script with [[NAME]].
        before_call: Gets a script's name and a call's number before that call is sent, and may delay it.

    Attributes:
        heard: For each script, the result of each call.
        prompts: The body of each request that offered tools and named a script.
        requests: How many answers were asked for, titles and summaries included.
        may_finish: While this event is cleared, the last answer of a turn is held back.
    """

    def __init__(
        self, scripts: Mapping[str, Sequence[Call]], before_call: Callable[[str, int], None] = lambda *_: None
    ) -> None:
        self._scripts = scripts
        self._before_call = before_call
        self._numbers = itertools.count(1)
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), type("Handler", (_Handler,), {"model": self}))
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        self.heard: dict[str, list[str]] = {name: [] for name in scripts}
        self.prompts: list[str] = []
        self.requests = 0
        self.may_finish = threading.Event()
        self.may_finish.set()

    def __enter__(self) -> Self:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.may_finish.set()
        self._server.shutdown()
        self._server.server_close()

    def answer(self, path: str, body: dict[str, Any]) -> list[Event] | dict[str, Any] | None:
        """Return the events of a streamed response, or one JSON document. Return None for an unknown endpoint."""
        way = re.split("[/:]", path.partition("?")[0])[-1]
        if way in ("count_tokens", "countTokens"):
            return {"input_tokens": 1, "totalTokens": 1}
        if way not in _WAYS:
            return None
        self.requests += 1
        results, speak = _WAYS[way]
        call = self._next(body, [*results(body)])
        if call is None:
            self.may_finish.wait()
        events = [*speak(call, next(self._numbers), str(body.get("model", "")))]
        streams = body.get("stream") or way == "streamGenerateContent"
        return events if streams else _whole(way, events)

    def _next(self, body: dict[str, Any], results: list[str]) -> Call | None:
        text = json.dumps(body, ensure_ascii=False)
        name = next((one for one in _SCRIPT.findall(text) if one in self._scripts), "")
        if not name or not re.search('"(tools|additional_tools)"', text):
            return None  # it wants a title, or a summary
        self.prompts.append(text)
        if len(results) > len(self.heard[name]):
            self.heard[name] = results
        self._before_call(name, len(results))
        script = self._scripts[name]
        return script[len(results)] if len(results) < len(script) else None


# ---- reading the tool results in a request ----


def _said(part: Any) -> str:
    """All text in a part of a conversation."""
    if isinstance(part, dict):
        return "\n".join(
            filter(None, (_said(part.get(key)) for key in ("text", "content", "output", "response", "error")))
        )
    return "\n".join(map(_said, part)) if isinstance(part, list) else part if isinstance(part, str) else ""


def _messages(body: dict[str, Any]) -> Iterator[str]:
    for message in body.get("messages", []):
        if message["role"] == "tool":
            yield _said(message["content"])
        for part in message["content"] if isinstance(message.get("content"), list) else ():
            if part.get("type") == "tool_result":
                yield _said(part.get("content"))


def _items(body: dict[str, Any]) -> Iterator[str]:
    for item in body["input"] if isinstance(body.get("input"), list) else ():
        if str(item.get("type")).endswith("_call_output"):
            yield _said(item.get("output"))


def _contents(body: dict[str, Any]) -> Iterator[str]:
    for content in body.get("contents", []):
        for part in content.get("parts", []):
            if "functionResponse" in part:
                yield _said(part["functionResponse"])


# ---- encoding a call, or "Done.", for each API ----


def _anthropic(call: Call | None, number: int, model: str) -> Iterator[Event]:
    usage = {**_USAGE, "cache_read_input_tokens": 0, "cache_creation_input_tokens": 0}
    about = {"id": f"m{number}", "type": "message", "role": "assistant", "model": model, "content": [], "usage": usage}
    yield "message_start", {"message": {**about, "stop_reason": None, "stop_sequence": None}}
    if call:
        block = {"type": "tool_use", "id": f"toolu_{number}", "name": call.tool, "input": {}}
        delta = {"type": "input_json_delta", "partial_json": json.dumps(call.given)}
    else:
        block, delta = {"type": "text", "text": ""}, {"type": "text_delta", "text": "Done."}
    yield "content_block_start", {"index": 0, "content_block": block}
    yield "content_block_delta", {"index": 0, "delta": delta}
    yield "content_block_stop", {"index": 0}
    ends = {"stop_reason": "tool_use" if call else "end_turn", "stop_sequence": None}
    yield "message_delta", {"delta": ends, "usage": usage}
    yield "message_stop", {}


def _responses(call: Call | None, number: int, model: str) -> Iterator[Event]:
    item: dict[str, Any] = {"id": f"i{number}", "status": "completed"}
    if not call:
        part = {"type": "output_text", "text": "Done.", "annotations": []}
        item |= {"type": "message", "role": "assistant", "content": [part]}
    elif isinstance(call.given, str):
        item |= {"type": "custom_tool_call", "name": call.tool, "call_id": f"c{number}", "input": call.given}
    else:
        given = json.dumps(call.given)
        item |= {"type": "function_call", "name": call.tool, "call_id": f"c{number}", "arguments": given}
        item |= {"namespace": call.group} if call.group else {}
    usage = {**_USAGE, "total_tokens": 2, "input_tokens_details": {"cached_tokens": 0}}
    whole = {"id": f"r{number}", "object": "response", "created_at": 1, "model": model, "output": [item]}
    whole |= {"status": "completed", "usage": {**usage, "output_tokens_details": {"reasoning_tokens": 0}}}
    yield "response.created", {"response": {**whole, "status": "in_progress", "output": [], "usage": None}}
    yield "response.output_item.added", {"output_index": 0, "item": {**item, "status": "in_progress"}}
    if not call:
        at = {"output_index": 0, "item_id": item["id"], "content_index": 0}
        yield "response.output_text.delta", {**at, "delta": "Done."}
        yield "response.output_text.done", {**at, "text": "Done."}
    yield "response.output_item.done", {"output_index": 0, "item": item}
    yield "response.completed", {"response": whole}


def _chat(call: Call | None, number: int, model: str) -> Iterator[Event]:
    message: dict[str, Any] = {"role": "assistant", "content": None if call else "Done."}
    if call:
        function = {"name": call.tool, "arguments": json.dumps(call.given)}
        message["tool_calls"] = [{"index": 0, "id": f"c{number}", "type": "function", "function": function}]
    about = {"id": f"x{number}", "object": "chat.completion.chunk", "created": 1, "model": model}
    yield "", {**about, "choices": [{"index": 0, "delta": message, "finish_reason": None}]}
    ends = {"index": 0, "delta": {}, "finish_reason": "tool_calls" if call else "stop"}
    usage = {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2}
    yield "", {**about, "choices": [ends], "usage": usage}


def _gemini(call: Call | None, number: int, model: str) -> Iterator[Event]:
    part = {"functionCall": {"name": call.tool, "args": call.given}} if call else {"text": "Done."}
    candidate = {"index": 0, "finishReason": "STOP", "content": {"role": "model", "parts": [part]}}
    usage = {"promptTokenCount": 1, "candidatesTokenCount": 1, "totalTokenCount": 2}
    yield "", {"candidates": [candidate], "usageMetadata": usage, "modelVersion": model, "responseId": f"g{number}"}


_Way = tuple[Callable[[dict[str, Any]], Iterator[str]], Callable[[Call | None, int, str], Iterator[Event]]]
_WAYS: dict[str, _Way] = {
    "messages": (_messages, _anthropic),
    "responses": (_items, _responses),
    "completions": (_messages, _chat),
    "generateContent": (_contents, _gemini),
    "streamGenerateContent": (_contents, _gemini),
}


def _whole(way: str, events: list[Event]) -> dict[str, Any]:
    """Turn the events into a non-streaming response. Agents ask for those only for titles and the like."""
    if way == "messages":
        message: dict[str, Any] = events[0][1]["message"]
        return {**message, "content": [{"type": "text", "text": "Done."}], "stop_reason": "end_turn"}
    if way == "completions":
        choice = {"index": 0, "message": events[0][1]["choices"][0]["delta"], "finish_reason": "stop"}
        return {**events[-1][1], "object": "chat.completion", "choices": [choice]}
    last = events[-1][1]
    return last["response"] if way == "responses" else last


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    model: Model

    def log_message(self, format: str, *args: Any) -> None:  # noqa: A002
        """Log nothing, since agents send many requests."""

    def do_GET(self) -> None:
        self._send(json.dumps({"object": "list", "data": []}).encode())

    def do_HEAD(self) -> None:
        self._send(b"")

    def do_POST(self) -> None:
        answer = self.model.answer(self.path, json.loads(self._body() or b"{}"))
        if answer is None:
            self._send(b"{}", status=404)
        elif isinstance(answer, dict):
            self._send(json.dumps(answer).encode())
        else:
            lines = []
            for event, data in answer:
                lines += [f"event: {event}\n"] * bool(event)
                lines.append(f"data: {json.dumps({'type': event} | data if event else data)}\n\n")
            if self.path.endswith("completions"):
                lines.append("data: [DONE]\n\n")
            self._send("".join(lines).encode(), kind="text/event-stream")

    def _body(self) -> bytes:
        if self.headers.get("Transfer-Encoding", "").lower() != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length") or 0))
        parts = []
        while size := int(self.rfile.readline().split(b";")[0], 16):
            parts.append(self.rfile.read(size))
            self.rfile.readline()
        self.rfile.readline()
        return b"".join(parts)

    def _send(self, raw: bytes, *, status: int = 200, kind: str = "application/json") -> None:
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(raw)))
        self.end_headers()
        self.wfile.write(raw)
