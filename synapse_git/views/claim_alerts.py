"""Store the urgent warnings about the user's own changes, and list them as items that need her attention.

An agent's edit is refused before it runs. Nothing can stop a person's editor, so she gets an "alert" right after the
save. The hub writes the alerts to a file in its state directory, and every view reads them with `items`.
"""

import os
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

import msgspec

from synapse_git.base import hub_process, path_lists, texts
from synapse_git.base.versioned_files import Format
from synapse_git.protocol.alerts import Alert, SetAsideCommand
from synapse_git.protocol.items import Item, Kind
from synapse_git.views import marks

FORMAT = Format(version=1, max_bytes=64 << 20)


class StoredAlerts(msgspec.Struct):
    alerts: list[Alert]


def path(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/claim-alerts.json"


def read(env: Mapping[str, str]) -> list[Alert]:
    """Return the stored alerts, except those of checkouts that are gone."""
    stored = FORMAT.load(path(env), StoredAlerts) or StoredAlerts([])
    return [alert for alert in stored.alerts if os.path.isdir(alert.root)]


def items(alerts: Iterable[Alert], repository: str) -> list[Item]:
    """Return the ``alerts`` of a repository as items. The files of a checkout that have one problem share an item."""
    real_path = os.path.realpath(repository)
    groups = defaultdict[str, list[Alert]](list)
    for alert in alerts:
        if alert.repository == real_path:
            item_key = marks.key("alert", alert.root, alert.problem, _advice(alert, ()))
            groups[item_key].append(alert)
    return [_item(key, group, repository) for key, group in groups.items()]


def _item(key: str, alerts: Sequence[Alert], repository: str) -> Item:
    newest = max(alerts, key=lambda alert: alert.at)
    paths = sorted(alert.path for alert in alerts)
    text = f"changed here, but {newest.problem}: {path_lists.few(paths)}"
    # `marks` is what gets stored when the user marks the item as seen.
    return Item(
        Kind.CLAIM, key, newest.at, repository, newest.root, text, _advice(newest, paths), marks={key: newest.at}
    )


def _advice(alert: Alert, paths: Sequence[str]) -> str:
    if alert.set_aside is None:
        return alert.advice
    return f"{alert.advice}: {_command(alert.set_aside, alert.root, paths)}"


def _command(set_aside: SetAsideCommand, root: str, paths: Sequence[str]) -> str:
    steps = [f"cd {texts.shell(root)}"]
    if set_aside.branch:
        steps.append(f"git switch {texts.shell(set_aside.branch)}")
    steps.append(" ".join(["synapse-git set-aside", *map(texts.shell_path, paths)]))
    if set_aside.then:
        steps.append(set_aside.then)
    return " && ".join(steps)
