"""Reserve an agent name for one process (the ``session`` and ``names`` commands).

`session run` keeps a WebSocket open to the hub (the background server) while its command runs. The hub reserves the
name for that connection, which is called a "session".
"""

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

from synapse_git.base import interruptions, layout, repo_paths, texts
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
# The options of the WebSocket. We send no pings, because the hub does.
_CONNECTION_OPTIONS: dict[str, Any] = {
    "compression": None,
    "proxy": None,
    "open_timeout": CLIENT_DEADLINE_SECONDS,
    "close_timeout": _RETRY_S,
    "ping_interval": None,
}


class _Session:
    """A connection to the hub that reserves an agent name. It reconnects if the hub restarts.

    Other processes use ``secret`` to prove that they belong to the session. It is never put on a command line.
    """

    def __init__(self, env: Mapping[str, str], agent: str, secret: str) -> None:
        """Reserve the name ``agent``. ``secret`` is that of an enclosing session to join, or '' for a new session.

        Raises:
            Refused: another session has the name, or no more names can be reserved.
            HubUnreachable: the hub does not answer.
        """
        self.secret = secret
        self._env = env
        self._agent = agent
        self._ended = False
        self._entered = ExitStack()
        deadline = time.monotonic() + CLIENT_DEADLINE_SECONDS
        self._connection = self._bind(hub_client.connect(env, deadline=deadline, start_deadline=deadline))
        self._thread = threading.Thread(target=self._keep_connected, daemon=True)
        self._thread.start()

    def _bind(self, hub_connection: HubConnection) -> Connection:
        """Open a WebSocket over ``hub_connection``, register the agent's name, and return the WebSocket."""
        try:
            hub_connection.socket.settimeout(None)
            self._entered.close()  # the previous connection
            websocket: Connection = self._entered.enter_context(
                connect("ws://hub/v2/session", sock=hub_connection.socket, **_CONNECTION_OPTIONS)
            )
            credentials = {"secret": self.secret} if self.secret else {}
            websocket.send(json.dumps({"type": "register", "agent": self._agent, **credentials}))
            answer: dict[str, Any] = json.loads(websocket.recv(timeout=CLIENT_DEADLINE_SECONDS))
        except (WebSocketException, OSError, ValueError) as error:
            raise HubUnreachable(f"no session with the hub: {error or type(error).__name__}") from error
        if answer["type"] != "welcome":
            raise Refused(answer)
        self.secret = str(answer["secret"])
        return websocket

    def _keep_connected(self) -> None:
        """Keep reading so that the hub sees that we are alive, and reconnect after a restart. Runs in a thread."""
        while True:
            try:
                while True:
                    self._connection.recv()  # discard the message: `inbox` shows it
            except ConnectionClosed as closed:
                if closed.rcvd and closed.rcvd.code in (NAME_OWNED_CLOSE_CODE, IDENTITY_CLOSE_CODE):
                    return self._report_lost_name(closed.rcvd.reason)
            if self._ended:
                return None
            time.sleep(_RETRY_S)
            try:
                if hub_connection := hub_client.connect_running(
                    self._env, deadline=time.monotonic() + CLIENT_DEADLINE_SECONDS
                ):
                    self._connection = self._bind(hub_connection)
            except Refused as error:
                return self._report_lost_name(str(error))
            except HubUnreachable:
                pass  # the hub is still starting, or is about to be replaced, so retry

    def _report_lost_name(self, why: str) -> None:
        output.message(f"note: this session has lost the name {self._agent} ({why}). The command keeps running")

    def close(self, *, release: bool) -> None:
        """Disconnect. With ``release``, the name is freed at once. Otherwise it stays reserved for a reconnection."""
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
    exits with the same status as the command, but never with 0 after Ctrl-C.

    \b
      synapse-git session run --agent ana -- my-agent --task 7  # only my-agent is ana
      synapse-git session run --agent ana bash                  # a shell for ana
    """
    agent, env = context.agent, context.env
    # Inside another `session run` with the same name, join that session instead of opening a second one.
    inherited_secret = env.get("SYNAPSE_SESSION", "") if env.get("SYNAPSE_AGENT") == agent else ""
    opened = _Session(env, agent, inherited_secret)
    digest = hashlib.sha256(opened.secret.encode()).hexdigest()
    try:
        if not inherited_secret:
            _record_earlier_work(context, digest)
        output.flush()
        env = {**env, "SYNAPSE_AGENT": agent, "SYNAPSE_SESSION": opened.secret}
        with interruptions.forwarded() as forwarder:
            try:
                child = subprocess.Popen(words, env=env, cwd=context.directory if context.directory_option else None)
            except OSError as error:
                raise UsageError(f"{words[0]}: {error.strerror}") from error
            for number in (signal.SIGUSR1, signal.SIGUSR2):
                signal.signal(number, lambda received, _: child.send_signal(received))
            # Do not forward these signals. The terminal sends them to the command as well.
            for number in (signal.SIGINT, signal.SIGQUIT):
                if signal.getsignal(number) != signal.SIG_IGN:  # a script's background job ignores them
                    signal.signal(number, lambda received, _: forwarder.caught.append(received))
            return interruptions.exit_status(forwarder.wait_for(child), forwarder.caught)
    finally:
        if not inherited_secret:
            earlier_work.forget(env, digest)
        opened.close(release=not inherited_secret)


def _record_earlier_work(context: Context, digest: str) -> None:
    """Record the changes that are uncommitted before the session starts, so that it cannot commit them as its own."""
    here = context.checkout_if_any
    try:
        # Record them only if this checkout, or one around it, has our Git hooks.
        if here and layout.is_below_guard(here.root):
            earlier_work.record(context.env, digest, here)
    except (CheckoutError, OSError) as error:
        output.message(f"note: the command may commit what is uncommitted now, since that cannot be recorded: {error}")


@names.command("list")
def list_names(context: Context) -> None:
    """List the agent names that a session or a key has reserved."""
    reply = context.query("/v2/names")
    lines = []
    for entry in reply.document["names"]:
        what = "belongs to a running session" if entry["connected"] else "belongs to no session"
        if not entry["connected"] and entry["free_at"] is not None:
            until = texts.hub_moment(entry["free_at"], reply.document["now"])
            what = f"belongs to a session that may come back until {until}"
        lines.append(f"{repo_paths.show(entry['agent'])}: {what}" + (f", key {entry['key']}" if entry["key"] else ""))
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
