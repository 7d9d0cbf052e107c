"""The command ``web``: open the page on which the user reviews and undoes the agents' work.

The hub (the background server) serves the page. A link can undo only if it has a secret. Otherwise it is read-only.
"""

import os
import subprocess
import sys
from urllib.parse import parse_qs, quote, urlsplit
lazy import webbrowser

import click

from synapse_git.agents import agent_names
from synapse_git.base.errors import Refused
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.views import page_grants

_OPEN_BROWSER = "import sys, webbrowser; sys.exit(not webbrowser.open(input()))"
_OWN_TERMINAL = "To undo there, the user types this in a terminal of their own: synapse-git web"


@command()
@click.option("--no-browser", is_flag=True, help="Only print the link.")
@click.option("--read-only", is_flag=True, help="Open a page that cannot change anything.")
def web(context: Context, no_browser: bool, read_only: bool) -> None:
    """Review and undo the agents' turns in your browser.

    The page can undo a turn, a file or a single change in this repository, and redo it. Other repositories are shown
    read-only. The link works once, within ten minutes, and only for you. An agent gets a read-only link. If you type
    `!synapse-git web` in an agent, use the page that opens by itself. The printed link is read-only, because the
    agent sees it.

    \b
      synapse-git web               # open the page
      synapse-git web --no-browser  # print the link
    """
    wants_browser = not no_browser and not context.json and _has_browser(context)
    # If the user runs `!synapse-git web` inside an agent, the model reads the output. The printed link must then be
    # read-only. A second link, with the secret, goes directly to the browser.
    hides_secret = not read_only and agent_names.within_agent(context.env) and not agent_names.by_agent(context.env)
    url = _new_link(context, may_act=not read_only and not hides_secret)
    context.answer({"url": url, "read_only": "&secret=" not in url}, url)
    is_open = False
    if wants_browser and hides_secret:
        is_open = _open_silently(context, _new_link(context, may_act=True))
    elif wants_browser:
        is_open = webbrowser.open(url)
    if hides_secret and is_open:
        output.message("The page is open in your browser. The link above is read-only, since the agent reads it.")
    elif hides_secret:
        output.message("No browser was opened, and this link is read-only, since the agent reads it.")
        output.message(_OWN_TERMINAL)
    if not is_open and (host := _ssh_host(context)):
        port = urlsplit(url).port
        output.message(f"On your own machine, first run: ssh -L {port}:127.0.0.1:{port} {host}")


def _has_browser(context: Context) -> bool:
    # An editor's remote terminal sets BROWSER to a program that also forwards the port.
    if context.env.get("BROWSER"):
        return True
    has_screen = sys.platform == "darwin" or any(map(context.env.get, ("DISPLAY", "WAYLAND_DISPLAY")))
    return has_screen and not _ssh_host(context)


def _ssh_host(context: Context) -> str:
    """Return this machine's address in the terminal's SSH connection, or '' if there is no such connection."""
    fields = context.env.get("SSH_CONNECTION", "").split()
    return fields[2] if len(fields) > 2 else ""


def _open_silently(context: Context, url: str) -> bool:
    """Open ``url`` in a browser and return true on success.

    The output is discarded, because xdg-open and others print the link, and that would reveal its secret.
    """
    opener = subprocess.run(
        [sys.executable, "-I", "-c", _OPEN_BROWSER],
        input=url.encode(),
        env=dict(context.env),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        check=False,
    )
    return opener.returncode == 0


def _new_link(context: Context, *, may_act: bool) -> str:
    """Return a new link to the page. If ``may_act`` is true, try to add a secret that allows undoing."""
    url: str = context.command("/v2/web", {}).document["url"]
    if here := context.checkout_if_any:
        url += f"#in={quote(os.fsencode(here.outer.root))}"
        if session := agent_names.session_around(context.env):
            url += f"&session={quote(session)}"
    if may_act and (secret := _grant(context, url)):
        url += f"&secret={secret}"
    return url


def _grant(context: Context, url: str) -> str:
    """Allow the link to undo in this repository, and return its secret. On failure, print the reason and return ''."""
    here = context.checkout_if_any
    if here is None or not here.outer.installed():
        output.message("The page is read-only. To undo there, run this in a repository that has the guard.")
        return ""
    (token,) = parse_qs(urlsplit(url).query)["link"]
    try:
        return page_grants.grant(context.hub, token, here.outer.common_dir)
    except Refused:
        output.message("The page is read-only, since a coding agent runs this command.")
        output.message(_OWN_TERMINAL)
    except OSError as error:
        output.message(f"The page is read-only, since its secret cannot be saved: {error}")
    return ""
