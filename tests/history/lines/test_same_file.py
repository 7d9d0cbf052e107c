"""Which texts count as one file under two names."""

from synapse_git.history.lines import same_file

OLD = [b"a = 'x'\n", b"b = 2\n", b"}\n", b"c = 3\n", b"d = 4\n"]


def test_files_match_if_half_their_lines_with_words_match_in_any_layout():
    assert same_file.is_same(OLD, [b"  b=2;\r\n", b'a = "x"'])
    assert not same_file.is_same(OLD, [b"b = 2\n", b"}\n"])
    assert not same_file.is_same([], [])


def test_a_more_than_doubled_file_matches_only_if_growth_is_allowed():
    """To Git, such a file is a different one."""
    grown = [*OLD, *(b"more %d\n" % number for number in range(5))]
    assert same_file.is_same(OLD, grown)
    assert same_file.likeness(OLD, grown, may_grow=False) == 0


def test_matches_are_ranked_by_their_lines_and_then_by_their_names():
    files = {f"a/{number}": [b"other\n"] for number in range(50)}
    files |= {"src/half": OLD[:2], "src/most": OLD[1:], "z/name": OLD[1:]}
    assert same_file.matches("src/name", OLD, files, files.get) == ["z/name", "src/most", "src/half"]
