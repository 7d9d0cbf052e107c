"""A small project in which agents have worked for some turns, to look at in the views."""

from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box

CART = '''"""The shopping cart."""

from shop.prices import price_of


class Cart:
    def __init__(self):
        self.items = []

    def add(self, product):
        self.items.append(product)

    def total(self):
        return sum(map(price_of, self.items))
'''
TOTAL = "        return sum(map(price_of, self.items))\n"
DISCOUNTED = """        full = sum(map(price_of, self.items))
        return round(full * (1 - self.discount), 2)

    def redeem(self, code):
        if code not in COUPONS:
            raise ValueError(f"unknown coupon: {code}")
        self.discount = COUPONS[code]
"""


def create(box: Box) -> None:
    """Create the repository ``shop`` with the guard installed, and make it the box's working directory."""
    root = box.cwd = box.home / "shop"
    box.done("git", "init", "-q", root, cwd=box.home)
    box.write("shop/cart.py", CART)
    box.write("shop/prices.py", 'PRICES = {"tea": 4.5}\n\n\ndef price_of(product):\n    return PRICES[product]\n')
    box.write("README.md", "# Shop\n")
    box.done("sh", "-c", "git add . && git commit -qm 'Start the shop'")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")


def as_person(box: Box, command: str) -> str:
    """Run a shell command as the user, and return its output.

    The command is orphaned, since every descendant of the test's process counts as run by the test's agents.
    """
    return box.done("sh", "-c", f"({command}) 2>&1 &")


def in_worktree(box: Box, branch: str, prompt: str) -> SimulatedAgent:
    """Start an agent in a new worktree on a new ``branch``, and give it ``prompt``."""
    root = box.home / f"shop-{branch}"
    box.done("git", "worktree", "add", "-q", "-b", branch, root)
    agent = SimulatedAgent.started(box, root)
    agent.event("UserPromptSubmit", prompt=prompt)
    return agent


def add_coupons(agent: SimulatedAgent) -> None:
    """Have the agent add coupons in three turns. The first must have begun already, and the last stays open."""
    agent.write("shop/coupons.py", 'COUPONS = {"WELCOME": 0.1, "STAFF": 0.25}\n')
    agent.run("git add shop/coupons.py && git commit -qm 'List the coupons'")
    agent.event("Stop")
    agent.event("UserPromptSubmit", prompt="Apply them to the total")
    agent.edit("shop/cart.py", "from shop.prices", "from shop.coupons import COUPONS\nfrom shop.prices")
    agent.edit("shop/cart.py", "        self.items = []\n", "        self.items = []\n        self.discount = 0\n")
    agent.edit("shop/cart.py", TOTAL, DISCOUNTED)
    agent.event("Stop")
    agent.event("UserPromptSubmit", prompt="Now test it")
    agent.write(
        "tests/test_cart.py", 'def test_no_coupon(cart):\n    cart.add("tea")\n    assert cart.total() == 4.5\n'
    )


def four_worktrees(box: Box) -> list[SimulatedAgent]:
    """Create the shop with three more worktrees, and return their agents.

    One branch is being worked on, one has failed the landing's tests, and one has landed.
    """
    create(box)
    box.done("git", "config", "synapse.land.test", "test ! -e shop/search.py")
    coupons = in_worktree(box, "coupons", "Add coupons to the cart")
    add_coupons(coupons)
    agents = [coupons]
    for branch, prompt in (("search", "Add a product search"), ("invoices", "Print invoices as text")):
        agent = in_worktree(box, branch, prompt)
        agent.write(f"shop/{branch}.py", f"def {branch}(query):\n    return []\n")
        agent.run(f"git add . && git commit -qm 'Add {branch}'")
        agent.event("Stop")
        agents.append(agent)
    as_person(box, "synapse-git land invoices search")
    return agents
