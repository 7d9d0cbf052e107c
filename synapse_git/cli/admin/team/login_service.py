"""Have the hub start at login while this machine is in a team.

The hub (our background server) claims a lockable file when it is saved, and on a team's owner it grants everybody's
claims. After a reboot, it does neither until something has started it. So `team init` and `team join` add the service
of `hub install-service`, and `team leave` takes it back. Neither starts or stops a hub.
"""

import os
import sys
from contextlib import suppress

from synapse_git.base import files, hub_process
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS
from synapse_git.base.errors import SynapseError
from synapse_git.cli.admin import hub, install
from synapse_git.cli.common import output
from synapse_git.cli.common.command import run_program
from synapse_git.cli.common.context import Context


def add(context: Context) -> bool:
    """Add the service, and say so. Return true if the hub now starts at login.

    A failure is no error, since the machine is in the team already. An existing service file is left as it is.
    """
    if hub_process.configured(context.env):
        return False
    with suppress(SynapseError, OSError):
        # This raises if the program runs from a temporary cache, where a later login would not find it.
        install.check_it_stays(context.env)
        service = hub.service(sys.platform, context.env)
        if not os.path.lexists(service.file) and _enable(context, service):
            undo = "synapse-git hub install-service --uninstall"
            output.message(f"note: {service.manager} now starts the hub at every login. To undo that: {undo}")
        return hub.installed_service(context.env) is not None
    return False


def remove(context: Context) -> None:
    """Remove the service that `add` has added, and say so. A service that the user has installed or edited stays."""
    with suppress(SynapseError, OSError):
        service = hub.installed_service(context.env)
        copy = hub.team_service_copy(context.env)
        if service and files.read_or_empty(copy) == files.read_or_empty(service.file):
            _ask_manager(context, service.disable)
            os.unlink(service.file)
            output.message("note: the hub no longer starts at login")
        files.remove(copy)


def _enable(context: Context, service: hub.Service) -> bool:
    """Write the service's file, and return true if the service manager accepts it. Raises: OSError."""
    content = os.fsencode(service.text)
    os.makedirs(os.path.dirname(service.file), exist_ok=True)
    files.write(service.file, content, 0o644)
    if not _ask_manager(context, service.enable):
        # No manager runs, as in a container. If the file stayed, `doctor` would take the hub to start at login.
        os.unlink(service.file)
        return False
    files.write(hub.team_service_copy(context.env), content, 0o600)
    return True


def _ask_manager(context: Context, commands: hub.Commands) -> bool:
    """Run the ``commands`` until one fails. Return true if none does."""
    # A trial with its own HOME and XDG_RUNTIME_DIR must not reach the user's real systemd through the session's bus.
    env = {name: value for name, value in context.env.items() if name != "DBUS_SESSION_BUS_ADDRESS"}
    return all(run_program(argv, env, "/", CLIENT_DEADLINE_SECONDS).status == 0 for argv in commands)
