"""Back up and restore a hub.

A backup has the journal, which is the hub's database of claims and messages. On request it also has the hub's key and
``hub.toml``, which the hub needs to be recognised by its team. The key is optional because existing scripts may put
backups where others can read them.

Each grant of a claim has a rising number, its "epoch". After a team's hub is restored, epochs continue from the clock.
Skipping a fixed number of epochs would repeat them if the same backup were restored twice.
"""

import os
import shutil
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from synapse_git.base import files, texts
from synapse_hub import hub_config
from synapse_hub.hub_config import HubFile, HubFileBroken
from synapse_hub.journal import export_and_repair
from synapse_hub.journal.export_and_repair import ArchiveError
from synapse_hub.journal.sqlite_store import StoreError, sync_file

_KEY = "identity.pem"
# The files are restored in this order. hub.toml comes last, because a hub that has a team but no key generates a new
# key. Invitations are left out, or a restore would revive those that were revoked or used up.
_FILES = ("token", _KEY, "certificate.pem", hub_config.NAME)
_IN_A_FILE = "file"

LastSeq = Callable[[str], int]
"""A function that returns the number of the last event in the database at a URL, or 0 if there is none.

Raises: StoreError, ValueError.
"""


def export(directory: str, target: str, *, with_key: bool) -> dict[str, Any]:
    """Write a backup to the new file ``target``. The hub may be running. Raises: ArchiveError, HubFileBroken."""
    if not with_key:
        # Without hub.toml no other hub knows the key, so the key is not reported as lacking.
        has_settings = Path(directory, hub_config.NAME).exists()
        lacks = [name for name in (_KEY, hub_config.NAME) if has_settings and Path(directory, name).exists()]
        return export_and_repair.export(directory, target) | {"with_key": False, "lacks": lacks}
    # Raise if hub.toml is broken, since such a backup could not restore the team.
    hub_config.read(directory)
    saved = _read_files(directory)
    return export_and_repair.export(directory, target, saved) | {"with_key": _KEY in saved, "lacks": []}


def restore(directory: str, source: str, journal: str, last_seq: LastSeq) -> dict[str, Any]:
    """Restore the journal from the backup ``source``, and also the key and settings if the backup has them.

    See `export_and_repair.import_journal` for ``source``. The caller holds the hub's lock. An interrupted restore can
    be repeated.

    Args:
        journal: where to keep the journal: a database's URL, ``file`` for a local file, or '' for the backup's setting.

    Raises:
        ArchiveError: nothing was changed.
    """
    saved = export_and_repair.attachments(source) if source else {}
    has_team = hub_config.NAME in saved
    if has_team:
        saved = _files_to_restore(directory, saved, journal, last_seq)
    else:
        saved = _settings_for_plain_import(directory, source, journal, last_seq)

    result = export_and_repair.import_journal(directory, source)
    for name in _FILES:
        if name in saved:
            # Save the present file in `result["kept"]`, the directory in which the old journal was backed up.
            with suppress(FileNotFoundError):
                shutil.copyfile(os.path.join(directory, name), os.path.join(result["kept"], name))
            files.write(os.path.join(directory, name), saved[name], 0o600)
    sync_file(directory)

    settings = _present_settings(directory)
    missing = [name for name in result.pop("teams") if name not in settings.namespaces]
    team = None
    # `saved` is empty if the hub has kept its present settings.
    if has_team and saved and settings.id:
        team = {"id": settings.id, "listen": str(settings.listen or ""), "peers": sorted(settings.peers)}
    return result | {"team": team, "missing_teams": missing}


