"""Read and write ``hub.toml``, which configures how this machine's hub works with other hubs (its "peers").

The file has this hub's name, the addresses it listens on, its peers, and the namespaces. A namespace holds the claims
of one team, and is "owned" by the single hub that grants those claims.

The file is in the state directory. Without the file, the hub listens only on its Unix socket, and grants all claims
itself.
"""

import base64
import os
import re
import shutil
import ssl
import tomllib
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any, Literal
from urllib.parse import urlsplit

import msgspec

from synapse_git import __version__
from synapse_git.base import files
from synapse_git.base.constants import MAX_NAME_BYTES

NAME = "hub.toml"
# The newest format that this release reads. A file without a `format` line has format 1. `render` does not write that
# line, since earlier releases would reject it.
FORMAT = 1
_ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")
ID_FORM = "up to 63 letters, digits, dots and dashes"
DATABASES = ("postgresql://", "postgres://")
ANYWHERE = ("0.0.0.0", "::")  # noqa: S104 - compared, not bound
_LOOPBACK = ("127.0.0.1", "::1", "localhost")
_KEY_BYTES = 32
# For error messages: the expected form of each entry that is not simply any string.
_FORMS = {
    "peers": "a table for each peer, such as [peers.laptop]",
    "namespaces": 'a table for each team, such as [namespaces."acme/api"]',
    "also": 'a list of addresses, such as ["https://10.0.0.9:8731"]',
    "remotes": 'a list of URLs, such as ["git@example.com:acme/api.git"]',
    "members": 'a list of names, such as ["laptop"]',
    "exclusion": '"repository" or "worktree"',
    "edits": '"warn" or "lock"',
    "term": "a whole number",
}

Edits = Literal["", "warn", "lock"]


class HubFileBroken(Exception):
    """The file cannot be used. The message names the file, the faulty line, and how to fix it."""


class NewerConfig(ValueError):
    """A newer release wrote the file, so this release must neither use nor replace it."""


class ListenAddress(msgspec.Struct, frozen=True):
    """An address to listen at. Port 0 asks for a free port, which is then written to the file."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Peer(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The settings for another hub.

    Attributes:
        key: the peer's Ed25519 public key, in base64.
        url: the peer's address, or '' if it accepts no requests.
        certificate: the only TLS certificate that is accepted from the peer, in base64.
        also: further addresses at which the peer may be reachable.
    """

    key: str
    url: str = ""
    certificate: str = ""
    also: tuple[str, ...] = ()

    @property
    def urls(self) -> tuple[str, ...]:
        return (self.url, *self.also)


