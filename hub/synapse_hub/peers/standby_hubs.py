"""Keep a leader hub and its standbys in step, through the PostgreSQL database that holds their journal.

A standby takes over if the leader fails. So all these hubs need the same key and the same team settings, and must know
each other's addresses. `OwnerHubs.sync` exchanges these. An "owner" is the hub that grants a team's claims.
"""

import os
import socket
import threading
import time
from collections.abc import Sequence
from contextlib import closing, suppress

import msgspec
import psycopg
from psycopg.conninfo import conninfo_to_dict

from synapse_git import __version__
from synapse_git.base import files
from synapse_git.protocol.teams import DatabaseState, OwnerHub
from synapse_hub import hub_config
from synapse_hub.clock import LeaseClock
from synapse_hub.core.claim import Claim
from synapse_hub.hub_config import HubFile, ListenAddress
from synapse_hub.journal import export_and_repair
from synapse_hub.journal.journal import Journal
from synapse_hub.journal.postgres_store import Database, PostgresStore, check_format, create_tables, holder
from synapse_hub.journal.sqlite_store import StoreError, open_reader
from synapse_hub.peers import addresses

# The names under which the team's settings and the hub's key are stored in the table `synapse_files`.
_TEAM = "team"
_KEYS = ("identity.pem", "certificate.pem")
# A hub that has sent no heartbeat for this long is no longer listed as a standby.
_FORGET_AFTER_S = 3600.0
# In these tables, `holder` is the id of a hub, which is derived from its machine and its state directory.
_WRITE_HEARTBEAT = """INSERT INTO synapse_hubs VALUES (%s, %s, %s, %s, clock_timestamp()) ON CONFLICT (holder) DO UPDATE
SET name = excluded.name, url = excluded.url, seq = excluded.seq, seen = excluded.seen"""
_WRITE_VERSION = """INSERT INTO synapse_files VALUES ('version ' || %s, %s) ON CONFLICT (name) DO UPDATE
SET body = excluded.body WHERE synapse_files.body <> excluded.body"""
_SELECT_HUBS = """SELECT hubs.name, hubs.url, leader.since,
    greatest((SELECT max(seq) FROM synapse_events) - hubs.seq, 0),
    extract(epoch FROM clock_timestamp() - hubs.seen)::double precision,
    coalesce(encode(versions.body, 'escape'), '')
FROM synapse_hubs AS hubs LEFT JOIN synapse_leader AS leader USING (holder)
    LEFT JOIN synapse_files AS versions ON versions.name = 'version ' || hubs.holder
WHERE hubs.seen > clock_timestamp() - make_interval(secs => %s) ORDER BY leader.since, hubs.name"""
_WRITE_IF_UNCHANGED = """INSERT INTO synapse_files VALUES (%s, %s) ON CONFLICT (name) DO UPDATE
SET body = excluded.body WHERE synapse_files.body = %s"""
_WRITE = "INSERT INTO synapse_files VALUES (%s, %s) ON CONFLICT (name) DO UPDATE SET body = excluded.body"
# For `DatabaseState`: the synchronous standbys, the time, and whether the connection is encrypted or local.
_INFO = """SELECT current_setting('synchronous_standby_names'), extract(epoch FROM clock_timestamp())::double precision,
    coalesce((SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()), FALSE)
    OR inet_server_addr() IS NULL OR inet_server_addr() <<= '127.0.0.0/8' OR inet_server_addr() = '::1'"""