def _settings_for_plain_import(directory: str, source: str, journal: str, last_seq: LastSeq) -> dict[str, bytes]:
    """Check that a backup without team settings can be imported here, and return the files to write.

    Raises: ArchiveError. HubFileBroken, if ``hub.toml`` is broken and may name a database.
    """
    if b"postgres" in _read_files(directory).get(hub_config.NAME, b""):
        hub_config.read(directory)
    settings, contents = _present_settings(directory), {}
    if journal:
        if not settings.journal:
            raise ArchiveError("--journal needs a backup of a team, as from: synapse-git hub export FILE --with-key")
        settings = replace(settings, journal="" if journal == _IN_A_FILE else journal)
        contents[hub_config.NAME] = hub_config.render(settings).encode()
    # `settings.journal` is the URL of a PostgreSQL database, or '' if the journal is a local file.
    if settings.journal:
        # An import without a source repairs this hub's own copy of the journal, and keeps its intact part. So only the
        # database's events after that part would be lost.
        is_repair = not source and not journal
        kept_seq = export_and_repair.verify(directory)["events"] if is_repair else 0
        _check_database_is_empty(settings, last_seq, after_seq=kept_seq)
    return contents


def _files_to_restore(directory: str, saved: Mapping[str, bytes], journal: str, last_seq: LastSeq) -> dict[str, bytes]:
    """Check that the backup's team settings can be restored here, and return the files to write.

    Raises: ArchiveError.
    """
    present, contents = _present_settings(directory), _read_files(directory)
    # If the hub still has its team and the same key, keep its present settings. Unlike the backup, they include the
    # members that have joined or been removed since.
    is_intact = bool(present.namespaces) and contents.get(_KEY) == saved.get(_KEY)
    if is_intact and not journal:
        # A standby hub that shares the database may have taken over and added events.
        if present.journal:
            _check_database_is_empty(present, last_seq)
        return {}
    if not is_intact:
        contents = dict(saved)
    try:
        settings = hub_config.parse(contents[hub_config.NAME].decode("utf-8-sig"))
    except ValueError as error:
        raise ArchiveError(f"the backup's hub.toml cannot be used: {error}") from error
    _check_no_team_is_lost(present, settings)
    if journal:
        settings = replace(settings, journal="" if journal == _IN_A_FILE else journal)
        contents[hub_config.NAME] = hub_config.render(settings).encode()
    if settings.journal:
        _check_database_is_empty(settings, last_seq)
    return contents


def _check_no_team_is_lost(present: HubFile, restored: HubFile) -> None:
    for name in present.namespaces:
        if present.id != restored.id or name not in restored.namespaces:
            raise ArchiveError(
                f"this machine is in the team {name} as {present.id}, and the backup would replace its key. "
                "Nothing was changed. Restore it under another account, or first leave that team: "
                f"synapse-git team leave {texts.shell_operand(name)}"
            )


def _check_database_is_empty(settings: HubFile, last_seq: LastSeq, after_seq: int = 0) -> None:
    """Raise ArchiveError if the database has events after ``after_seq``, or cannot be read.

    The imported journal would replace those events when the hub next starts.
    """
    try:
        is_in_use = last_seq(settings.journal) > after_seq
    except (StoreError, ValueError) as error:
        raise ArchiveError(
            f"the journal cannot be restored to PostgreSQL: {error}. Nothing was changed. Create the database, "
            f"name another with --journal URL, or do without one: --journal {_IN_A_FILE}"
        ) from error
    if is_in_use:
        listen = texts.shell(str(settings.listen or "HOST:PORT"))
        raise ArchiveError(
            "the database still has a journal, which may be newer than the backup. Nothing was changed. To go back "
            "to the backup, stop all its hubs and name an empty database with --journal URL. To go on from the "
            f"database: synapse-git team standby --listen {listen} --journal {texts.shell(settings.journal)}"
        )


def _read_files(directory: str) -> dict[str, bytes]:
    contents = {}
    for name in _FILES:
        with suppress(FileNotFoundError):
            contents[name] = Path(directory, name).read_bytes()
    return contents


def _present_settings(directory: str) -> HubFile:
    """Return the settings in ``directory``, or empty settings if ``hub.toml`` is missing or broken."""
    try:
        return hub_config.read(directory) or HubFile()
    except HubFileBroken:
        return HubFile()
