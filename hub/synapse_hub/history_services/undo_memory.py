"""Report that an undo or a redo has run out of memory, and whether it has changed a file."""

import errno
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.undo.request import MAY_HAVE_CHANGED

_ADVICE = "Free some memory, or take one folder at a time by adding: -- FOLDER"


@contextmanager
def reporting_shortage() -> Iterator[Callable[[], None]]:
    """Turn a lack of memory in the block into a `CheckoutError`. Yields a function to call before the first write."""
    may_have_written = False

    def before_writing() -> None:
        nonlocal may_have_written
        may_have_written = True

    try:
        yield before_writing
    except (MemoryError, OSError, CheckoutError) as error:
        if not _is_shortage(error):
            raise
        _release_frames(error)
        if may_have_written:
            raise CheckoutError(f"the hub ran out of memory. {MAY_HAVE_CHANGED}") from None
        raise CheckoutError(f"the hub ran out of memory. No file was changed. {_ADVICE}") from None


def _is_shortage(error: BaseException | None) -> bool:
    """Return true if the error means that memory has run out.

    Starting Git fails with ENOMEM rather than `MemoryError`, and that error may be wrapped in a `CheckoutError`.
    """
    if isinstance(error, CheckoutError):
        return _is_shortage(error.__cause__)
    if isinstance(error, OSError):
        return error.errno == errno.ENOMEM
    return isinstance(error, MemoryError)


def _release_frames(error: BaseException | None) -> None:
    """Free the local variables of the failed calls, which still hold memory that is needed to report the error."""
    while error:
        traceback.clear_frames(error.__traceback__)
        error = error.__context__
