"""Tests for the web page: the repository that it opens with, syntax highlighting, and the narrow layout."""

from tests.cli.status.views import link
from tests.simulated_agent.agent import SimulatedAgent

MARKUP = """<img src=x onerror="document.title='ran'"> 😀 &amp; </span><script>let n = 1</script>"""


def finished_work(box, name, text):
    root = box.init(name)
    box.done("synapse-git", "install", cwd=root)
    agent = SimulatedAgent.started(box, root)
    agent.event("UserPromptSubmit", prompt="a page")
    agent.write("index.html", f"{text}\n")
    agent.event("Stop")
    return root


def test_the_page_opens_on_the_current_repository_with_highlighted_code(box, chromium):
    first = finished_work(box, "api", "in the api")
    (box.home / "link").symlink_to(finished_work(box, "web & #ü+", MARKUP))
    box.cwd = box.home / "link/src"
    with chromium.opened(link(box)) as page:
        page.wait_for(MARKUP)
        assert page.run("document.querySelector('.repository h2').textContent") == "web & #ü+"
        assert page.run("document.querySelector('.code-keyword').textContent") == "let"
        assert page.run("document.querySelectorAll('#diff :is(img, script)').length") == 0

        page.ask("Emulation.setDeviceMetricsOverride", width=500, height=800, deviceScaleFactor=1, mobile=False)
        assert page.run("window.needs.offsetTop < window.review.offsetTop")

        for root, text in ((first, "in the api"), (box.init("quiet"), "Nothing to show for")):
            box.cwd = root
            page.ask("Page.navigate", url=link(box))
            page.wait_for(text)
