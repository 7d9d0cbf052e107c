"""What is remembered of a checkout in its own git dir: its id, and which hub grants there.

Beside the id stand device, inode and path of the git dir it was made for. The same inode means the same checkout,
however it is reached (``git worktree move``, a renamed parent, a bind mount, a symlink). Another inode while the
recorded git dir still stands where it was means that this one is a copy: it gets an id of its own.

The id is all that claims hang on: without it everything in the checkout would be free, and nobody would say so. So each
record is kept twice, in our folder and beside it, and one that nobody can read is no fresh start.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import NamedTuple, TypeVar

from synapse_git.base import files, hub_process, texts
from synapse_git.base.errors import AnotherHub, CheckoutError

T = TypeVar("T")

FOLDER = "synapse"
HUB = "hub"
"""Under which name it is kept which hub grants."""
LATER_HUBS = "later-hubs"
"""The hubs that were bound while the first was out of sight, as in a container. Releases before 0.6.0 ignore them."""

_LATER_FORMAT = "1"
_MOST_SIDES = 8
_ID_BYTES = 10
_MOST_BYTES = 16384
_LOST_HUB = "the address of this repository's hub cannot be read from {}. To use your default hub: synapse-git install"


# ---- records ----


def copies(git_dir: str, name: str) -> tuple[str, str]:
    """Where what is kept under ``name`` stands."""
    return f"{git_dir}/{FOLDER}/{name}", f"{git_dir}/{FOLDER}.{name}"


def keep(git_dir: str, name: str, text: bytes) -> None:
    """Have ``text`` kept under ``name``. Raises: CheckoutError, where the git dir cannot be written."""
    for path in copies(git_dir, name):
        _write(path, text)


def recall(git_dir: str, name: str, parsed: Callable[[bytes], T | None], lost: str) -> T | None:
    """What is kept under ``name``, as ``parsed`` reads it; None where nothing is.

    A lost copy is not put back here, as `repair` does: the git dir may be that of a worktree that Git is removing.

    Raises:
        CheckoutError: as ``lost`` says of the file that is its ``{}``, neither copy can be read.
    """
    places, there = copies(git_dir, name), False
    for path in places:
        if (raw := _read(path)) and (found := parsed(raw)):
            return found
        there = there or raw is not None
    if there:
        raise CheckoutError(lost.format(places[0]))
    return None


def drop(git_dir: str, name: str) -> None:
    """Keep nothing under ``name``. Raises: CheckoutError, where the git dir cannot be written."""
    for path in copies(git_dir, name):
        try:
            os.unlink(path)
        except (FileNotFoundError, NotADirectoryError):
            continue
        except OSError as error:
            raise CheckoutError(f"cannot remove {path}: {error.strerror}. Make the git dir writable") from error


def _read(path: str) -> bytes | None:
    try:
        return files.read(path, _MOST_BYTES)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError:
        return b""


def _write(path: str, text: bytes, *, exclusive: bool = False) -> None:
    """Put a copy in place whole. ``exclusive``: another's, made meanwhile, is left alone."""
    draft = f"{path}.{os.getpid()}.{os.urandom(4).hex()}"
    try:
        files.make_folder(os.path.dirname(path))
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644), "wb") as file:
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        with suppress(FileExistsError):
            (os.link if exclusive else os.replace)(draft, path)
        with suppress(FileNotFoundError):
            os.unlink(draft)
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
    """The id kept under ``name``, or '' where none was made or the one found belongs to another git dir.

    Raises: CheckoutError, where one was made and cannot be read any more.
    """
    lost = (
        f"the id of this {name} cannot be read from {{}}, "
        "so its claims cannot be looked up. To repair it: synapse-git doctor --fix"
    )
    found = recall(git_dir, name, _parsed, lost)
    if found is None:
        return ""
    same = _stands(git_dir, found)
    if not same and _stands(found.path, found):
        return ""
    if not (same and found.path == git_dir) and os.access(f"{git_dir}/{FOLDER}", os.W_OK):
        put(git_dir, name, found.id)  # moved: a copy made later must find this place taken
    return found.id


def ensure(git_dir: str, name: str) -> str:
    """The id kept under ``name``, made if need be. Safe against others who do the same now.

    Raises: CheckoutError, where the git dir cannot be written, or what is kept there cannot be read.
    """
    identity = lookup(git_dir, name)
    if not identity:
        copied = recall(git_dir, name, _parsed, "") is not None
        _write(copies(git_dir, name)[0], _text(git_dir, os.urandom(_ID_BYTES).hex()), exclusive=not copied)
        identity = lookup(git_dir, name)
    text = _text(git_dir, identity)
    if any(_read(path) != text for path in copies(git_dir, name)):
        put(git_dir, name, identity)
    return identity


def put(git_dir: str, name: str, identity: str = "") -> None:
    """Have ``identity`` kept under ``name``, a fresh one if it is '', whatever was there. Raises as `ensure`."""
    keep(git_dir, name, _text(git_dir, identity or os.urandom(_ID_BYTES).hex()))


