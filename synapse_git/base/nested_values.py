"""Look up a value in a parsed JSON or TOML document of unknown shape."""


def get(document: object, *keys: str) -> object:
    """Return the value under these nested keys, or None if there is none.

    >>> get({"a": {"b": 1}}, "a", "b"), get({"a": 1}, "a", "b")
    (1, None)
    """
    for key in keys:
        document = document.get(key) if isinstance(document, dict) else None
    return document
