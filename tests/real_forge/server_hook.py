"""The manual's hook on Gitea refuses another's pull request, and takes the holder's however it is merged."""

from contextlib import ExitStack
from urllib.error import HTTPError

import pytest

from tests.hub.team import git_server
from tests.hub.team.hosts import Host, invite, join, start_team
from tests.hub.team.lockable_gallery import claimed, holder_of, sh, start_gallery
from tests.support.box import Box
from tests.support.waiting import settle, until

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


@pytest.mark.parametrize("style", ["squash", "merge"])
def test_a_reviewers_fix_of_a_lockable_file_is_merged_and_so_is_a_stacked_request(box, tmp_path, forge, style):
    """Ben fixes the picture on Ana's branch. Cyd's branch starts from that fix, and changes the picture again."""
    name, box.cwd = tmp_path.name, box.init()
    url, pulls = forge.publish(box, box.cwd, name), f"{forge.route_of(name)}/pulls"
    with ExitStack() as stack:
        server, *people = (stack.enter_context(Host(tmp_path, one)) for one in ("server", "ana", "ben", "cyd"))
        ana, ben, cyd = people
        for host in people:
            host.clone(url)
        assert join(ana, *start_team(server, "--remote", url)).code == 0
        for host in (ben, cyd):
            assert join(host, *invite(server)).code == 0
        git_server.install_hook(server, forge.directory_of(name), "hooks/pre-receive.d/synapse")
        start_gallery(*people)

        def draw(host, start):
            sh(host, f"git fetch -q; {start}; echo {host.name} >>boat.png; git commit -qam {host.name}")
            host.done("git", "push", "-qu", "origin", "HEAD")
            settle(*people, server)
            assert holder_of(server, "boat.png").startswith(f"{host.name}/")

        draw(ana, "git switch -qc boat")
        draw(ben, "git switch -q boat")
        draw(cyd, "git switch -qc sails origin/boat")
        sh(box, f"git pull -q {url} main; git switch -qc rival; echo outsider >>boat.png; git commit -qam rival")
        box.done("git", "push", "-q", url, "rival")
        opened = [forge.ask("POST", pulls, title=head, head=head, base="main") for head in ("rival", "boat")]
        rival, fixed = (f"{pulls}/{request['number']}" for request in opened)
        assert "boat.png is held by cyd/" in merge(forge, rival, style)
        assert merge(forge, fixed, style) == ""

        sh(cyd, "git fetch -q; git rebase -q --onto origin/main origin/boat; git push -q --force-with-lease")
        settle(*people, server)
        assert holder_of(server, "boat.png").startswith("cyd/")
        stacked = f"{pulls}/{forge.ask('POST', pulls, title='sails', head='sails', base='main')['number']}"
        assert merge(forge, stacked, style) == ""
        assert all(forge.ask("GET", route)["merged"] for route in (fixed, stacked))
        cyd.done("git", "fetch", "-q")
        settle(*people, server)
        assert not claimed(server)
