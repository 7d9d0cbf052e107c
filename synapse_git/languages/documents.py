"""Parse a manifest in TOML, YAML, INI or XML, at a bounded cost.

An agent may have written the file, and the hub reads it. So each function raises ValueError for content that is
malformed, or that would take too much time or memory. The parsers are slow to load, and are imported on first use.
This module does no I/O.
"""

from collections.abc import Mapping
from typing import Any
lazy import configparser
lazy import tomllib
lazy from xml.etree import ElementTree as ET
lazy from xml.etree.ElementTree import Element

lazy import yaml

_MAX_CHARACTERS = 500_000
# The parsers for YAML and INI are much slower than the others.
_MAX_SLOW_CHARACTERS = 64_000
# The memory that tomllib needs for a key such as `a.b.c` grows with the square of the number of dots.
_MAX_DOTS_PER_LINE = 100
# The time that configparser needs for a line can grow with the square of its length.
_MAX_INI_LINE_CHARACTERS = 2000


def decode(content: bytes) -> str:
    return content.decode("utf-8-sig", "replace").replace("\r\n", "\n")


def load_toml(content: bytes) -> Mapping[str, Any]:
    text = _limited_text(content, _MAX_CHARACTERS)
    if any(line.count(".") > _MAX_DOTS_PER_LINE for line in text.split("\n")):
        raise ValueError("a line has too many dots")
    try:
        return tomllib.loads(text)
    except RecursionError as error:
        raise ValueError("the nesting is too deep") from error


def load_yaml(content: bytes) -> Mapping[str, Any]:
    """Return the mapping at the top, or {} if there is none. All scalars stay strings, so 1.10 differs from 1.1."""
    try:
        # BaseLoader ignores tags, and builds only strings, lists and dicts. Its C version crashes on deep nesting.
        document = yaml.load(_limited_text(content, _MAX_SLOW_CHARACTERS), yaml.BaseLoader)  # noqa: S506
    except (yaml.YAMLError, RecursionError, OverflowError) as error:
        raise ValueError(str(error)) from error
    _check_expanded_size(document)
    return document if isinstance(document, dict) else {}


def load_ini(content: bytes) -> Mapping[str, Mapping[str, str]]:
    text = _limited_text(content, _MAX_SLOW_CHARACTERS)
    if any(len(line) > _MAX_INI_LINE_CHARACTERS for line in text.split("\n")):
        raise ValueError("a line is too long")
    parser = configparser.ConfigParser(interpolation=None, strict=False, default_section="")
    try:
        parser.read_string(text)
    except configparser.Error as error:
        raise ValueError(str(error)) from error
    return {name: dict(parser[name]) for name in parser.sections()}


def load_xml(content: bytes) -> Element:
    """Return the root element. Tags are given without their namespace."""
    text = _limited_text(content, _MAX_CHARACTERS)
    if "<!ENTITY" in text or "<!ATTLIST" in text:
        raise ValueError("entities and default attributes can expand to any size")
    try:
        root = ET.fromstring(text)  # noqa: S314
    except ET.ParseError as error:
        raise ValueError(str(error)) from error
    for element in root.iter():
        element.tag = element.tag.rpartition("}")[2]
    return root


def _limited_text(content: bytes, max_characters: int) -> str:
    text = decode(content)
    if len(text) > max_characters:
        raise ValueError("the file is too large")
    return text


def _check_expanded_size(document: object) -> None:
    """Raise ValueError if YAML's aliases repeat values so often that a walk over ``document`` would take too long."""
    size, waiting = 0, [document]
    while waiting:
        value = waiting.pop()
        if isinstance(value, dict):
            waiting += [*value, *value.values()]
        elif isinstance(value, list):
            waiting += value
        size += len(value) if isinstance(value, str | list | dict) else 0
        if size > _MAX_CHARACTERS:
            raise ValueError("the aliases expand to too much")
