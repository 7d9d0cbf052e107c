"""``web``: open the page in a browser."""

from __future__ import annotations

import os
import sys
from urllib.parse import quote

import click

from synapse_git.base.errors import Refused
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.views import page_grants

_SCREENS = ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")


@command()
@click.option("--no-browser", is_flag=True, help="Only print the link.")
@click.option("--read-only", is_flag=True, help="Open a page that cannot change anything.")
def web(context: Context, no_browser: bool, read_only: bool) -> None:
    """Review and undo the agents' turns in your browser.

    The page can undo a turn, a file or a single change in this repository, and redo it. It only shows other
    repositories. An agent gets a read-only link. The link works once, within ten minutes, and only for you. The server
    stops when you close the page.

    \b
      synapse-git web               # open the page
      synapse-git web --no-browser  # print the link
    """
    url = context.command("/v2/web", {}).document["url"]
    secret = "" if read_only else _grant(context, url)
    if here := context.checkout_if_any:
        url += f"#in={quote(os.fsencode(here.outer.root))}"
    if secret:
        url += f"&secret={secret}"
    context.answer({"url": url, "read_only": not secret}, url)
    if host := context.env.get("SSH_CONNECTION", "").split(" ")[2:3]:
        port = url.split(":")[2].partition("/")[0]
        output.message(f"On your own machine, first run: ssh -L {port}:127.0.0.1:{port} {host[0]}")
    elif not no_browser and not context.json and (sys.platform == "darwin" or any(map(context.env.get, _SCREENS))):
        import webbrowser

        webbrowser.open(url)


def _grant(context: Context, url: str) -> str:
    """Let the link act in this repository. Returns its secret, or '' after saying why it cannot."""
    here = context.checkout_if_any
    if here is None or not here.outer.installed():
        output.message("The page is read-only. To undo there, run this in a repository that has the guard.")
        return ""
    try:
        return page_grants.give(context.hub, url.partition("?link=")[2], here.outer.common_dir)
    except Refused:
        output.message("The page is read-only, since a coding agent runs this command.")
        output.message("To undo there, the user types this in a terminal of their own: synapse-git web")
    except OSError as error:
        output.message(f"The page is read-only, since its secret cannot be saved: {error}")
    return ""
