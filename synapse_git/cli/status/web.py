"""``web``: open the page in a browser."""

from __future__ import annotations

import os
import sys
from urllib.parse import quote

import click

from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context

_SCREENS = ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")


@command()
@click.option("--no-browser", is_flag=True, help="Only print the link.")
def web(context: Context, no_browser: bool) -> None:
    """Show the agents' turns and diffs in your browser.

    The link works once, within ten minutes, and only for you. The server stops when you close the page.

    \b
      synapse-git web               # open the page
      synapse-git web --no-browser  # print the link
    """
    url = context.command("/v2/web", {}).document["url"]
    if here := context.checkout_if_any:
        url += f"#in={quote(os.fsencode(here.outer.root))}"
    context.answer({"url": url}, url)
    if host := context.env.get("SSH_CONNECTION", "").split(" ")[2:3]:
        port = url.split(":")[2].partition("/")[0]
        output.message(f"On your own machine, first run: ssh -L {port}:127.0.0.1:{port} {host[0]}")
    elif not no_browser and not context.json and (sys.platform == "darwin" or any(map(context.env.get, _SCREENS))):
        import webbrowser

        webbrowser.open(url)
