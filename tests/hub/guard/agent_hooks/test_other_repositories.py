"""Removing a repository needs the user's approval, even if that repository is not guarded."""

from tests.simulated_agent.agent import SimulatedAgent


def test_removing_a_repository_or_the_home_directory_asks(box, repo):
    outside = repo.parent / "outside"
    for path in ("code/shop", "app/node_modules/library"):
        box.done("git", "init", "-q", outside / path)
    box.done("git", "init", "-q", "--bare", outside / "server/shop.git")
    (outside / "link").symlink_to(outside / "code")
    for name in ("letters", "photos"):
        (box.home / name).mkdir()
    agent = SimulatedAgent.started(box, repo)
    asking = {
        f"rm -rf {outside}/code": "code/shop",
        f"rm -r {outside}/code/shop/.git": "code/shop",
        f"cd {outside}/server && rm -rf shop.git/*": "server/shop.git",
        f"find {outside}/server -type f -delete": "server/shop.git",
        f"find {outside} -maxdepth 1 -name code -exec rm -rf {{}} +": "code/shop",
        "rm -rf ~/": "home directory",
        "rm -rf ~/*": "home directory",
    }
    for command, named in asking.items():
        assert named in agent.dry_run(command).question, command
    for command in ("rm -rf app", "rm link", "mv code old", "rm -rf code/shop/build", "rm code", "rm -r ~/p*"):
        assert agent.dry_run(f"cd {outside} && {command}").refusal == "", command

    agent.run_script(f"git init -q {outside}/scratch/one")
    assert agent.dry_run(f"rm -rf {outside}/scratch").refusal == ""
    elsewhere = SimulatedAgent.started(box, outside)
    assert "scratch/one" in elsewhere.dry_run("rm -rf scratch").question
