"""Stand-ins for ``systemctl``, ``loginctl`` and ``launchctl``. All write their arguments to ``~/asked``."""

from tests.support.box import Box

_LOGINCTL = """#!/bin/sh
echo "$*" >> "$HOME/asked"
"""
# `restart` starts what the unit names, as systemd would.
_SYSTEMCTL = f"""{_LOGINCTL}unit="$XDG_CONFIG_HOME/systemd/user/synapse-git.service"
case "$*" in
*restart*)
    command=$(sed -n 's/^ExecStart=//p' "$unit")
    ( eval "exec $command" >/dev/null 2>"$HOME/hub.err" ) &;;
esac
"""


def provide(box: Box) -> None:
    """Put the stand-ins first on the box's PATH."""
    box.write("bin/systemctl", _SYSTEMCTL).chmod(0o755)
    box.write("bin/loginctl", _LOGINCTL).chmod(0o755)
    box.write("bin/launchctl", _LOGINCTL).chmod(0o755)
    box.env["PATH"] = f"{box.cwd}/bin:{box.env['PATH']}"
