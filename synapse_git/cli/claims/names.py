"""``session`` and ``names``: keep an agent's name to one process."""

from __future__ import annotations

import hashlib
import json
import signal
import subprocess
import threading
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from typing import Any

import click
from websockets.exceptions import ConnectionClosed, WebSocketException
from websockets.sync.client import connect
from websockets.sync.connection import Connection

from synapse_git.base import layout, repo_paths, texts
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, IDENTITY_CLOSE_CODE, NAME_OWNED_CLOSE_CODE
from synapse_git.base.errors import CheckoutError, HubUnreachable, Refused, UsageError
from synapse_git.changes.uncommitted import earlier_work
from synapse_git.cli.common import output
from synapse_git.cli.common.command import Group, text
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.client.hub_client import HubConnection

session = Group("session", "Reserve an agent name for one process.")
names = Group("names", "List and reclaim agent names.")

_RETRY_S = 0.5
# The hub is the one that asks for signs of life.
_CONNECTION: dict[str, Any] = {
    "compression": None,
    "proxy": None,
    "open_timeout": CLIENT_DEADLINE_SECONDS,
    "close_timeout": _RETRY_S,
    "ping_interval": None,
}


class _Session:
    """The connection to the hub that a name is bound to, over restarts of the hub.

    ``secret``: what others prove with that they belong to it. It is never part of a command line.
    """

    def __init__(self, env: Mapping[str, str], agent: str, secret: str) -> None:
        """Bind the name ``agent``. ``secret``: of the session that this one is a part of, or ''.

        Raises:
            Refused: it is another session's, or no more can be bound.
            HubUnreachable: nobody can tell.
        """
        self.secret = secret
        self._env = env
        self._agent = agent
        self._ended = False
        self._entered = ExitStack()
        deadline = time.monotonic() + CLIENT_DEADLINE_SECONDS
        self._connection = self._bind(hub_client.connect(env, deadline=deadline, start_deadline=deadline))
        self._thread = threading.Thread(target=self._stay, daemon=True)
        self._thread.start()

    def _bind(self, line: HubConnection) -> Connection:
        try:
            line.socket.settimeout(None)
            self._entered.close()  # the previous connection
            made: Connection = self._entered.enter_context(
                connect("ws://hub/v2/session", sock=line.socket, **_CONNECTION)
            )
            given = {"secret": self.secret} if self.secret else {}
            made.send(json.dumps({"type": "register", "agent": self._agent, **given}))
            answer: dict[str, Any] = json.loads(made.recv(timeout=CLIENT_DEADLINE_SECONDS))
        except (WebSocketException, OSError, ValueError) as broken:
            raise HubUnreachable(f"no session with the hub: {broken or type(broken).__name__}") from broken
        if answer["type"] != "welcome":
            raise Refused(answer)
        self.secret = str(answer["secret"])
        return made

    def _stay(self) -> None:
        """Beside the command: read, so that the hub sees somebody alive, and come back to a hub that was restarted."""
        while True:
            try:
                while True:
                    self._connection.recv()  # `inbox` shows what it says
            except ConnectionClosed as closed:
                if closed.rcvd and closed.rcvd.code in (NAME_OWNED_CLOSE_CODE, IDENTITY_CLOSE_CODE):
                    return self._tell_loss(closed.rcvd.reason)
            if self._ended:
                return None
            time.sleep(_RETRY_S)
            try:
                if line := hub_client.connect_running(self._env, deadline=time.monotonic() + CLIENT_DEADLINE_SECONDS):
                    self._connection = self._bind(line)
            except Refused as error:
                return self._tell_loss(str(error))
            except HubUnreachable:
                pass  # one that is on its way, or about to be replaced

    def _tell_loss(self, why: str) -> None:
        output.message(f"note: this session has lost the name {self._agent} ({why}). The command keeps running")

    def close(self, *, release: bool) -> None:
        """Disconnect. With ``release`` the name is free at once, else it waits for this session to come back."""
        self._ended = True
        with suppress(ConnectionClosed):
            if release:
                self._connection.send(json.dumps({"type": "release"}))
                self._thread.join(CLIENT_DEADLINE_SECONDS)
            self._connection.close()


@session.command(context_settings={"ignore_unknown_options": True, "allow_interspersed_args": False})
@click.argument("words", nargs=-1, required=True, metavar="CMD…", type=click.UNPROCESSED)
def run(context: Context, words: tuple[str, ...]) -> int:
    """Run a command with exclusive use of an agent name.

    While it runs, nobody else can claim, release or commit under that name. The command finds the name in
    SYNAPSE_AGENT and its session token in SYNAPSE_SESSION. Its claims do not expire while it runs. `session run`
    exits with the same status as the command.

    \b
      synapse-git session run --agent ana -- my-agent --task 7  # only my-agent is ana
      synapse-git session run --agent ana bash                  # a shell for ana
    """
    agent, env = context.agent, context.env
    # Within a session of the same name this is a part of it, not a second one.
    inherited = env.get("SYNAPSE_SESSION", "") if env.get("SYNAPSE_AGENT") == agent else ""
    opened = _Session(env, agent, inherited)
    digest = hashlib.sha256(opened.secret.encode()).hexdigest()
    try:
        if not inherited:
            _record_earlier_work(context, digest)
        output.flush()
        env = {**env, "SYNAPSE_AGENT": agent, "SYNAPSE_SESSION": opened.secret}
        try:
            child = subprocess.Popen(words, env=env, cwd=context.directory if context.directory_option else None)
        except OSError as error:
            raise UsageError(f"{words[0]}: {error.strerror}") from error
        for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2):
            signal.signal(number, lambda got, _: child.send_signal(got))
        for number in (signal.SIGINT, signal.SIGQUIT):  # which a terminal sends to the command as well
            signal.signal(number, lambda *_: None)
        status = child.wait()
        return status if status >= 0 else 128 - status
    finally:
        if not inherited:
            earlier_work.forget(env, digest)
        opened.close(release=not inherited)


def _record_earlier_work(context: Context, digest: str) -> None:
    here = context.checkout_if_any
    try:
        if here and layout.is_below_guard(here.root):
            earlier_work.record(context.env, digest, here)
    except (CheckoutError, OSError) as error:
        output.message(f"note: the command may commit what is uncommitted now, since that cannot be recorded: {error}")


@names.command("list")
def list_names(context: Context) -> None:
    """List the agent names that a session or a key has reserved."""
    reply = context.query("/v2/names")
    lines = []
    for one in reply.document["names"]:
        what = "belongs to a running session" if one["connected"] else "belongs to no session"
        if not one["connected"] and one["free_at"] is not None:
            until = texts.hub_moment(one["free_at"], reply.document["now"])
            what = f"belongs to a session that may come back until {until}"
        lines.append(f"{repo_paths.show(one['agent'])}: {what}" + (f", key {one['key']}" if one["key"] else ""))
    context.answer(reply.body, "\n".join(lines) or "no name belongs to a session")


@names.command()
@click.argument("name", metavar="NAME", type=text)
def reclaim(context: Context, name: str) -> None:
    """Free a name that one of your sessions has reserved.

    Use this if a session hangs, or if its secret or key is lost. The session is disconnected, and the log records
    that. Claims under the name stay.
    """
    reply = context.command("/v2/names/reclaim", {"agent": name})
    cut = ". Its session was cut off" if reply.document["was_connected"] else ""
    context.answer(reply.body, f"the name {name} is free{cut}")
