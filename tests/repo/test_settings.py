"""The table of settings agrees with Git's parsing, with the reference page, and with `doctor`."""

import re
from pathlib import Path

from synapse_git.repo import settings

REFERENCE = Path(__file__).parents[2] / "docs/reference/settings.md"


def test_booleans_are_read_as_git_reads_them(box):
    spellings = "TRUE Yes on 1 2 -1 +3 1k 0x1F 010 False NO oFF 0 00 -0 0x0 0G y 08 0x 1.0 1kb none"
    for given in ["", *spellings.split()]:
        said = box.git("-c", f"a.b={given}", "config", "--type=bool", "a.b")
        assert settings.NOTIFY.parse(given) == (said.out.strip() or None), given


def test_the_reference_page_lists_every_key_type_and_default():
    rows = dict(re.findall(r"^\| `(synapse\.\S+)` \| (.*?) \|", REFERENCE.read_text(), re.MULTILINE))
    assert set(rows) == {setting.key for setting in settings.ALL.values()}
    for setting in settings.ALL.values():
        values = rows[setting.key]
        assert "".join(re.findall(r"`(\w+)` \(default\)", values)) == setting.default
        if setting.words:
            assert set(re.findall(r"`(\w+)`", values)) == set(setting.words)
        else:
            assert values.startswith(setting.kind.value)


def test_the_reference_page_lists_the_tracked_files_values_in_order():
    rows = dict(re.findall(r"^\| (\w+\.\w+) \| (.*?) \|", REFERENCE.read_text(), re.MULTILINE))
    del rows["guard.share"]
    documented = {name: tuple(re.findall(r"\w+", values)) for name, values in rows.items()}
    assert documented == {name: setting.words for setting, name in settings.POLICIES.items()}


def test_doctor_names_every_mistake_with_a_command_that_corrects_it(box, repo):
    typed = [setting.key for setting in settings.ALL.values() if setting.words] + ["synapse.land.timeout"]
    for key in typed:
        box.done("git", "config", "--global", key, "banana")
    box.done("git", "config", "include.path", "it's included")
    for key in ("synapse.Land.by", "synapse.notfy", "synapse.showTask", "synapse.guard.hub-down"):
        box.done("git", "config", "--file", ".git/it's included", key, "banana")

    findings = box.synapse("doctor", "--json").json()["findings"]

    said = "\n".join(finding["what"] for finding in findings)
    for key in typed:
        assert f"{key} = banana" in said
    for near in ("synapse.notify", "synapse.guard.showTask or synapse.team.showTask", "synapse.guard.hubDown"):
        assert f"Did you mean {near}?" in said
    for finding in findings:
        if finding["fix"].startswith("git config"):
            box.done("sh", "-c", finding["fix"], cwd=box.home)
    assert "Git's configuration" not in box.done("synapse-git", "doctor")
