"""Reading and validating a repository's guard settings. The tracked file can only make them stricter."""

from pathlib import Path

import pytest

from synapse_git.base import constants
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import guard_settings, tracked_file
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_config import Config, ConfigEntry
from synapse_git.repo.settings import POLICIES


def _of(root: Path, tracked: str | bytes = "", **settings: str) -> guard_settings.Policy:
    """Return the policy for the tracked file's content ``tracked`` and the Git settings ``settings``.

    For example, ``guard_hubdown="warn"`` sets `synapse.guard.hubdown`.
    """
    if tracked:
        (root / tracked_file.FILE).write_bytes(tracked if isinstance(tracked, bytes) else tracked.encode())
    here = Checkout(str(root), str(root / ".git"), str(root / ".git"), {})
    entries = [ConfigEntry("local", "", f"synapse.{name.replace('_', '.')}", value) for name, value in settings.items()]
    here.settings = Config(entries).settings
    return guard_settings.of(here)


def test_the_defaults_apply_without_any_setting(tmp_path: Path) -> None:
    """An unreachable hub means refusal, unclaimed paths are allowed, and explicit claims are released manually."""
    found = _of(tmp_path)
    assert (found.unclaimed, found.hub_down, found.owner_down, found.pre_push) == ("allow", "refuse", "warn", "warn")
    assert (found.own_agents, found.auto_claim) == ("allow", True)
    assert (found.release_on("login"), found.release_on(constants.AUTOMATIC + "1")) == ("manual", "commit")


def test_git_config_sets_the_policy(tmp_path: Path) -> None:
    """Values may use Git's own spellings of booleans, and any letter case."""
    found = _of(
        tmp_path,
        guard_unclaimed="Warn",
        guard_hubdown="warn",
        guard_ownerdown="warn",
        guard_autoclaim="off",
        guard_releaseon="merge",
        guard_prepush="off",
        watch_onconflict="restore",
    )
    assert (found.unclaimed, found.hub_down, found.owner_down, found.pre_push) == ("warn", "warn", "warn", "off")
    assert not found.auto_claim
    assert found.release_on("login") == found.release_on(constants.AUTOMATIC + "1") == "merge"


def test_the_tracked_file_may_have_a_bom_and_crlf(tmp_path: Path) -> None:
    assert _of(tmp_path, '\ufeff[guard]\r\nunclaimed = "refuse"\r\n').unclaimed == "refuse"


@pytest.mark.parametrize(("encoding", "line"), [("utf-16", 1), ("cp1252", 2)])
def test_a_tracked_file_in_another_encoding_is_refused_with_the_cause(tmp_path, encoding, line):
    with pytest.raises(CheckoutError, match=f"line {line} is not UTF-8 text. Save it as UTF-8"):
        _of(tmp_path, '[guard]\n# Größe\npre_push = "refuse"'.encode(encoding))


@pytest.mark.parametrize(
    "tracked",
    [
        '[Guard]\nprePush = "Refuse"\n',
        '[GUARD]\npre-push = "refuse"\n',
    ],
)
def test_setting_names_are_case_insensitive(tmp_path, tracked):
    found = _of(tmp_path, tracked, Guard_unclaimed="warn")
    assert (found.pre_push, found.unclaimed) == ("refuse", "warn")


def test_valid_settings_apply_alongside_invalid_ones(tmp_path):
    (tmp_path / tracked_file.FILE).write_text('[guard]\npre_push = "refuse"\nunclaimed = "maybe"\n')
    settings = {"synapse.guard.hub-down": "warn", "synapse.gaurd.unclaimed": "warn", "synapse.guard.autoclaim": "no"}
    found = guard_settings.read(Checkout(str(tmp_path), "", "", settings))
    assert (found.policy.pre_push, found.policy.auto_claim, found.policy.hub_down) == ("refuse", False, "refuse")
    assert len(found.errors) == 2
    assert "Did you mean synapse.guard.hubDown?" in found.errors[0]
    assert "Did you mean synapse.guard.unclaimed?" in found.unknown[0]


def test_the_tracked_file_can_tighten_the_policy(tmp_path: Path) -> None:
    """A value in the file applies if it is stricter than the value without the file."""
    found = _of(
        tmp_path,
        '[guard]\nunclaimed = "refuse"\nhub_down = "refuse"\nauto_claim = true\npre_push = "refuse"\n'
        'release_on = "merge"\n[watch]\non_conflict = "restore"\n',
        guard_hubdown="warn",
        guard_autoclaim="false",
    )
    assert (found.unclaimed, found.hub_down, found.pre_push) == ("refuse", "refuse", "refuse")
    assert (found.auto_claim, found.looser) == (True, [])
    assert (found.release_on("login"), found.release_on(constants.AUTOMATIC + "1")) == ("manual", "merge")


