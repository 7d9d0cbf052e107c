"""Ask the team's owner for the last merged version of the files that this machine has changed.

Ann's logo.psd is merged, and Bob changes the file before he has fetched. His clone cannot tell that his change is
outdated. But the "owner", which is the hub that grants the project's claims, has a record of the merged version.

`ask` asks once. `MergeAnswers` keeps the answer, and asks again when it may have changed. Nothing here fetches.
Functions may raise `CheckoutError`.
"""

import posixpath
from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base.repo_paths import from_wire
from synapse_git.protocol.alerts import Alert, AlertCause
from synapse_git.repo import ancestry, git
from synapse_hub.core.claim import TaskKey, machine_of
from synapse_hub.core.merged_versions import MergedVersion
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.clones import ProjectClones
from synapse_hub.lockable.files_at_risk import OwnersVersions
from synapse_hub.lockable.owner import OwnersWord, ProjectOwner

_MAX_CACHED = 1024


class FileOnBase(NamedTuple):
    """A file of the long-lived branch ``base``, such as main. ``path`` starts at the outermost superproject."""

    base: str
    path: str

    @classmethod
    def of(cls, change: UnmergedChange) -> FileOnBase:
        return cls(change.place.base.name, posixpath.join(change.place.prefix, change.git_path))


type VersionsOnBases = Mapping[FileOnBase, MergedVersion]


class _ColleaguesGrant(NamedTuple):
    task: TaskKey
    epoch: int
    is_revoked: bool


class MergeQuestion(NamedTuple):
    """The ``files`` to ask about. The other fields are not sent: a change in them is a reason to ask again.

    Attributes:
        grants: a version is recorded just before its file leaves a colleague's claim, which changes the claim's epoch.
        owners_seq: the number of the owner's last event while a change is outdated, and otherwise 0. Somebody who never
            held the file may have replaced such a change.
    """

    files: set[FileOnBase]
    grants: set[_ColleaguesGrant]
    owners_seq: int


class MergeAnswers:
    """The owner's last answer about one project's changed files. Only the project's worker uses it."""

    def __init__(self, owner: ProjectOwner, clones: ProjectClones) -> None:
        self._owner = owner
        self._clones = clones
        # None until the first answer. An old answer is used for as long as the owner gives no new one.
        self._last_answer: VersionsOnBases | None = None
        # None while an answer is due.
        self._answered_question: MergeQuestion | None = None

    @property
    def is_answered(self) -> bool:
        """Whether the owner has answered the latest question."""
        return self._answered_question is not None

    def expire(self) -> None:
        """Make the next `refresh` ask, even if the question is the same."""
        self._answered_question = None

    def question(self, word: OwnersWord) -> MergeQuestion:
        changes = self._clones.changes()
        if not changes:
            return MergeQuestion(files=set(), grants=set(), owners_seq=0)
        of_colleagues = [claim for claim in word.claims if claim.kind.is_lasting and machine_of(claim.holder)]
        has_outdated = any(change.is_outdated for change in changes)
        return MergeQuestion(
            files={FileOnBase.of(change) for change in changes},
            grants={_ColleaguesGrant(claim.key, claim.epoch, claim.revoked) for claim in of_colleagues},
            owners_seq=word.owners_seq if has_outdated else 0,
        )

    def refresh(self, word: OwnersWord) -> None:
        """Ask the owner, unless it has answered the same question or is out of contact."""
        question = self.question(word)
        if question == self._answered_question:
            return
        self.expire()
        if not word.is_current:
            return
        answer = ask(self._owner, question.files)
        if answer is not None:
            self._last_answer = answer
            self._answered_question = question

    def replaced(self) -> dict[ClaimPath, tuple[str, ...]]:
        """Return the versions of each changed file that merged versions have overwritten."""
        if not self._last_answer:
            return {}
        replaced = {}
        for change in self._clones.changes():
            if merged := self._last_answer.get(FileOnBase.of(change)):
                replaced[change.path] = merged.replaced
        return replaced

    def up_to_date(self) -> list[UnmergedChange]:
        """Return the changes that are known to be made on their file's last merged version."""
        if self._last_answer is None:
            return []
        changes = self._clones.changes()
        owners = unfetched(changes, self._last_answer)
        return [change for change in changes if not change.is_outdated and not owners.outdates(change)]

    def for_alerts(self, live: ChangesByPath, shown: Iterable[Alert]) -> OwnersVersions:
        """Return the unfetched versions of the ``live`` files. Until the first answer, the ``shown`` alerts stay."""
        if self._last_answer is None:
            outdated = {(alert.repository, alert.path) for alert in shown if alert.cause is AlertCause.OUTDATED}
            return OwnersVersions(unconfirmed=outdated)
        return unfetched((*changes for changes in live.values()), self._last_answer)


def ask(owner: ProjectOwner, files: Collection[FileOnBase]) -> VersionsOnBases | None:
    """Return what the owner has recorded for these files, or None if it does not answer."""
    recorded: dict[FileOnBase, MergedVersion] = {}
    for base in {file.base for file in files}:
        answer = owner.merged_versions(base, [file.path for file in files if file.base == base])
        if answer is None:
            return None
        for version in answer.versions:
            recorded[FileOnBase(base, from_wire(version.path))] = version
    return recorded


def unfetched(changes: Iterable[UnmergedChange], recorded: VersionsOnBases) -> OwnersVersions:
    """Return those ``recorded`` versions of the changed files that the clones have not fetched."""
    if not recorded:
        return OwnersVersions()
    newer = {}
    for change in changes:
        place = change.place
        merged = recorded.get(FileOnBase.of(change))
        if merged and not place.is_unseen and not base_contains(place.root, place.base.commit, merged.commit):
            newer[place.base.commit, change.path] = merged.oid
    return OwnersVersions(newer=newer)


@lru_cache(_MAX_CACHED)
def base_contains(root: str, base_commit: str, commit: str) -> bool:
    """Return true if ``commit`` is in the history of ``base_commit``, in the checkout ``root``."""
    return ancestry.contains(git.offline(root), base_commit, commit, if_missing=False)
