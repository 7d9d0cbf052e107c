"""Read documentation and comments as plain words, to tell whether a later edit has kept them.

`kept_words` compares code by its structure. Prose has no such structure, so its words only have to stay in order.
This module does no I/O.
"""

import re
from collections.abc import Iterable, Iterator, Sequence

from synapse_git.history.lines import code_items
from synapse_git.history.lines.code_items import Token
from synapse_git.history.lines.kept_items import OPERATOR_WORDS
from synapse_git.history.lines.token_authors import Texts

COMMENT_MARK = b"#"
"""`read` puts this before each word of a comment."""

_KEYWORDS = rb"\b(?:%b|from|import|return|raise|throw|assert|async|def|class|while|elif|with)\b" % OPERATOR_WORDS
# Three words in a row, as in "Print the version", or a full stop that ends a sentence, as in "Done."
_SENTENCE = rb"(?:^|\s)(?:[A-Za-z\x80-\xff]+:? ){2}[A-Za-z\x80-\xff]+[,:]?(?:\s|$)|[^.\s]\.(?:\s|\"+$|$)"
# A row of a Markdown table: "| name | meaning |".
_TABLE_ROW = rb"\|.*\|\s*"
# An assignment, a call or subscript, a line that ends with ";" or "{", or the start of an SQL statement.
_CODE_SIGNS = rb"=|\w[(\[]|[;{]\s*$|^\s*(?:SELECT|UPDATE|DELETE) "
_NEGATIONS = (b"not", b"no", b"never", b"don't", b"without")


def is_prose(text: bytes) -> bool:
    """Guess whether a line is prose. Its comments, strings and `quoted code` are not considered.

    >>> is_prose(b"Call `load(path)` to read the file.")
    True
    >>> is_prose(b"data = load(path)  # Read the whole file.")
    False
    >>> is_prose(b"return left or right")
    False
    """
    if re.fullmatch(_TABLE_ROW, text):
        return True
    without_comments, _ = code_items.split_comment(text)
    without_strings = code_items.without_strings(without_comments.replace(b'"""', b""))
    rest = re.sub(rb"`+[^`]*`+", b"quoted", without_strings)
    if re.search(_CODE_SIGNS, rest):
        return False
    # Keywords do not count as words, or `return left or right` would pass for a sentence.
    return re.search(_SENTENCE, re.sub(_KEYWORDS, b"?", rest)) is not None


def read(texts: Texts) -> list[Token]:
    """Split lines into words, without the punctuation around them.

    A word in a comment begins with `COMMENT_MARK`, and a word after a negation ends with `!`. So a word no longer
    compares equal once somebody has commented it out or negated it.

    >>> [word.text for word in read((b"Do not retry.  # (yet)",))]
    [b'Do', b'not', b'retry!', b'#yet']
    """
    words = []
    for row, text in enumerate(texts):
        outside_comments, comments = code_items.split_comment(text)
        for mark, part in ((b"", outside_comments), (COMMENT_MARK, comments)):
            # Adding to a list makes the noun after it a plural: "Added the a parameter." becomes "Added the a and b
            # parameters." That is no correction, so drop an "s" before a full stop.
            without_plurals = re.sub(rb"s(?=\.\s)", b"", part)
            previous = b""
            for chunk in without_plurals.split():
                word = chunk.lstrip(b"\"'(").rstrip(b"\"').,:;")
                # Skip the signs that begin or end a comment.
                if word.strip(b"#/*"):
                    negation = b"!" if previous.lower() in _NEGATIONS else b""
                    words.append(Token(mark + word + negation, row))
                previous = word
    return words


def missing(words: Iterable[Token], among: Sequence[Token]) -> Iterator[Token]:
    """Yield each of ``words`` that does not occur in ``among`` after the previous word that was found there."""
    texts = [word.text for word in among]
    start = 0
    for word in words:
        try:
            start = texts.index(word.text, start) + 1
        except ValueError:
            yield word
