"""Store a checkout's id in its git dir, and record the repository's hub and team.

A claim is an agent's reservation of files, and the hub is our background server. Claims refer to a checkout only by its
id. If the id were lost, all files would silently look unclaimed. So each record is stored twice, in ``synapse/NAME``
and in ``synapse.NAME``. An unreadable record is an error, and is not treated as a missing one.

An id is stored with the device, inode and path of the git dir that it was made for. The same inode means the same
checkout, however it is reached: after ``git worktree move``, below a renamed parent, or through a bind mount or a
symbolic link. If the inode differs and the recorded git dir still exists, this checkout is a copy, and gets a new id.

A repository may be mounted both on a host and in containers, each with its own hub. Each of these environments is
called a "side".
"""

import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, hub_process, texts
from synapse_git.base.errors import AnotherHub, CheckoutError

FOLDER = "synapse"
HUB = "hub"
"""The name of the record that says which hub grants the repository's claims."""
LATER_HUBS = "later-hubs"
"""The record of further hubs, added where the first is not visible, as in a container."""
TEAM = "team-1"
"""The record of the URL by which the repository was matched to its team. It has only one copy."""

_LATER_FORMAT = "1"
_MOST_SIDES = 8
_ID_BYTES = 10
_MOST_BYTES = 16384
_LOST_HUB = "the address of this repository's hub cannot be read from {}. To use your default hub: synapse-git install"


# ---- records ----


def copies(git_dir: str, name: str) -> tuple[str, str]:
    """Return the paths of the two copies of the record ``name``."""
    return f"{git_dir}/{FOLDER}/{name}", f"{git_dir}/{FOLDER}.{name}"


def keep(git_dir: str, name: str, text: bytes) -> None:
    """Store ``text`` as the record ``name``. Raises: CheckoutError, if the git dir cannot be written."""
    for path in copies(git_dir, name):
        _write(path, text)


def recall[T](git_dir: str, name: str, parsed: Callable[[bytes], T | None], lost: str) -> T | None:
    """Read the record ``name``, and return it as ``parsed`` parses it. Return None if there is no such record.

    Unlike `repair`, this does not restore a lost copy, because Git may be in the middle of removing the worktree.

    Args:
        lost: the error message for an unreadable record. ``{}`` stands for the file's path.

    Raises:
        CheckoutError: if the record exists, but neither copy can be read.
    """
    paths, exists = copies(git_dir, name), False
    for path in paths:
        if (raw := _read(path)) and (record := parsed(raw)):
            return record
        exists = exists or raw is not None
    if exists:
        raise CheckoutError(lost.format(paths[0]))
    return None


def drop(git_dir: str, name: str) -> None:
    """Delete the record ``name``. Raises: CheckoutError, if the git dir cannot be written."""
    for path in copies(git_dir, name):
        try:
            os.unlink(path)
        except FileNotFoundError, NotADirectoryError:
            continue
        except OSError as error:
            raise CheckoutError(f"cannot remove {path}: {error.strerror}. Make the git dir writable") from error


def _read(path: str) -> bytes | None:
    """Return the file's content, None if it is missing, or b'' if it exists but cannot be read."""
    try:
        return files.read(path, _MOST_BYTES)
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError:
        return b""


def _write(path: str, text: bytes, *, exclusive: bool = False) -> None:
    """Write one copy atomically. With ``exclusive``, keep a file that another process has created meanwhile."""
    draft = f"{path}.{os.getpid()}.{os.urandom(4).hex()}"
    try:
        files.make_folder(os.path.dirname(path))
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644), "wb") as file:
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        with suppress(FileExistsError):
            (os.link if exclusive else os.replace)(draft, path)
        files.unlink_if_present(draft)
    except OSError as error:
        fix = texts.outside_sandbox() if texts.is_in_codex() else "Make the git dir writable"
        raise CheckoutError(f"cannot write {path}: {error.strerror}. {fix}") from error


# ---- the id of a worktree or repository ----


class _Identity(NamedTuple):
    id: str
    device: int
    inode: int
    path: str


def lookup(git_dir: str, name: str) -> str:
    """Return the id in the record ``name``, or '' if there is none or it belongs to another git dir.

    Raises: CheckoutError, if an id was stored but can no longer be read.
    """
    lost = (
        f"the id of this {name} cannot be read from {{}}, "
        "so its claims cannot be looked up. To repair it: synapse-git doctor --fix"
    )
    stored = recall(git_dir, name, _parsed_identity, lost)
    if stored is None:
        return ""
    has_same_inode = _has_inode_of(git_dir, stored)
    # The original git dir still exists, so this one is a copy.
    if not has_same_inode and _has_inode_of(stored.path, stored):
        return ""
    if not (has_same_inode and stored.path == git_dir) and os.access(f"{git_dir}/{FOLDER}", os.W_OK):
        # The git dir has moved. Record its new location, so that a later copy of it is recognised as a copy.
        put(git_dir, name, stored.id)
    return stored.id


