"""The hidden commands ``quarantine list|show|apply``, for files that an earlier synapse-git has set aside.

Earlier versions reverted a write to a file that another agent had claimed, and kept the reverted content as an "entry".
`recover` shows the same files.
"""

from __future__ import annotations

import difflib
import os
from contextlib import suppress
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, HubUnreachable, Refused
from synapse_git.base.read_access import ReadAccess
from synapse_git.cli.common import output
from synapse_git.cli.common.command import Group, text
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.history.storage import quarantine as store
from synapse_git.history.storage.quarantine import QuarantinedFile

quarantine = Group("quarantine", "Files that an earlier release set aside. `recover` shows them too.", hidden=True)

_name = click.argument("name", metavar="NAME", type=text)


@quarantine.command("list")
def list_entries(context: Context) -> None:
    """List the files that an earlier release set aside in this worktree, oldest first."""
    entries = store.entries(context.checkout.git_dir)
    if context.json or not entries:
        context.answer({"entries": [_document(entry) for entry in entries]}, "nothing is kept here")
        return
    rows = [
        (
            texts.safe(entry.name),
            repo_paths.show(entry.path),
            texts.safe(entry.writer or "–"),
            texts.safe(entry.about.get("owner") or "–"),
            texts.moment(entry.at),
        )
        for entry in entries
    ]
    output.table(("NAME", "PATH", "WRITTEN BY", "HELD BY", "KEPT AT"), rows)


@quarantine.command()
@_name
def show(context: Context, name: str) -> None:
    """Show one entry, and how it differs from the file in its place."""
    entry = _find_entry(context, name)
    lines = [f"path:        {repo_paths.show(entry.path)}", f"written by:  {texts.safe(entry.writer or 'unknown')}"]
    if owner := entry.about.get("owner"):
        lines.append(f"held by:     {texts.safe(owner)} (task {texts.safe(entry.about.get('task_id', ''))})")
    lines.append(f"kept at:     {texts.moment(entry.at)}")
    lines.append(f"content:     {'none, the file was gone' if entry.deleted else repo_paths.show(entry.file)}")
    if not entry.deleted and not context.json:
        if difference := _difference(entry):
            lines += ["", *difference]
        lines += ["", f"put it in place: {context.next_command(f'quarantine apply {texts.shell(entry.name)}')}"]
    context.answer(_document(entry), "\n".join(lines))


@quarantine.command()
@_name
def apply(context: Context, name: str) -> None:
    """Put an entry back in its place. What was there becomes a new entry.

    It is refused if another agent holds the path.
    """
    entry = _find_entry(context, name)
    # The reverted write was a deletion, so the entry has no content to put back.
    if entry.deleted:
        raise CheckoutError(f"in {entry.name} the file was gone. To take it away: rm {texts.shell_path(entry.path)}")
    _refuse_if_held(context, entry)
    backup = store.apply(entry, context.agent)
    backup_note = "" if backup.deleted else f"; what stood there is kept as {backup.name}"
    context.answer(
        {"applied": entry.name, "path": repo_paths.to_wire(entry.path), "kept": backup.name},
        f"{repo_paths.show(entry.path)} is as it was kept in {entry.name}{backup_note}",
    )


def _find_entry(context: Context, name: str) -> QuarantinedFile:
    for entry in store.entries(context.checkout.git_dir):
        if entry.name == name:
            ReadAccess(context.env, context.checkout.common_dir).check(os.path.realpath(entry.root), entry.path)
            return entry
    raise CheckoutError(f"nothing is kept as {texts.safe(name)} here. To list the entries: synapse-git quarantine list")


def _refuse_if_held(context: Context, entry: QuarantinedFile) -> None:
    here = context.checkout
    try:
        paths = [here.spell(entry.path)]
        verdict = hub_client.judge(context.hub, context.agent, here.namespace(), here.tree(), paths).document
    except HubUnreachable as error:
        # Restoring a file must work without the hub. It is safe to go on, since the replaced content is backed up.
        output.message(f"note: claims on {repo_paths.show(entry.path)} were not checked: {error}")
        return
    if verdict["verdict"] != "allow":
        claim = context.next_command(f"claim --wait 10m {texts.shell_path(entry.path)}")
        raise Refused({"fix": f"Claim it first: {claim}", **verdict})


def _difference(entry: QuarantinedFile) -> list[str]:
    """Return a unified diff from the current file to the entry, safe to print. It is empty unless both are text."""
    with suppress(UnicodeDecodeError):
        current = (store.current_content(entry) or b"").decode().splitlines()
        kept = entry.content().decode().splitlines()
        lines = difflib.unified_diff(current, kept, entry.path, f"{entry.path} ({entry.name})", lineterm="")
        return ["".join(c if c.isprintable() or c == "\t" else repo_paths.show(c) for c in line) for line in lines]
    return []


def _document(entry: QuarantinedFile) -> dict[str, Any]:
    about = {key: value for key, value in entry.about.items() if key not in ("format", "path", "seen")}
    path = repo_paths.to_wire(entry.path)
    return {"name": entry.name, "path": path, **about, "replaced": entry.replaced, "file": entry.file}
