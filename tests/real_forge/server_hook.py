"""The manual's hook on Gitea refuses another's pull request, and takes the holder's however it is merged."""

from urllib.error import HTTPError

import pytest

from tests.hub.team import git_server
from tests.hub.team.hosts import Host, join, start_team
from tests.support.box import Box
from tests.support.waiting import until

CLAIMED = "src/long.py"
PATIENCE_S = 60


def change(host, line, text, **options):
    file = host.cwd / CLAIMED
    file.write_text(file.read_text().replace(f"line {line}\n", f"{text}\n"))
    host.done("git", "commit", "-qam", f"Change line {line}", **options)


def merge(forge, route, style):
    """Ask for the merge until Gitea has checked the request. Return the text of its refusal, or ''."""
    answers = []

    def is_answered():
        try:
            forge.ask("POST", f"{route}/merge", Do=style)
            answers.append("")
        except HTTPError as error:
            with error:
                if error.code != 405:
                    answers.append(error.read().decode())
        return answers

    until(is_answered, PATIENCE_S)
    return answers[0]


@pytest.mark.parametrize("style", ["squash", "rebase", "merge"])
def test_only_the_holders_pull_request_is_merged(box, tmp_path, forge, style):
    """Main has changed another line of her file since she branched, so no merge gives exactly her version."""
    name, box.cwd = tmp_path.name, box.init()
    box.write(CLAIMED, "".join(f"line {number}\n" for number in range(30)))
    box.done("sh", "-c", "git add -A && git commit -qm long")
    url, pulls = forge.publish(box, box.cwd, name), f"{forge.route_of(name)}/pulls"
    with Host(tmp_path, "server") as server, Host(tmp_path, "holder") as holder, Box(tmp_path / "out") as outsider:
        holder.clone(url)
        assert join(holder, *start_team(server, "--remote", url)).code == 0
        git_server.install_hook(server, forge.directory_of(name), "hooks/pre-receive.d/synapse")
        assert "synapse. doctor has not run it" in server.synapse("doctor", cwd=forge.directory_of(name)).text
        outsider.done("git", "clone", "-q", url, ".")
        change(outsider, 1, "before the claim")
        outsider.done("git", "push", "-q")

        holder.done("git", "switch", "-qc", "cart")
        holder.done("synapse-git", "claim", CLAIMED, "-t", "cart", "--until-merged", agent="ana")
        for line in (10, 15):
            change(holder, line, "hers", agent="ana")
        holder.done("git", "push", "-qu", "origin", "cart", agent="ana")
        holder.stop_hub()

        change(outsider, 25, "his")
        assert "SCOPE_CONFLICT" in outsider.git("push", "-q").err
        outsider.done("git", "push", "-q", "origin", "HEAD:fix")
        opened = [forge.ask("POST", pulls, title=head, head=head, base="main") for head in ("fix", "cart")]
        his, hers = (f"{pulls}/{request['number']}" for request in opened)
        assert f"{CLAIMED} is held by holder/ana" in merge(forge, his, style)
        assert not forge.ask("GET", his)["merged"]
        assert merge(forge, hers, style) == ""
        # Nobody has fetched her merge, so only the hook knows that her claim is over.
        assert merge(forge, his, style) == ""
        assert all(forge.ask("GET", route)["merged"] for route in (his, hers))