def ensure(git_dir: str, name: str) -> str:
    """Return the id in the record ``name``, and create it if needed. Concurrent calls are safe.

    Raises: CheckoutError, if the git dir cannot be written, or if the record cannot be read.
    """
    identity = lookup(git_dir, name)
    if not identity:
        # A record that `lookup` has rejected was copied from another checkout, and must be overwritten.
        copied = recall(git_dir, name, _parsed_identity, "") is not None
        _write(copies(git_dir, name)[0], _encode_identity(git_dir, os.urandom(_ID_BYTES).hex()), exclusive=not copied)
        identity = lookup(git_dir, name)
    text = _encode_identity(git_dir, identity)
    if any(_read(path) != text for path in copies(git_dir, name)):
        put(git_dir, name, identity)
    return identity


def put(git_dir: str, name: str, identity: str = "") -> None:
    """Overwrite the record ``name`` with ``identity``, or with a new id if that is ''. Raises as `ensure` does."""
    keep(git_dir, name, _encode_identity(git_dir, identity or os.urandom(_ID_BYTES).hex()))


def _has_inode_of(path: str, identity: _Identity) -> bool:
    status = files.stat_or_none(path)
    return status is not None and (status.st_dev, status.st_ino) == (identity.device, identity.inode)


def _parsed_identity(raw: bytes) -> _Identity | None:
    try:
        identity, numbers, path = raw.split(b"\n", 2)
        device, inode = numbers.split()
        if len(bytes.fromhex(identity.decode("ascii"))) != _ID_BYTES:
            return None
        return _Identity(identity.decode("ascii"), int(device), int(inode), os.fsdecode(path))
    except ValueError:
        return None


def _encode_identity(git_dir: str, identity: str) -> bytes:
    here = os.stat(git_dir)
    return f"{identity}\n{here.st_dev} {here.st_ino}\n".encode() + os.fsencode(git_dir)


# ---- the team that a repository was matched to ----


def recall_team_url(common_dir: str) -> str:
    """Return the URL that `remember_team_url` has stored, or '' if there is none."""
    return os.fsdecode(_read(f"{common_dir}/{FOLDER}/{TEAM}") or b"").partition("\n")[0]


def remember_team_url(common_dir: str, url: str, *, is_told: bool = False) -> bool:
    """Store the URL by which the repository belongs to its team. Return true if the record has changed.

    The record has a URL rather than the team's name, so the clone leaves if that URL is taken out of the team.
    ``is_told`` means that the user has heard that no remote has the URL any more.

    Nothing is stored in a read-only git dir, or in one without our folder, where nothing of ours was ever used.
    """
    with suppress(OSError):
        return files.write(f"{common_dir}/{FOLDER}/{TEAM}", os.fsencode(f"{url}\ntold" if is_told else url), 0o644)
    return False


# ---- the hub that grants a repository's claims ----


class Binding(NamedTuple):
    """A repository's record of the hub that grants its claims.

    Attributes:
        state: the hub's state directory, or '' if SYNAPSE_HUB named the hub.
        socket: the path of the hub's socket when the record was written.
    """

    state: str
    hub_id: str
    socket: str

    def is_elsewhere(self) -> bool:
        """Return true if the hub's state directory or socket is missing here, or the directory is another hub's.

        That is how the host's hub looks from inside a container. A hub whose state was lost looks the same.
        """
        if not os.path.exists(self.state or self.socket):
            return True
        return bool(self.state) and hub_process.recorded_id(self.state) not in ("", self.hub_id)


def read(common_dir: str) -> Binding | None:
    """Return the binding for this side (host or container), or None if no hub has granted a claim yet.

    Raises as `bindings` does.
    """
    known = bindings(common_dir)
    if len(known) < 2:
        return known[0] if known else None
    # Prefer a hub that is visible here, then one whose state directory exists, and then the newest.
    return max(reversed(known), key=lambda one: (not one.is_elsewhere(), os.path.exists(one.state)))


def bindings(common_dir: str) -> list[Binding]:
    """Return the bindings of all sides, oldest first. Raises: CheckoutError, if they are stored but unreadable."""
    first = recall(common_dir, HUB, _parsed_binding, _LOST_HUB)
    if first is None:
        return []
    return [first, *(recall(common_dir, LATER_HUBS, _parsed_later, _LOST_HUB) or ())]


