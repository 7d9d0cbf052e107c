"""A team of two people, whose desktops write their notifications to a file."""

import html
from contextlib import contextmanager

from tests.hub.team.hosts import Host, join, origin, start_team
from tests.support.waiting import settle


class Desktop(Host):
    """A machine with a ``notify-send`` of its own."""

    def __init__(self, root, name):
        super().__init__(root, name)
        self._shown = self.write("shown", "", cwd=self.home)
        script = f'#!/bin/sh\nprintf "%s\\0" "$4" >>{self._shown}\n'
        self.write("bin/notify-send", script, cwd=self.home).chmod(0o755)
        self.env["PATH"] = f"{self.home}/bin:{self.env['PATH']}"

    def sh(self, script):
        """Run ``script`` as the user, and return what it has printed on both streams."""
        result = self.run("sh", "-ec", script)
        assert result.code == 0, result.text
        return result.text

    def notifications(self):
        """Return the first line of each notification, without its full stop. `advice` has the second."""
        return [text.partition(".\n")[0] for text in self._texts()]

    def advice(self):
        """Return what each notification tells the user to do."""
        return [text.partition(".\n")[2] for text in self._texts()]

    def _texts(self):
        settle(self)
        return [html.unescape(text) for text in self._shown.read_text().split("\0")[:-1]]

    def alerts(self):
        """Return the warnings about claims that `status` lists under "Needs you"."""
        settle(self)
        return [item for item in self.synapse("status", "--json").json()["needs_you"] if item["kind"] == "claim"]


@contextmanager
def two_people(box, root, *, lockable=""):
    """Yield ana's machine, which owns the team, and bob's. Files that match the pattern ``lockable`` are lockable."""
    upstream = origin(box)
    if lockable:
        script = 'git clone -q "$0" first && cd first && echo "$1 lockable" >.gitattributes && git add .'
        box.done("sh", "-c", f"{script} && git commit -qm attributes && git push -q", upstream, lockable)
    with Desktop(root, "ana") as ana, Desktop(root, "bob") as bob:
        ana.clone(upstream)
        bob.clone(upstream)
        assert join(bob, *start_team(ana, "--edits", "warn"), "--listen", "127.0.0.1:0").code == 0
        yield ana, bob
