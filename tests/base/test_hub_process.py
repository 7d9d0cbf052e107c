"""Where the hub's directories are."""

import platformdirs
import pytest

from synapse_git.base import hub_process


@pytest.mark.parametrize("home", ["/home/ana", "/home/a b/"])
@pytest.mark.parametrize("chosen", [None, "", "/elsewhere"])
def test_the_directories_are_those_of_platformdirs(monkeypatch, home, chosen):
    monkeypatch.setenv("HOME", home)
    for variable in ("XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.delenv(variable, raising=False)
        if chosen is not None:
            monkeypatch.setenv(variable, chosen)
    usual = platformdirs.PlatformDirs("synapse-git")
    assert (hub_process.state_dir({}), hub_process.data_dir({})) == (usual.user_state_dir, usual.user_data_dir)
