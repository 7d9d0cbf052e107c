"""Read and validate the policy of the guard, which checks edits, commits and pushes against other agents' claims.

The policy has two sources. One is Git's configuration. The other is the "tracked file" ``.synapse.toml``, which a
project may commit. The tracked file can only make the policy stricter. It is read both from the checkout and from the
base, which is the branch that the checked-out branch will be merged into. So an old branch does not escape a new rule.

Start reading at `read`.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple
lazy import difflib

from synapse_git.base import hub_process, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import settings, tracked_file
from synapse_git.repo.checkout import Checkout, read_projects
from synapse_git.repo.settings import POLICIES, Setting, SettingType
from synapse_git.repo.tracked_file import EMPTY, TrackedFile
lazy from synapse_git.repo import base_settings


class Policy:
    """The effective policy of one checkout.

    Attributes:
        unclaimed: how to treat a change that its author has not claimed: ``allow``, ``warn`` or ``refuse``.
        hub_down: how to treat a change if no hub (our server) is there to check it: ``refuse`` or ``warn``.
        owner_down: the same if our hub answers, but the hub that grants the team's claims does not.
        own_agents: whether a user may commit files that the user's own agents work on: ``allow`` or ``refuse``.
        auto_claim: whether editing an unclaimed path claims it.
        pre_push: how to treat a push of files that others have claimed: ``off``, ``warn`` or ``refuse``.
        guards_mainlines: whether a push to a long-lived branch is refused for other machines' explicit claims. Only the
            user can turn that off, by setting ``pre_push`` to ``off`` or ``warn``.
        on_conflict: what to do if an agent's command discards another agent's changes: ``report`` or ``restore``.
        land_agents: what an agent may land (merge) without the user's approval: anything (``allow``), its own branch if
            a test command is set (``tested``), or nothing (``ask``).
        show_task: whether the start of an agent's first prompt is stored, to be shown as its task.
        share_limits: a list of patterns from each tracked file that has one. Several agents may edit a file together
            only if it matches each list.
        looser: the settings in the tracked files that are ignored because they would weaken the guard.
        warnings: what to print at a commit or a landing if the file has keys that this release cannot apply.
        team: the team that the tracked file names. It is '' if there is none, or if the user wants no reminder.
    """

    def __init__(self, values: Mapping[str, str], file: TrackedFile, base_file: TrackedFile = EMPTY) -> None:
        """Take the strictest of the ``values`` of Git's configuration, the checkout's ``file`` and the base's file."""
        both = (file.values, base_file.values)
        self.warnings = [f"warning: {file.unknown_keys}"] if file.unknown_keys else []
        self.team = (file.team or base_file.team) if settings.TEAM_REMIND.is_on(values) else ""
        self.share_limits = [tracked[settings.SHARE].splitlines() for tracked in both if settings.SHARE in tracked]
        self.looser: list[Setting] = []
        effective, stricter = {}, {}
        for setting in POLICIES:
            effective[setting] = setting.get(values)
            given = [tracked[setting] for tracked in both if setting in tracked]
            if not given:
                continue
            # `words` has the valid values, with the strictest last.
            strictest = max(given, key=setting.words.index)
            if setting.is_looser(strictest, than=effective[setting]):
                self.looser.append(setting)
            else:
                stricter[setting] = strictest
        self._release_on = effective[settings.RELEASE_ON]
        self._at_least = stricter.get(settings.RELEASE_ON, "commit")
        effective |= stricter
        self.unclaimed = effective[settings.UNCLAIMED]
        self.hub_down = effective[settings.HUB_DOWN]
        self.owner_down = effective[settings.OWNER_DOWN]
        self.own_agents = effective[settings.OWN_AGENTS]
        self.pre_push = effective[settings.PRE_PUSH]
        self.guards_mainlines = self.pre_push == "refuse" or settings.PRE_PUSH.key.lower() not in values
        self.auto_claim = effective[settings.AUTO_CLAIM] == "true"
        self.on_conflict = effective[settings.ON_CONFLICT]
        self.show_task = effective[settings.SHOW_TASK] == "true"
        self.land_agents = effective[settings.LAND_AGENTS]

    def release_on(self, task_id: str) -> str:
        """Return when a task's claim is released automatically: ``manual`` (never), at ``commit`` or at ``merge``."""
        # An automatic claim is one that was taken when an agent edited a file, without anybody asking for it.
        usual = self._release_on or ("commit" if ClaimKind.of(task_id) is ClaimKind.AUTOMATIC else "manual")
        # Take the later of the two. `words` has the order commit, merge, manual.
        return max(usual, self._at_least, key=settings.RELEASE_ON.words.index)


class Settings(NamedTuple):
    """A policy, with messages about the mistakes in its sources. Each message says how to fix the mistake.

    Attributes:
        policy: uses the default in place of each wrong setting.
        errors: mistakes that make the guard refuse commits.
        invalid: invalid values of settings that are not part of the policy.
        unknown: unknown keys outside ``synapse.guard``, which a newer release may know.
    """

    policy: Policy
    errors: list[str]
    invalid: list[str]
    unknown: list[str]

    @property
    def problems(self) -> list[str]:
        return [*self.errors, *self.invalid, *self.unknown]


