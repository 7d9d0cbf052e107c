"""One clone with one agent and the person's uncommitted notes. Each written line has a mark that names its writer."""

import re

from tests.simulated_agent.agent import SimulatedAgent

MARK = re.compile(r"^([-+])(MINE|NOTES|UPSTREAM\w*|FEATURE|AGENT\w*|<{7}|={7}|>{7})", re.MULTILINE)
CONTINUE = "git add long; GIT_EDITOR=true git rebase --continue"


def put(line, mark, path="long"):
    return f"sed -i.bak 's/^line {line}\\([^0-9]*\\)$/{mark}\\1/' {path}; rm {path}.bak"


class Clone:
    """On the branch feat, behind main. The person has the line MINE in `long`, and an untracked file."""

    def __init__(self, box, upstream="", line_end="", start_agent=SimulatedAgent.started, **agent_options):
        self.box, self.root = box, box.cwd
        self.sh(f"seq -f 'line %g{line_end}' 90 >long; git add .; git commit -qm long")
        self.sh(f"git switch -qc feat; {put(30, 'FEATURE')}; git commit -qam feat; git switch -q main")
        self.sh(f"{put(3, 'UPSTREAM')}; {upstream or 'true'}")
        # The guard recognises a rebased commit by its author and second, so the date must not depend on the load.
        self.sh('git commit -qam upstream --date="$(git log -1 --format=%aI feat)"; git switch -q feat')
        self.sh(f"{put(15, 'MINE')}; echo NOTES >notes")
        self.agent = start_agent(box, **agent_options)

    def sh(self, script):
        return self.box.done("sh", "-ec", script)

    def turn(self, *commands):
        self.agent.play_turn("a chore", commands)

    def slow_turn(self, *steps):
        """One call, whose steps take so long that the history records the files after each."""
        self.agent.event("UserPromptSubmit", prompt="a chore")
        call = self.agent.begin("Bash", {"command": " && ".join(steps)})
        assert self.agent.shell(" && synapse-git diff && ".join(steps)).code == 0
        self.agent.end(call)
        self.agent.event("Stop")

    def shown(self, *arguments, **given):
        """The marks that a `diff` adds and removes."""
        return sorted(sign + mark for sign, mark in MARK.findall(self.box.synapse("diff", *arguments, **given).out))

    def in_turn(self, number=1):
        return self.shown(self.agent.name, "--turn", str(number))

    def needs(self, kind):
        items = self.box.synapse("status", "--json").json()["needs_you"]
        return [item for item in items if item["kind"] == kind]