def _parsed_later(raw: bytes) -> list[Binding] | None:
    version, *fields = os.fsdecode(raw).split("\0")
    if version != _LATER_FORMAT or len(fields) % 3:
        return None
    return [Binding(*fields[start : start + 3]) for start in range(0, len(fields), 3)]


def _parsed_binding(raw: bytes) -> Binding | None:
    fields = os.fsdecode(raw).split("\0")
    return Binding(*fields) if len(fields) == 3 and fields[1] and (fields[0] or fields[2]) else None


def confirm(env: Mapping[str, str], common_dir: str, hub_id: str) -> None:
    """Record that the hub ``hub_id``, which ``env`` selects, has granted a claim here. Raises as `keep` does."""
    bound = read(common_dir)
    if bound is None or bound.hub_id != hub_id:
        bind(env, common_dir, hub_id)


def bind(env: Mapping[str, str], common_dir: str, hub_id: str) -> None:
    """Make the repository's hooks and claims use the hub that ``env`` selects. Raises as `keep` does."""
    state = hub_process.state_dir(env)
    recorded_socket, configured = hub_process.recorded(state), hub_process.configured(env)
    # If SYNAPSE_HUB is a URL, it names the hub of the state directory, because the token for the URL is stored there.
    is_other_hub = configured and configured != recorded_socket and "://" not in configured
    bound = Binding("", hub_id, configured) if is_other_hub else Binding(state, hub_id, recorded_socket)
    # Keep the bindings of the other sides, whose hubs are not visible from here.
    others = [binding for binding in bindings(common_dir) if binding.hub_id != hub_id and binding.is_elsewhere()]
    first, *later = thinned([*others, bound], lambda binding: binding.state)
    keep(common_dir, HUB, os.fsencode("\0".join(first)))
    if later:
        keep(common_dir, LATER_HUBS, os.fsencode("\0".join([_LATER_FORMAT, *map("\0".join, later)])))
    else:
        drop(common_dir, LATER_HUBS)


def thinned[T](sides: list[T], state_of: Callable[[T], str]) -> list[T]:
    """Drop one entry from ``sides`` if the list is too long. It grows whenever a container is rebuilt.

    The oldest entry of the most frequent state directory is dropped, so that the host's entry stays. The first and the
    last entry are never dropped.
    """
    if len(sides) <= _MOST_SIDES:
        return sides
    states = list(map(state_of, sides))
    dropped = max(sides[1:-1], key=lambda side: states.count(state_of(side)))
    return [side for side in sides if side is not dropped]


def repair(common_dir: str, git_dir: str) -> None:
    """Restore each missing or damaged copy of a record from the other copy, if that one is readable."""
    for folder, name, parsed in (
        (git_dir, "worktree", _parsed_identity),
        (common_dir, "repository", _parsed_identity),
        (common_dir, HUB, _parsed_binding),
        (common_dir, LATER_HUBS, _parsed_later),
    ):
        read = [_read(path) for path in copies(folder, name)]
        good = next((raw for raw in read if raw and parsed(raw)), None)
        if good and not all(raw and parsed(raw) for raw in read):
            # The git dir may be read-only.
            with suppress(CheckoutError):
                keep(folder, name, good)


def env_for_hub(env: Mapping[str, str], common_dir: str) -> Mapping[str, str]:
    """Return ``env``, changed so that it selects the repository's hub, and so that no other hub answers.

    Raises:
        AnotherHub: if that hub cannot be reached from here. Any other hub knows nothing of the repository's claims.
        CheckoutError: if the record of the hub cannot be read.
    """
    bound = read(common_dir)
    if bound is None:
        return env
    with_hub_id = {**env, "SYNAPSE_HUB_ID": bound.hub_id}
    # Keep the user's SYNAPSE_HUB. The same hub may be reachable in several ways, for example from a container.
    if hub_process.configured(env):
        return with_hub_id
    place = bound.state or bound.socket
    try:
        owner = os.stat(place).st_uid
        why = "" if owner == os.geteuid() else f"belongs to uid {owner}, not to you"
    except OSError as error:
        why = f"cannot be reached from here ({error.strerror})"
    if why and bound.state != hub_process.state_dir(env):
        raise AnotherHub(
            f"claims in this repository are granted by the hub of {place}, which {why}. "
            f"The hub of {hub_process.state_dir(env)} knows nothing of them. "
            "Use the HOME and XDG_STATE_HOME that belong to it, or name its socket: SYNAPSE_HUB=PATH. "
            "If it is gone for good, or one of the two is in a container, use this one here: synapse-git install"
        )
    return with_hub_id | (
        {"XDG_STATE_HOME": os.path.dirname(bound.state)} if bound.state else {"SYNAPSE_HUB": bound.socket}
    )
