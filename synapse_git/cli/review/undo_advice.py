"""The commands that `undo` suggests. Each keeps the caller's options, and names the files that its message is about."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.changes.work.checkout_work import Work, by, matches
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command_lines import CommandLine
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import YOU

Row = Mapping[str, Any]
"""One file or place in the hub's answer."""


class UndoAdvice(NamedTuple):
    """``typed``: the caller's command. ``pathspecs``: its paths, relative to the root of ``work``."""

    context: Context
    work: Work
    writer: str
    typed: CommandLine
    pathspecs: Sequence[str]
    has_ranges: bool

    def for_turn(self, number: int) -> CommandLine:
        """The caller's command for another turn."""
        return self.typed._replace(words=self._undo_words(self.writer, "--turn", str(number)))

    def for_doubtful(self, places: Sequence[Row], turns: Sequence[int]) -> list[str]:
        """How to see and take the doubtful changes that were left. The turn has its number: ``--last`` moves on."""
        paths = self._files(places)
        options = [*_turn_options(turns), "--with-doubtful"]
        command = self._undo_in(paths, self.writer, *options)
        if work_access.acting_agent(self.context):
            return [f"Leave those as they are. The user can undo them too: {command}"]
        if "--committed" in self.typed.words:
            return [f"To undo them too: {command}"]
        diff = work_access.for_files(self.context, self.work, ["diff", places[0]["writers"][0]], paths)
        return [f"To see them: {diff}", f"To undo them too: {command}"]

    def for_adopted(self, places: Sequence[Row], turns: Sequence[int]) -> str:
        """How the person can take the adopted changes that an agent has to leave."""
        words = self._undo_words(self.writer, *_turn_options(turns))
        command = work_access.for_files(self.context, self.work, words, self._files(places))
        return f"The user can undo all of those: {work_access.for_user(self.context, self.work, command)}"

    def for_committed(self, places: Sequence[Row], turns: Sequence[int], *, is_refused: bool) -> str:
        """How to take what was left because it is committed."""
        words = self._undo_words(self.writer, *_turn_options(turns), "--committed")
        if "--with-doubtful" in self.typed.words:
            words.append("--with-doubtful")
        command = self.typed._replace(words=words)
        if self.has_ranges and not is_refused:  # those lines are undone, and others have their numbers now
            whole = self._files(places)
            command = work_access.for_files(self.context, self.work, words, whole)
        return f"To take out what is committed too, without changing any commit: {command}"

    def ways_out(self, left: Sequence[Row], turns: Sequence[int], *, is_part: bool) -> list[str]:
        """What to do about a refusal. The way that loses nothing comes first. ``is_part``: hunks were chosen."""
        tied = [place for place in left if place["why"] == "built_on"]
        ways = []
        if tied:
            ways.append(self._by_hand(turns))
        if doubtful := [place for place in left if place["why"] == "doubtful"]:
            ways.append(self._with_doubtful(left, doubtful, turns))
        if is_part and any(self.writer in place["writers"] and not place["turns"] for place in tied):
            ways.append("Or also choose the changes at those places.")
        builders = sorted(_writers(tied) - _writers(doubtful) - {self.writer})
        if builders and not work_access.acting_agent(self.context):
            ways.append(self._builders_first(tied, builders, is_turn=bool(turns)))
        tied_to_turns = [place for place in tied if place.get("turns")]
        if turns and tied_to_turns:
            ways.append(self._with_later_turns(tied_to_turns, turns[0]))
        if rewritten := [place for place in left if place["why"] == "written_again"]:
            paths = self._files(rewritten)
            command = self._undo_in(paths, self.writer)
            ways.append(f"To undo the changes of all its turns in {output.listed(paths)}: {command}")
        if not self.has_ranges:
            ways.append("To undo only other files, name them: -- PATH")
        if any(place["line"] for place in tied):
            forced = self.typed.adding("--force")
            ways.append(f"To undo it anyway, which may break or remove the other changes at those places: {forced}")
        return ways

    def _with_doubtful(self, left: Sequence[Row], doubtful: Sequence[Row], turns: Sequence[int]) -> str:
        """The undo together with the doubtful changes in its way. Files that have only other such changes stay."""
        options = [*_turn_options(turns), "--with-doubtful"]
        needed = set(self._files([place for place in left if place["why"] != "doubtful"]))
        for file in self.work.files(self.pathspecs):
            if any(map(by(self.writer), file.owners)):
                needed.add(file.path)
        taken = self._files(doubtful)
        command = str(self.typed._replace(words=self._undo_words(self.writer, *options)))
        # Committed changes have no owners, so their files are not known here.
        can_name_files = not self.has_ranges and "--committed" not in self.typed.words
        if can_name_files and not needed.issuperset(taken):
            taken = sorted(needed.intersection(taken))
            command = self._undo_in(sorted(needed), self.writer, *options)
        files = output.listed(taken)
        if work_access.acting_agent(self.context):
            return f"The user can undo it together with the changes in {files} that may be theirs: {command}"
        return f"To undo it together with the changes in {files} that may be yours: {command}"

    def _by_hand(self, turns: Sequence[int]) -> str:
        diff = self.typed._replace(words=["diff", self.writer])
        if self.has_ranges:  # `diff` takes no lines
            diff = work_access.for_files(self.context, self.work, diff.words, self.pathspecs)
        if len(turns) == 1:
            diff = diff.adding("--turn", str(turns[0]))
        return f"To keep the other changes, take these out by hand. To see them: {diff}"

    def _builders_first(self, tied: Sequence[Row], builders: Sequence[str], *, is_turn: bool) -> str:
        from synapse_git.changes.undo import planning as undo_plan  # slow to load, and only the hub needs it otherwise

        path = repo_paths.from_wire(tied[0]["path"])
        if not is_turn and (newest := undo_plan.newest_of_circle(self.work, self.writer, builders, path)):
            paths = self._files(tied)
            command = self._undo_in(paths, newest, "--last")
            files = output.listed(paths)
            return f"Their changes depend on each other. Undo their turns in {files}, the newest first: {command}"
        losses, commands = [], []
        for name in undo_plan.newest_first(self.work, builders, path):
            paths = self._files([place for place in tied if name in place["writers"]])
            commands.append(self._undo_in(paths, name))
            if name == YOU:
                losses.append(f"all your own edits in {output.listed(paths)}")
            elif name.endswith(f" or {YOU}"):
                losses.append(f"the changes in {output.listed(paths)} that may be your own")
            else:
                losses.append(f"all of {texts.said(name)}'s changes in {output.listed(paths)}")
        return f"Or discard {' and '.join(losses)}, and then try again: {' && '.join(commands)}"

    def _with_later_turns(self, tied: Sequence[Row], first: int) -> str:
        paths = self._files(tied)
        if not all(matches(path, self.pathspecs) for path in paths):
            # Outside the caller's paths, the chosen turn is to stay.
            first = min(min(place["turns"]) for place in tied)
        command = self._undo_in(paths, self.writer, "--since", str(first))
        return f"Or undo turn {first} and all later ones in {output.listed(paths)}, and then try again: {command}"

    def _files(self, places: Sequence[Row]) -> list[str]:
        return work_access.with_both_names(self.work, {repo_paths.from_wire(place["path"]) for place in places})

    def _undo_in(self, paths: Sequence[str], writer: str, *options: str) -> str:
        return str(work_access.for_files(self.context, self.work, self._undo_words(writer, *options), paths))

    def _undo_words(self, writer: str, *options: str) -> list[str]:
        """``--force`` is not passed on: the caller gave it for other changes."""
        words = ["undo", writer, *options]
        if "--committed" in self.typed.words and {"--turn", "--since"}.intersection(options):
            words.append("--committed")
        for option in ("--patch", "--dry-run"):
            if option in self.typed.words:
                words.append(option)
        return words


def _writers(places: Sequence[Row]) -> set[str]:
    return {name for place in places for name in place["writers"]}


def _turn_options(turns: Sequence[int]) -> list[str]:
    if not turns:
        return []
    return ["--turn" if len(turns) == 1 else "--since", str(turns[0])]
