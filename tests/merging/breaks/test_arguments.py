"""One side changes a function's parameters, and the other adds a call that no longer fits them."""

import pytest

from tests.merging.breaks.pair import Pair

FUNCTION = "def total({}):\n    return 1\n\n\nother = 1\n"


def with_parameters(box, old, new, two, frame=FUNCTION, base=()):
    return Pair(box, {"shop/cart.py": frame.format(old), **dict(base)}, {"shop/cart.py": frame.format(new)}, two)


@pytest.mark.parametrize(
    ("old", "new", "call", "fits"),
    [
        ("net", "net, country", "1", False),
        ("net", "\n    net,\n    *,\n    country,\n", "1", False),
        ("net, rate", "net", "1, 2", False),
        ("net, rate=1", "net, factor=1", "1, rate=2", False),
        ("net", "net, country=None", "1", True),
        ("net, rate=1", "net", "1", True),
        ("net, rate", "*values", "1, 2", True),
        ("net, rate=1", "net, **options", "1, rate=2", True),
        ("net", "net, country", "*values", True),
        ("net", "net, country", "1, 'de'", True),
    ],
)
def test_a_new_call_must_fit_the_new_parameters(box, old, new, call, fits):
    pair = with_parameters(box, old, new, {"new.py": f"from shop.cart import total\n\ntotal({call})\n"})
    expected = [] if fits else [("arguments", "total", ((3, 3),))]
    assert [(one.kind, one.name, one.lines) for one in pair.breaks()] == expected


@pytest.mark.parametrize(
    ("frame", "two", "breaks"),
    [
        (FUNCTION, {"new.py": "import shop\n\nshop.total(1)\n"}, True),
        (FUNCTION, {"shop/cart.py": FUNCTION.format("net") + "total(1)\n"}, True),
        ("class total:\n    def __init__(self, {}): ...\n", {"new.py": "from shop import total\ntotal(1)\n"}, True),
        (FUNCTION, {"new.py": "from money import total\n\ntotal(1)\norder.total(1)\n"}, False),
        ("@command\n" + FUNCTION, {"new.py": "from shop import total\ntotal(1)\n"}, False),
        (FUNCTION + "total = wrapped(total)\n", {"new.py": "from shop import total\ntotal(1)\n"}, False),
    ],
)
def test_only_calls_that_resolve_to_a_plain_definition_are_checked(box, frame, two, breaks):
    pair = with_parameters(box, "net", "net, country", two, frame, {"shop/__init__.py": "from .cart import total\n"})
    assert [one.kind for one in pair.breaks()] == ["arguments"] * breaks


def test_a_method_call_through_self_is_checked(box):
    frame = "class Cart:\n    def total(self, {}):\n        return 1\n\n    other = 1\n"
    two = {"shop/cart.py": frame.format("net") + "\n    def f(self):\n        self.total(1)\n"}
    assert [one.parameters for one in with_parameters(box, "net", "a, b", two, frame).breaks()] == ["self, a, b"]


def test_a_constructors_parameters_are_shown_without_self(box):
    frame, two = "class A:\n    def __init__({}): ...\n", {"new.py": "from shop.cart import A\nA(1)\n"}
    assert [one.parameters for one in with_parameters(box, "self, x", "self, x, y", two, frame).breaks()] == ["x, y"]


def test_a_changed_constructor_breaks_although_another_class_keeps_its_signature(box):
    frame = "class A:\n    def __init__({}): ...\nclass B:\n    def __init__(self): ...\n"
    pair = with_parameters(box, "self", "self, db", {"new.py": "from shop.cart import A\nA()\nB()\n"}, frame)
    assert [one.name for one in pair.breaks()] == ["A"]


@pytest.mark.parametrize(
    ("start", "breaks"),
    [
        ("from shop.cart import Cart\nclass Big(Cart):\n", True),
        ("from shop.cart import Cart\nclass Big(Cart):\n    def total(self, net): ...\n", False),
        ("from shop.cart import Cart\nclass Big(Mixin, Cart):\n", False),
        ("from other import Cart\nclass Big(Cart):\n", False),
    ],
)
def test_a_call_of_an_inherited_method_is_checked(box, start, breaks):
    frame, two = (
        "class Cart:\n    def total(self, {}): ...\n",
        {"new.py": start + "    def f(self):\n        self.total(1)\n"},
    )
    assert [one.kind for one in with_parameters(box, "net", "a, b", two, frame).breaks()] == ["arguments"] * breaks
