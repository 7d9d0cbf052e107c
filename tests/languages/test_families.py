"""The table of parsed languages and the table of language families agree."""

from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES


def test_each_parsed_language_has_a_family():
    assert {parsers.family(f"file{extension}") for extension in parsers._LANGUAGES} == FAMILIES.keys()