def test_the_tracked_file_cannot_loosen_the_policy(tmp_path: Path) -> None:
    """Values that would weaken the guard are ignored, and are listed in ``looser``."""
    found = _of(
        tmp_path,
        '[guard]\nunclaimed = "allow"\nhub_down = "warn"\nowner_down = "warn"\nauto_claim = false\n'
        'own_agents = "allow"\npre_push = "off"\nrelease_on = "commit"\nshow_task = true\n'
        '[watch]\non_conflict = "report"\n[land]\nagents = "allow"\n',
        guard_showtask="false",
        watch_onconflict="restore",
        guard_unclaimed="refuse",
        guard_ownerdown="refuse",
        guard_ownagents="refuse",
    )
    assert (found.unclaimed, found.hub_down, found.owner_down, found.pre_push) == ("refuse", "refuse", "refuse", "warn")
    assert (found.auto_claim, found.own_agents, found.release_on("login")) == (True, "refuse", "manual")
    assert found.looser == list(POLICIES)


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"guard_hubdown": "maybe"}, "synapse.guard.hubDown = maybe"),
        ({"guard_autoclaim": "perhaps"}, "synapse.guard.autoClaim = perhaps"),
        ({"guard_unclaimed": ""}, "synapse.guard.unclaimed = "),
        ({"guard_hubdwn": "warn"}, "synapse.guard.hubdwn"),
    ],
)
def test_an_invalid_git_setting_is_reported(tmp_path: Path, settings: dict[str, str], said: str) -> None:
    """The error names the key and its value, and gives a `git config` command."""
    with pytest.raises(CheckoutError) as caught:
        _of(tmp_path, **settings)
    assert said in str(caught.value)
    assert "git config" in str(caught.value)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ('[guard]\n\nunclaimed = "maybe"\n', "guard.unclaimed = maybe is not one of"),
        ("[guard]\nhub_down = true\n", "guard.hub_down"),
        ("[guard]\nauto_claim = 2\n", "guard.auto_claim"),
        ("[guard]\npre_push = [1]\n", "guard.pre_push"),
        ('[guard]\nhub_dwn = "warn"\n', "guard.hub_dwn is not a known policy"),
        ("# x\n[gaurd]\n", "gaurd is not a known table"),
        ('unclaimed = "refuse"\n', "unclaimed is not a known table"),
        ('[land]\nbase = ["lts"]\n', "Use land.bases"),
        ('[land]\nunclaimed = "refuse"\n', "Use guard.unclaimed"),
        ('[landing]\nbases = ["lts"]\n', "landing is not a known table"),
        ('[synapse.guard]\nunclaimed = "refuse"\n', "synapse is not a known table"),
        ("guard = 1\n", "guard is not a known table"),
        ("[guard\n", "cannot be read"),
        ("[guard]\nunclaimed =\n", "cannot be read"),
        (b"[guard]\nunclaimed = '\xff'\n", "cannot be read"),
        ("#" * (tracked_file.MAX_FILE_BYTES + 1), "is over"),
    ],
)
def test_an_invalid_tracked_file_is_reported_with_its_path(tmp_path: Path, text: str | bytes, said: str) -> None:
    with pytest.raises(CheckoutError) as caught:
        _of(tmp_path, text)
    assert said in str(caught.value)
    assert str(tmp_path / tracked_file.FILE) in str(caught.value)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ('[land]\nreviewers = ["ana"]', "land.reviewers"),
        ("[land]\nrebase = true", "land.rebase"),
        ("[land.queue]\nsize = 3", "land.queue"),
        ('[review]\nagents = ["ana"]', "review"),
        ("[[rules]]\npath = 1", "rules"),
        ("version = 2", "version"),
    ],
)
def test_a_newer_key_warns_and_the_known_ones_still_apply(tmp_path, text, said):
    policy = _of(tmp_path, f'{text}\n[guard]\nunclaimed = "refuse"\n')
    (warning,) = policy.warnings
    assert policy.unclaimed == "refuse" and said in warning and "Upgrade synapse-git" in warning


@pytest.mark.parametrize("has_unknown_key", [False, True])
def test_a_key_that_belongs_in_gits_configuration_needs_no_upgrade(tmp_path, has_unknown_key):
    unknown = "reviewers = 1" if has_unknown_key else ""
    policy = _of(tmp_path, f'[land]\ntest = "make"\n{unknown}\n[guard]\nunclaimed = "refuse"\n')
    (warning,) = policy.warnings
    assert policy.unclaimed == "refuse" and "set synapse.land.test" in warning
    assert ("Upgrade synapse-git" in warning) == has_unknown_key
