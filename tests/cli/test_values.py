"""Test how the command line parses and formats small values: durations, paths, quoting, tables and log lines."""

import time

import click
import pytest
from hypothesis import strategies as st

from synapse_git.base import repo_paths, texts
from synapse_git.cli.common import command, output
from synapse_git.cli.log import lines as log_lines
from synapse_git.cli.log.narrator import Narrator
from synapse_git.views.reader import Reader
from synapse_hub.core import events


@pytest.mark.parametrize(
    ("given", "seconds"),
    [("30", 30), ("45s", 45), ("90m", 5400), ("2h", 7200), ("1d", 86400), ("1.5h", 5400), ("1h30m", 5400)]
    + [(given, 600) for given in ("10min", "10 min", " 10 Minutes ", "9m60", "600000ms")]
    + [("1H", 3600), ("1h 30m", 5400), ("1 hour, 30 mins", 5400), ("1 hr and 30 min", 5400), ("1w", 604800)],
)
def test_a_duration_is_seconds_or_numbers_with_units(given: str, seconds: float) -> None:
    assert command.duration(given) == seconds


@pytest.mark.parametrize(
    "given",
    ["", "h", "-5", "0", "0m", "inf", "nan", "1e3", "٣", "1.2.3", "1.", "soon", "1h30x", "1hm", "h1", "1,5h", "1 30"],
)
def test_an_invalid_duration_is_rejected_with_a_readable_error(given: str) -> None:
    """The exception in this list is "1.", which is accepted as one second."""
    if given == "1.":
        assert command.duration(given) == 1
        return
    with pytest.raises(click.BadParameter, match="not a valid duration"):
        command.duration(given)


@pytest.mark.parametrize("convert", [command.text, command.path])
def test_an_empty_value_is_refused(convert: type[str]) -> None:
    """A script's unset variable must not claim the whole directory."""
    with pytest.raises(click.BadParameter, match="empty"):
        convert("")


_VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
)


def test_a_path_that_is_not_utf_8_is_sent_as_base64() -> None:
    assert repo_paths.to_wire("src/ünï") == "src/ünï"
    assert repo_paths.to_wire("src/\udcff") == {"b64": "c3JjL/8="}


@pytest.mark.parametrize(("word", "typed"), [("log", "log"), ("a b", "'a b'"), ("it's", """'it'"'"'s'"""), ("", "''")])
def test_words_are_quoted_for_a_shell(word: str, typed: str) -> None:
    assert texts.shell(word) == typed


def test_a_table_is_plain_and_aligned(capsys: pytest.CaptureFixture[str]) -> None:
    """Columns line up, and no line has trailing spaces."""
    output.table(("TASK", "BY"), [("login", "ana"), ("a", "")])
    assert capsys.readouterr().out == "TASK   BY\nlogin  ana\na\n"


_CLAIM = {
    "task_id": "login",
    "namespace": "n",
    "owner": "ana",
    "worktree": "wt:1",
    "paths": ["src"],
    "note": "",
    "epoch": 3,
}
_BEN = {"agent": "ben", "worktree": "wt:1", "namespace": "n", "paths": ["src/a"], "holders": [_CLAIM]}


@pytest.mark.parametrize(
    ("event", "said"),
    [
        ({"kind": "claim_granted", "claim": _CLAIM, "cause": "new"}, "ana claimed src (task login, epoch 3)"),
        ({"kind": "claim_granted", "claim": _CLAIM, "cause": "renewed"}, "ana renewed src (task login, epoch 3)"),
        (
            {"kind": "claim_granted", "claim": _CLAIM | {"paths": [], "note": "all\n"}, "cause": "taken_over"},
            'ana took over the whole worktree (task login, epoch 3): "all\\n"',
        ),
        ({"kind": "lease_extended", "task_id": "login", "lease_expires_at": 0.0}, "task login now runs until"),
        ({"kind": "claim_released", "task_id": "login", "by": "ana"}, "ana released task login"),
        ({"kind": "lease_expired", "task_id": "login", "owner": "ana"}, "the claim of ana on task login expired"),
        (
            {"kind": "claim_denial", "reason": "SCOPE_CONFLICT", **_BEN},
            "ben was refused src/a (SCOPE_CONFLICT), held by ana (task login)",
        ),
        (
            {"kind": "guard_denial", "action": "commit", "paths_total": 4, **_BEN},
            "ben was refused a change (commit) of src/a and 3 more, held by ana (task login)",
        ),
        (
            {"kind": "guard_override", "action": "commit", "paths_total": 1, "reason_text": "urgent", **_BEN},
            'ben overrode the refusal (commit) on src/a, held by ana (task login): "urgent"',
        ),
        (
            {"kind": "guard_override", "action": "commit", "paths_total": 1, "reason_text": "u", "changed_total": 3}
            | {**_BEN, "spooled_at": 1.0},
            f"ben overrode the refusal (commit) at {time.strftime('%Y-%m-%d %H:%M:%S', time.localtime(1.0))} on src/a, "
            'held by ana (task login), in a change of 3 paths: "u"',
        ),
        (
            {"kind": "guard_override", "action": "ref", "paths_total": 0, "reason_text": "u", "agent": "ben"}
            | {"paths": [], "holders": []},
            'ben overrode the refusal (ref): "u"',
        ),
        (
            {"kind": "worktree_registered", "root": {"b64": "L/8="}, "layers": ["guard"]},
            "worktree /\\xff is checked by guard",
        ),
        ({"kind": "worktree_registered", "root": "/r", "layers": []}, "worktree /r has no hooks"),
        (
            {"kind": "namespace_governed", "namespace": "acme/api", "owner": "b", "mine": False},
            "claims in acme/api are granted by the hub b",
        ),
        (
            {"kind": "ownership_contested", "namespace": "acme/api", "by": "c"},
            "the hub c also claims to own acme/api",
        ),
        (
            {"kind": "guard_denial", "agent": "ben", "reason_text": "git stash would take away a"},
            'ben was refused: "git stash would take away a"',
        ),
        ({"kind": "moon_landed", "crew": ["a"], "id": "1:2"}, 'moon_landed {"crew": ["a"]}'),
    ],
)
def test_each_kind_of_event_is_shown_as_a_readable_line(event: dict[str, object], said: str) -> None:
    """The line says who did what, and whose claim was affected. An unknown kind of event is printed raw."""
    at = 1_700_000_000.0
    common = {"at": at}
    if event["kind"].startswith(("claim_", "lease_")):
        common |= {"namespace": "shop", "task_id": "speed"}
    line = str(Narrator(Reader("ana@laptop"), amends=False, verbose=True).tell(common | event))
    assert line.startswith(time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at)) + "  " + said)


def test_every_known_kind_of_event_has_a_wording() -> None:
    """Otherwise `log` would print the event raw, as it is stored in the journal."""
    assert set(log_lines.WORDS) == {*events.KINDS, "member_changed"}


def test_bookkeeping_events_are_hidden_from_the_log() -> None:
    """The hub stores its answers to commands as events, which are of no interest to a reader."""
    assert log_lines.in_words({"at": 0.0, "kind": "command_answered"}, Reader()) == ""
