"""Give a context variable a value for the length of a ``with`` block."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar


@contextmanager
def using[Value](variable: ContextVar[Value], value: Value) -> Iterator[None]:
    """Set ``variable`` to ``value`` during the block, and then restore its earlier value."""
    token = variable.set(value)
    try:
        yield
    finally:
        variable.reset(token)