class OwnerHubs:
    """The leader and the standbys that share this hub's journal.

    This class is thread-safe, but its methods block, so keep it off the event loop. ``directory`` contains hub.toml and
    the keys.

    Attributes:
        known: all hubs that share the journal, with the leader first.
        database: the state of the database at the last heartbeat.
        lock: must be held while changing hub.toml.
    """

    def __init__(self, url: str, directory: str) -> None:
        self._database = Database(url)
        self._directory = directory
        self.lock = threading.RLock()
        # The team's settings, as last read from or written to the database.
        self._team = b""
        self._is_version_published = False
        self._write_s = 0.0
        self.known: Sequence[OwnerHub] = ()
        self.database: DatabaseState | None = None

    @property
    def urls(self) -> tuple[str, ...]:
        """The hubs' addresses, the leader first."""
        return tuple(hub.url for hub in self.known if hub.url)

    def sync(self, *, leads: bool) -> bool:
        """Send a heartbeat, and copy the shared key and settings. Return true if that has changed hub.toml.

        Raises: StoreError, OSError, HubFileBroken.
        """
        with self.lock:
            return self._sync(leads)

    def refresh(self) -> None:
        """Read `known` again. Raises: StoreError."""
        with self.lock:
            self.known = [OwnerHub(*row) for row in self._database.run(_SELECT_HUBS, _FORGET_AFTER_S)]

    def read_file(self, name: str) -> bytes:
        """Read a file that the hubs share; empty if there is none. Raises: StoreError."""
        with self.lock:
            row = self._database.run("SELECT body FROM synapse_files WHERE name = %s", name).fetchone()
        return bytes(row[0]) if row else b""

    def write_file(self, name: str, content: bytes) -> None:
        """Store a file that the hubs share. Raises: StoreError."""
        with self.lock:
            check_format(self._database)
            self._database.run(_WRITE, name, content)

    def announce(self, file: HubFile) -> None:
        """Publish this hub's address and version, and the last event in its copy of the journal. Raises: StoreError."""
        url = addresses.url_of(file.listen)
        seq = 0
        with suppress(StoreError), closing(open_reader(os.path.join(self._directory, "journal.db"))) as copy:
            (seq,) = copy.execute("SELECT coalesce(max(seq), 0) FROM events").fetchone()
        with self.lock:
            check_format(self._database)
            if not self._is_version_published:
                self._database.run(_WRITE_VERSION, holder(self._directory), __version__.encode())
                self._is_version_published = True
            began = time.monotonic()
            self._database.run(_WRITE_HEARTBEAT, holder(self._directory), socket.gethostname(), url, seq)
            self._write_s = time.monotonic() - began

    def _sync(self, leads: bool) -> bool:
        file = hub_config.read(self._directory) or HubFile()
        self.announce(file)
        # `waits_for` names the database's synchronous standbys. `private` is true if the connection is encrypted or
        # local.
        waits_for, now, private = self._database.run(_INFO).fetchone() or ("", time.time(), True)
        self.database = DatabaseState(self._write_s, waits_for, time.time() - now, private)
        self.refresh()
        stored: dict[str, bytes] = dict(self._database.run("SELECT name, body FROM synapse_files").fetchall())
        for name in _KEYS:
            if name in stored:
                files.write(os.path.join(self._directory, name), stored[name], 0o600)
        self._team = stored.get(_TEAM, b"")
        if not self._team:
            if leads and file.id:
                self.publish(file)
            return False
        shared = hub_config.parse(self._team.decode(), strict=False)
        updated = msgspec.structs.replace(file, id=shared.id, peers=shared.peers, namespaces=shared.namespaces)
        if updated == file:
            return False
        hub_config.write(self._directory, updated)
        return True

    def publish(self, file: HubFile) -> None:
        """Store this hub's key and the team settings of ``file`` in the database.

        Raises:
            StoreError: if the database fails, or if another hub has just changed the settings.
        """
        shared = HubFile(id=file.id, peers=file.peers, namespaces=file.namespaces)
        body = hub_config.render(shared).encode()
        with self.lock:
            check_format(self._database)
            for name in _KEYS:
                with suppress(FileNotFoundError), open(os.path.join(self._directory, name), "rb") as key:
                    add = "INSERT INTO synapse_files VALUES (%s, %s) ON CONFLICT DO NOTHING"
                    self._database.run(add, name, key.read())
            if not self._database.run(_WRITE_IF_UNCHANGED, _TEAM, body, self._team).rowcount:
                raise StoreError("the team has changed at another hub just now. Try again")
            self._team = body


# ---- setting up a shared journal ----


def open_shared(directory: str, url: str, clock: LeaseClock) -> tuple[Journal, OwnerHubs]:
    """Open the journal in the database at ``url``, with a copy in ``directory``, and its `OwnerHubs`."""

    def store(path: str) -> PostgresStore:
        return PostgresStore(path, url, socket.gethostname(), clock)

    return Journal(directory, store, shared=True), OwnerHubs(url, directory)


def share(directory: str, url: str) -> None:
    """Configure the hub in ``directory`` to move its journal to the database at ``url`` when it next starts.

    Raises: ValueError, HubFileBroken, StoreError.
    """
    file = hub_config.read(directory) or HubFile()
    _prepare_database(url)
    hub_config.write(directory, msgspec.structs.replace(file, journal=url))


def stand_by(directory: str, url: str, listen: ListenAddress) -> None:
    """Make the hub of ``directory`` a standby for the journal at ``url``. Its own journal is backed up.

    Raises: ValueError, HubFileBroken, StoreError.
    """
    file = hub_config.read(directory) or HubFile()
    stored = _prepare_database(url)
    if not {_TEAM, *_KEYS} <= stored:
        raise ValueError(
            "no team has its journal there. First, on its hub: synapse-git team init NAMESPACE --journal URL"
        )
    hubs = OwnerHubs(url, directory)
    if file.journal != url:
        if held := [claim.task_id for claim in _live_claims(directory)]:
            raise ValueError(f"agents hold claims on this machine, which nobody would know of: {', '.join(held[:5])}")
        if file.id:
            raise ValueError(f"this hub is in a team already, as {file.id}. Leave it first: synapse-git team leave")
        # Use the leader's id from the start, so that a repository that is bound to this hub still is after a takeover.
        export_and_repair.put_aside(directory, hubs.read_file("hub.id").decode())
    hub_config.write(directory, msgspec.structs.replace(file, listen=listen, journal=url))
    hubs.sync(leads=False)


def last_seq(url: str) -> int:
    """Return the number of the last event in the database at ``url``, or 0. Raises: ValueError, StoreError."""
    _prepare_database(url)
    with closing(Database(url)) as database:
        row = database.run("SELECT seq FROM synapse_events ORDER BY seq DESC LIMIT 1").fetchone()
    return row[0] if row else 0


def _prepare_database(url: str) -> set[str]:
    """Validate ``url``, create the tables, and return the names of the shared files. Raises: ValueError, StoreError."""
    if not url.startswith(hub_config.DATABASES):
        raise ValueError(f"{url} is no address of a database. It is postgresql://HOST/NAME")
    try:
        parts = conninfo_to_dict(url)
    except psycopg.ProgrammingError:  # its text may quote a password
        raise ValueError("the database's address is invalid. Its form is postgresql://HOST/NAME") from None
    if parts.get("password"):
        raise ValueError("others could read the password in the address. Put it into ~/.pgpass")
    with closing(Database(url)) as database:
        create_tables(database)
        return {name for (name,) in database.run("SELECT name FROM synapse_files")}


def _live_claims(directory: str) -> list[Claim]:
    try:
        with closing(open_reader(os.path.join(directory, "journal.db"))) as copy:
            state = export_and_repair.salvage(copy).state
    except StoreError:
        return []
    return [claim for claim in state.claims.values() if claim.live(time.time())]
