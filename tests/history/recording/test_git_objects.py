"""Reading objects through one ``git cat-file``."""

from contextlib import closing

from synapse_git.repo.git_objects import GitObjects


def test_many_objects_are_read_past_missing_and_large_ones(box, repo):
    texts = [f"{number}\n" * (5000 if number % 40 == 7 else 900) for number in range(120)]
    for number, text in enumerate(texts):
        box.write(f"f{number}", text)
    ids = box.done("git", "hash-object", "-w", *(f"f{number}" for number in range(120))).split()
    expected = {one: text.encode() if len(text) <= 4000 else None for one, text in zip(ids, texts, strict=True)}
    with closing(GitObjects(f"{box.cwd}/.git")) as objects:
        assert objects.read_all([*ids[:3], "1" * 40, *ids[3:]], 4000) == expected | {"1" * 40: None}
        assert objects.read(ids[7], 1 << 20) == texts[7].encode()