class Namespace(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The settings for one team's namespace.

    Attributes:
        owner: the id of the single hub that grants claims in the namespace.
        remotes: the URLs of the team's repositories.
        exclusion: whether a claim applies on all machines (``repository``), or only in its own worktree.
        members: the peers that may ask for claims, if this hub is the owner.
        term: how often the namespace has changed owners.
        edits: whether an agent's edit warns the other machines, or locks the file. '' means that the team has not
            chosen. Edits then lock, and machines do not share summaries of their unmerged changes.
    """

    owner: str
    remotes: tuple[str, ...] = ()
    exclusion: Literal["repository", "worktree"] = "repository"
    members: tuple[str, ...] = ()
    term: int = 0
    edits: Edits = ""


class HubFile(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The contents of ``hub.toml``.

    Attributes:
        id: this hub's name among its peers.
        loopback: the address to listen on for clients on this machine.
        listen: the address to listen on for peers.
        journal: the URL of the database that stores the hub's events, or '' for a local file.
    """

    id: str = ""
    loopback: ListenAddress | None = None
    listen: ListenAddress | None = None
    peers: dict[str, Peer] = {}
    namespaces: dict[str, Namespace] = {}
    journal: str = ""


_TABLES: dict[str, type[msgspec.Struct]] = {"peers": Peer, "namespaces": Namespace}


def is_hub_name(text: str) -> bool:
    """Return true if ``text`` is a valid name for a hub."""
    return _ID.fullmatch(text) is not None


def edits_from_peer(value: str) -> Edits:
    """Convert another hub's value of ``edits``.

    An unknown value from a later release becomes '', which means that edits lock.
    """
    try:
        edits: Edits = msgspec.convert(value, Edits)
    except msgspec.ValidationError:
        return ""
    return edits


def read(directory: str) -> HubFile | None:
    """Read hub.toml in ``directory``. Return None if there is no such file. Raises: HubFileBroken."""
    path = os.path.join(directory, NAME)
    try:
        return parse(_text(path))
    except FileNotFoundError:
        return None
    except OSError as error:
        raise HubFileBroken(f"{path} cannot be read: {error.strerror}. Make it readable") from error
    except NewerConfig as error:
        raise HubFileBroken(f"{path}: {error}") from error
    except UnicodeDecodeError as error:
        raise HubFileBroken(f"{path} is not UTF-8 text. Save it as UTF-8") from error
    except ValueError as error:
        raise HubFileBroken(f"{path}: {error}. Fix the file") from error


def _text(path: str) -> str:
    """Return the file's text, without a byte order mark and with LF line ends. Raises: OSError, UnicodeDecodeError."""
    return Path(path).read_text(encoding="utf-8-sig")


def parse(text: str, *, strict: bool = True) -> HubFile:
    """Parse and validate the text of the file.

    Args:
        strict: reject unknown keys. In a file that a user has edited, they are typos. In text from another hub, they
            may be settings of a newer release.

    Raises:
        ValueError: the message names the invalid entry.
    """
    document = tomllib.loads(text)
    _check_format(document.pop("format", 1))
    if not strict:
        document = _known_keys(document, HubFile)
        for table, kind in _TABLES.items():
            document[table] = {name: _known_keys(entry, kind) for name, entry in document.get(table, {}).items()}
    for name in ("loopback", "listen"):
        if name in document:
            document[name] = msgspec.structs.asdict(parse_address(document[name]))
    # Check each peer and namespace separately first. msgspec's error for the whole file would not name the faulty one.
    for table, kind in _TABLES.items():
        entries = document.get(table)
        for name, entry in entries.items() if isinstance(entries, dict) else ():
            _check_types(entry, kind, _heading(table, name))
    _check_types(document, HubFile, "the top of the file")
    file = msgspec.convert(document, HubFile)
    _check(file)
    return file


def _heading(table: str, name: str) -> str:
    return f"[{table}.{_toml_value(name)}]"


def _check_types(table: object, kind: type[msgspec.Struct], where: str) -> None:
    """Check that ``table`` has the entries and types of ``kind``. Raises: ValueError, which names ``where``."""
    if not isinstance(table, dict):
        raise ValueError(f"{where} must be a heading, with its entries on the lines below it")
    fields = {field.name: field for field in msgspec.structs.fields(kind)}
    for name, value in table.items():
        if name not in fields and name in HubFile.__struct_fields__:
            raise ValueError(f"{name} is in {where}, but belongs above the first heading")
        if name not in fields:
            raise ValueError(f"`{name}` in {where} is unknown. The entries there are: {', '.join(fields)}")
        try:
            msgspec.convert(value, fields[name].type)
        except msgspec.ValidationError:
            raise ValueError(f"{name} in {where} must be {_FORMS.get(name, 'a string in quotation marks')}") from None
    for name, field in fields.items():
        if field.required and name not in table:
            raise ValueError(f'{where} needs the line {name} = "…"')


def peer_faults(file: HubFile) -> list[str]:
    """Return a message, with the fix, for each malformed key, certificate or address of a peer.

    Such faults do not make the file invalid, because the hub can still work with its other peers.
    """
    faults = []
    for name, peer in file.peers.items():
        malformed = [] if _is_key(peer.key) else ["key"]
        if peer.url and not _is_certificate(peer.certificate):
            malformed.append("certificate")
        faults += [
            f"the {entry} in {_heading('peers', name)} of {NAME} is malformed. "
            f"Copy it from what `synapse-git hub status` prints on {name}"
            for entry in malformed
        ]
        if peer.url and not all(map(_is_url, peer.urls)):
            faults.append(f"an address in {_heading('peers', name)} of {NAME} is malformed. Use https://HOST:PORT")
    return faults


def _is_url(text: str) -> bool:
    try:
        parts = urlsplit(text)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:  # for example, the port is not a number
        return False


def _is_key(text: str) -> bool:
    try:
        return len(base64.b64decode(text, validate=True)) == _KEY_BYTES
    except ValueError:
        return False


@cache  # every status request checks the certificate of every peer
def _is_certificate(text: str) -> bool:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=base64.b64decode(text, validate=True))
    except ValueError, ssl.SSLError:
        return False
    return True


def _check_format(found: object) -> None:
    """Reject a format marker that is invalid or too new. Raises: NewerConfig, ValueError."""
    if not isinstance(found, int) or found < 1:
        raise ValueError(f"format is a number, such as {FORMAT}")
    if found > FORMAT:
        raise NewerConfig(
            f"it has format {found}, written by a newer synapse-git; {__version__} reads up to format {FORMAT}. "
            "Nothing was changed. Upgrade synapse-git on this machine"
        )


def _known_keys(table: dict[str, Any], kind: type[msgspec.Struct]) -> dict[str, Any]:
    return {name: value for name, value in table.items() if name in kind.__struct_fields__}


