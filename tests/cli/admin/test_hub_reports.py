"""`hub metrics` and `hub install-service --print` only print."""

from pathlib import Path


def test_metrics_and_install_service_print_have_no_side_effects(alone):
    assert alone.synapse("hub", "metrics").code == 3
    printed = alone.synapse("hub", "install-service", "--print", "--json").json()
    assert "synapse_hub" in printed["text"] and not Path(printed["file"]).exists() and not alone.hub_pid()

    alone.done("synapse-git", "send", "--to", "ben", "hello", agent="ana")
    assert "\nsynapse_dead_letters 1\n" in alone.done("synapse-git", "hub", "metrics")