def of(here: Checkout) -> Policy:
    """Return the policy of a checkout whose Git settings have been read. A submodule has its superproject's policy.

    Raises:
        CheckoutError: for an invalid key or value. The message says where it is set, and how to fix it.
    """
    found = read(here)
    if found.errors:
        raise CheckoutError(found.errors[0])
    return found.policy


def read(here: Checkout, *, with_base: bool = True) -> Settings:
    """Return a checkout's policy together with its mistakes. Unlike `of`, this does not raise for a wrong setting.

    A command that only prints reminders leaves out the base's file, which saves two Git processes.
    """
    errors, invalid, unknown = [], [], []
    for key, value in here.settings.items():
        if not settings.is_wrong(key, value):
            continue
        text = f"{describe_mistake(key, value)} "
        text += f"See where it is set: synapse-git doctor    If that is this repository: {correction(key, value)}"
        if settings.refuses_commits(key, value):
            errors.append(text)
        elif key in settings.ALL:
            invalid.append(text)
        else:
            unknown.append(text)
    tracked = tracked_file.read_file(here.outer.root)
    # Mistakes in the base's file are not reported. They would refuse the commit that corrects them.
    of_base = base_settings.read(here.outer) if with_base else EMPTY
    errors += tracked.errors
    unknown += tracked.remarks
    if tracked.unknown_keys:
        unknown.append(tracked.unknown_keys)
    if here.outer is not here:
        tracked = _for_submodule(tracked, tracked_file.read_file(here.root))
        of_base = _for_submodule(of_base, base_settings.read(here) if with_base else EMPTY)
    return Settings(Policy(here.settings, tracked, of_base), errors, invalid, unknown)


def _for_submodule(superprojects: TrackedFile, own: TrackedFile) -> TrackedFile:
    """Return the superproject's tracked file, except that the submodule's ``own`` decides what agents may land."""
    values = {setting: value for setting, value in superprojects.values.items() if setting is not settings.LAND_AGENTS}
    if land_agents := own.values.get(settings.LAND_AGENTS):
        values[settings.LAND_AGENTS] = land_agents
    return superprojects._replace(values=values)


def unjoined_team(here: Checkout, policy: Policy) -> str:
    """Return a warning if the tracked file names a team that this clone is not in, else ''.

    The name is only ever shown. A file from a stranger's repository must not choose where claims go.
    """
    if not policy.team:
        return ""
    with suppress(CheckoutError):  # its remotes belong to several teams
        project = here.project()
        if project and project.namespace == policy.team:
            return ""
    joined = [project.namespace for project in read_projects(hub_process.state_dir(os.environ))]
    if policy.team in joined:  # a fork, whose remote the team does not know
        fix = f"To join it: git config {settings.NAMESPACE.key} {texts.shell(policy.team)}"
    else:
        fix = "Ask its owner for an invitation, then: synapse-git team join URL"
    return (
        f"colleagues' claims are not checked, since this clone is not in the team {texts.safe(policy.team, most=80)}. "
        f"{fix}    To hide this: git config {settings.TEAM_REMIND.key} false"
    )


def describe_mistake(key: str, value: str) -> str:
    """Say what is wrong with an entry of Git's configuration, in whole sentences."""
    setting = settings.ALL.get(key.lower())
    if setting is None:
        text = f"{texts.safe(key)} in Git's configuration is not a known setting."
        if near := settings.nearest(key):
            text += f" Did you mean {' or '.join(one.key for one in near)}?"
        return text
    if setting.words:
        return f"{setting.key} = {texts.safe(value)} in Git's configuration is not one of {', '.join(setting.words)}."
    return f"{setting.key} = {texts.safe(value)} in Git's configuration is not {setting.kind.value}."


def correction(key: str, value: str, file: str = "") -> str:
    """Return the command that corrects a wrong entry in ``file``, by default in the repository's configuration."""
    config = f"git config --file {texts.shell(file)}" if file else "git config"
    setting = settings.ALL.get(key.lower())
    if setting is None:
        return f"{config} --unset-all {texts.shell(key)}"
    # The middle part of a key is case-sensitive in Git. So keep the user's spelling if it has capitals.
    return f"{config} --replace-all {setting.key if key.islower() else key} {_likely_value(setting, value)}"


def _likely_value(setting: Setting, invalid: str) -> str:
    """Return a valid value to suggest in place of ``invalid``."""
    if setting.kind is SettingType.DURATION:
        return "20m"
    if close := difflib.get_close_matches(invalid.lower(), setting.words, n=1):
        return close[0]
    # Suggest pull requests, because a wrong guess of "local" would make `land` move the main branch.
    if setting is settings.LAND_BY:
        return "pr"
    return setting.default or setting.words[-1]
