"""``python -m tests.support.page_picture``: undo one change in the page, and draw it as ``docs/page.png``.

It needs Chromium.
"""

import tempfile
from pathlib import Path

from tests.support import browser, recording, shop
from tests.support.box import Box
from tests.support.reviewing import link, start_agent, turn

PICTURE = recording.PICTURE.with_name("page.png")


def work(box, agent):
    box.done("synapse-git", "claim", "docs", "README.md", "-t", "guide", agent="ana")
    with turn(agent, "Add coffee to the price list"):
        agent.edit("shop/prices.py", "4.5}", '4.5, "coffee": 6.0}')
    with turn(agent, "Cache the prices in a file"):
        agent.write("shop/cache.py", "import shelve\n\nCACHE = shelve.open('prices')\n")
    box.done("synapse-git", "undo", "--last")
    with turn(agent, "How would coupons fit in?"):
        pass
    with turn(agent, "List our coupons"):
        agent.write("shop/coupons.py", 'COUPONS = {"WELCOME": 0.1, "STAFF": 0.25}\n')
    with turn(agent, "Apply coupons to the cart's total"):
        agent.edit("shop/cart.py", "from shop.prices", "from shop.coupons import COUPONS\nfrom shop.prices")
        agent.edit("shop/cart.py", "self.items = []\n", "self.items = []\n        self.discount = 0\n")
        agent.edit("shop/cart.py", "append(product)\n", 'append(product)\n        print("added", product)\n')
        agent.edit("shop/cart.py", shop.TOTAL, shop.DISCOUNTED)


def draw(box, chromium):
    with chromium.opened(link(box)) as page:
        page.resize(1280, 712, scale=1.5)
        page.click("line 14 of shop/cart.py")
        page.wait_for("partly undone")
        page.wait_for("you undid")
        page.wait_until("document.getAnimations().length === 0")
        page.run("document.activeElement.blur()")
        return page.picture()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="picture-", ignore_cleanup_errors=True) as folder:
        with Box(Path(folder)) as account, browser.started(Path(folder, "browser")) as started:
            shop.create(account)
            session = start_agent(account)
            try:
                work(account, session)
                PICTURE.write_bytes(draw(account, started))
            finally:
                session.exit()