def parse_address(given: object) -> ListenAddress:
    """Parse ``HOST:PORT``. Raises: ValueError."""
    host, _, port = given.rpartition(":") if isinstance(given, str) else ("", "", "")
    host = host.removeprefix("[").removesuffix("]")
    if not host or not host.isprintable() or not port.isascii() or not port.isdigit() or int(port) > 65535:
        raise ValueError(f"{given!r} is not a valid listen address. Use HOST:PORT, with port 0 for any free port")
    return ListenAddress(host, int(port))


def _check(file: HubFile) -> None:
    """Check the rules that the types do not express. Raises: ValueError."""
    if file.journal and not file.journal.startswith(DATABASES):
        raise ValueError("journal is the address of a database: postgresql://HOST/NAME")
    if file.loopback and file.loopback.host not in _LOOPBACK:
        raise ValueError(
            f"loopback is for this machine only, at one of {', '.join(_LOOPBACK)}; peers come in by listen"
        )
    # A hub with a shared journal needs no id here, because the id is also stored in the database.
    if not (file.id or file.journal) and (file.listen or file.peers or file.namespaces):
        raise ValueError('a hub with peers or namespaces needs an id. Name this machine on the first line: id = "NAME"')
    for name in filter(None, (file.id, *file.peers)):
        if not is_hub_name(name):
            raise ValueError(f"{name!r} cannot be the name of a hub, which is {ID_FORM}")
    if file.id in file.peers:
        raise ValueError(f"{file.id} is this hub itself, so it cannot be a peer")
    for name, peer in file.peers.items():
        if peer.url and not (all(url.startswith("https://") for url in peer.urls) and peer.certificate):
            raise ValueError(f"[peers.{name}]: url is https://HOST:PORT, and needs the peer's certificate")
    for name, namespace in file.namespaces.items():
        _check_namespace(name, namespace, file)


def _check_namespace(name: str, namespace: Namespace, file: HubFile) -> None:
    # Names that begin with `local:` are reserved for the claims that stay on one machine.
    if name.startswith("local:") or not name.strip() or not name.isprintable():
        raise ValueError(f"{name!r} cannot be the name of a namespace that hubs share")
    if len(name.encode()) > MAX_NAME_BYTES:
        raise ValueError(f"{name[:40]}… is too long for a namespace (limit: {MAX_NAME_BYTES} bytes)")
    if not all(remote.strip() and remote.isprintable() for remote in namespace.remotes):
        raise ValueError(f'[namespaces."{name}"]: a remote is a URL')
    for hub in (namespace.owner, *namespace.members):
        if hub != file.id and hub not in file.peers:
            raise ValueError(
                f'[namespaces."{name}"]: {hub} is neither this hub nor one of its peers. '
                f"Correct the name, or add {_heading('peers', hub)} with its key"
            )
    if namespace.owner != file.id and not file.peers[namespace.owner].url:
        raise ValueError(
            f'[namespaces."{name}"]: its owner {namespace.owner} has no url. '
            f"Add its url and certificate to {_heading('peers', namespace.owner)}"
        )


def render(file: HubFile) -> str:
    """Format the settings as TOML."""
    top = {"id": file.id, "journal": file.journal, "loopback": file.loopback, "listen": file.listen}
    lines = [f"{name} = {_toml_value(str(value))}" for name, value in top.items() if value]
    tables: dict[str, dict[str, Peer] | dict[str, Namespace]] = {"peers": file.peers, "namespaces": file.namespaces}
    for table, entries in tables.items():
        for name, entry in entries.items():
            given = msgspec.structs.asdict(entry)
            lines += ["", _heading(table, name)]
            lines += [f"{field} = {_toml_value(value)}" for field, value in given.items() if value]
    return "\n".join([*lines, ""])


def _toml_value(value: object) -> str:
    """Format a value as JSON, whose strings, numbers and lists are valid TOML."""
    return msgspec.json.encode(value).decode()


def write(directory: str, file: HubFile, *, keeps_old: bool = False) -> None:
    """Replace the file atomically.

    The old file is saved as ``hub.toml.before`` if it has comments, or if ``keeps_old`` is true.

    Raises:
        OSError: the directory cannot be written.
        ValueError: the existing file has a newer format.
    """
    path = os.path.join(directory, NAME)
    with suppress(FileNotFoundError, UnicodeDecodeError, tomllib.TOMLDecodeError):
        _check_format(tomllib.loads(_text(path)).get("format", 1))
    if os.path.exists(path) and (keeps_old or b"#" in files.read(path, 1 << 20)):
        shutil.copyfile(path, path + ".before")
    files.write(path, render(file).encode(), 0o600)
