"""An upgrade of Python removes the standard library under a running hub."""

import pytest

from synapse_hub import upgrade

pytestmark = pytest.mark.slow


def test_the_hub_restarts_once_its_standard_library_is_gone(tmp_path, monkeypatch):
    module = tmp_path / "os.py"
    module.touch()
    monkeypatch.setattr(upgrade, "_LIBRARY_FILE", str(module))
    program = upgrade.Program()
    assert [program.is_replaced(), program.is_replaced()] == [False, False]
    module.unlink()
    assert [program.is_replaced(), program.is_replaced()] == [False, True]