def _stands(path: str, identity: _Identity) -> bool:
    try:
        there = os.stat(path)
    except OSError:
        return False
    return (there.st_dev, there.st_ino) == (identity.device, identity.inode)


def _parsed(raw: bytes) -> _Identity | None:
    try:
        identity, numbers, path = raw.split(b"\n", 2)
        device, inode = numbers.split()
        if len(bytes.fromhex(identity.decode("ascii"))) != _ID_BYTES:
            return None
        return _Identity(identity.decode("ascii"), int(device), int(inode), os.fsdecode(path))
    except ValueError:
        return None


def _text(git_dir: str, identity: str) -> bytes:
    here = os.stat(git_dir)
    return f"{identity}\n{here.st_dev} {here.st_ino}\n".encode() + os.fsencode(git_dir)


# ---- the hub that grants in a repository ----


class Binding(NamedTuple):
    """``state``: the hub's state directory, '' for one that SYNAPSE_HUB named; ``hub_id``; ``socket``: where it was."""

    state: str
    hub_id: str
    socket: str

    def is_elsewhere(self) -> bool:
        """Is its place missing, or another hub's? So a host's hub looks from a container, and so does a lost one."""
        if not os.path.exists(self.state or self.socket):
            return True
        return bool(self.state) and hub_process.recorded_id(self.state) not in ("", self.hub_id)


def read(common_dir: str) -> Binding | None:
    """That of the repository on this side of a mount, None where nobody granted anything yet. Raises as `bindings`."""
    known = bindings(common_dir)
    if len(known) < 2:
        return known[0] if known else None
    return max(reversed(known), key=lambda one: (not one.is_elsewhere(), os.path.exists(one.state)))


def bindings(common_dir: str) -> list[Binding]:
    """Those of all sides, oldest first. Raises: CheckoutError, where they were written down, and cannot be read."""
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
    """The hub ``hub_id``, to which ``env`` leads, has granted in the repository. Raises as `keep` does."""
    bound = read(common_dir)
    if bound is None or bound.hub_id != hub_id:
        bind(env, common_dir, hub_id)


def bind(env: Mapping[str, str], common_dir: str, hub_id: str) -> None:
    """Have hooks and claims of the repository ask the hub that ``env`` leads to from now on. Raises as `keep` does."""
    state = hub_process.state_dir(env)
    usual, chosen = hub_process.recorded(state), hub_process.configured(env)
    # A URL is that of the hub whose token lies in the state directory.
    other = chosen and chosen != usual and "://" not in chosen
    bound = Binding("", hub_id, chosen) if other else Binding(state, hub_id, usual)
    others = [one for one in bindings(common_dir) if one.hub_id != hub_id and one.is_elsewhere()]
    first, *later = thinned([*others, bound], lambda one: one.state)
    keep(common_dir, HUB, os.fsencode("\0".join(first)))
    if later:
        keep(common_dir, LATER_HUBS, os.fsencode("\0".join([_LATER_FORMAT, *map("\0".join, later)])))
    else:
        drop(common_dir, LATER_HUBS)


def thinned(sides: list[T], state_of: Callable[[T], str]) -> list[T]:
    """Bound a list that grows whenever a container is rebuilt, and keep the host's entry.

    The oldest entry of the most frequent state directory goes, but never the first or the last of all.
    """
    if len(sides) <= _MOST_SIDES:
        return sides
    states = list(map(state_of, sides))
    dropped = max(sides[1:-1], key=lambda side: states.count(state_of(side)))
    return [side for side in sides if side is not dropped]


def repair(common_dir: str, git_dir: str) -> None:
    """Put back what was lost of one copy of a record where the other can be read."""
    for folder, name, parsed in (
        (git_dir, "worktree", _parsed),
        (common_dir, "repository", _parsed),
        (common_dir, HUB, _parsed_binding),
        (common_dir, LATER_HUBS, _parsed_later),
    ):
        read = [_read(path) for path in copies(folder, name)]
        good = next((raw for raw in read if raw and parsed(raw)), None)
        if good and not all(raw and parsed(raw) for raw in read):
            with suppress(CheckoutError):  # it is read-only
                keep(folder, name, good)


def env_for_hub(env: Mapping[str, str], common_dir: str) -> Mapping[str, str]:
    """``env``, changed so that it leads to the hub that grants in the repository, and that no other one answers.

    Raises:
        AnotherHub: that hub cannot be asked from here; who else could be knows nothing.
        CheckoutError: which one it is cannot be read.
    """
    bound = read(common_dir)
    if bound is None:
        return env
    led = {**env, "SYNAPSE_HUB_ID": bound.hub_id}
    # One hub may be reached in several ways, out of a container for example.
    if hub_process.configured(env):
        return led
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
    return led | ({"XDG_STATE_HOME": os.path.dirname(bound.state)} if bound.state else {"SYNAPSE_HUB": bound.socket})
