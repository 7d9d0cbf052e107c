"""Keep the two halves of a moved block together in an undo.

Moving a block shows as two changes (`Offer`s): one removes the block, and the other adds it elsewhere. Undoing only the
addition would lose the block. Undoing only the removal would duplicate it.
"""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from synapse_git.changes.undo.decide.file_offers import FileOffers
from synapse_git.changes.undo.request import Offer
from synapse_git.history.lines import equal_blocks


class MoveHalves:
    """The moves among the changes of ``files``. Moves that share a change count as one."""

    def __init__(self, files: Sequence[FileOffers]) -> None:
        self._files = files
        # For each change that is part of a move, all changes of that move.
        self._moves: dict[Offer, frozenset[Offer]] = {}
        offers, removed, added = [], [], []
        for file in files:
            for offer, before, after in file.texts_of_changes():
                for old_rows, new_rows in equal_blocks.changed_rows(before, after):
                    offers.append(offer)
                    removed.append(before[old_rows.start : old_rows.stop])
                    added.append(after[new_rows.start : new_rows.stop])
        # `pairs` maps each moved line from where it was removed to where it was added. A position's `run` is an index
        # into `removed` or `added`, and so into `offers` too.
        pairs = equal_blocks.pair_lines(removed, added)
        for cut, paste in {(source.run, target.run) for source, target in pairs.items()}:
            move = self._move_of(offers[cut]) | self._move_of(offers[paste])
            self._moves.update(dict.fromkeys(move, move))

    def complete(self, chosen: Iterable[Offer]) -> set[Offer]:
        """Return ``chosen``, together with the other halves of any moves among them.

        Say a function moved from a.py to b.py. Choosing its hunk in b.py, or all of b.py, also chooses its hunk in
        a.py.
        """
        result = set(chosen)
        for file in self._files:
            for offer in file.offers:
                # If a file is undone as a whole, all of its hunks count as chosen.
                if offer in self._moves and (offer in result or file.whole in result):
                    result |= self._moves[offer]
        return result

    def labelled(self, offer: Offer) -> Offer:
        """Return ``offer`` with `Offer.move` set, if it forms a move with other offers.

        `Offer.added` lists the lines that may be undone singly. It is emptied for an offer with moved lines, because
        undoing such a line alone would lose it.
        """
        move = self._moves.get(offer)
        if move is None:
            return offer
        if len(move) == 1:
            # The block has moved within this one change, so there is no other half.
            return replace(offer, added=())
        return replace(offer, move=min(half.id for half in move), added=())

    def _move_of(self, offer: Offer) -> frozenset[Offer]:
        return self._moves.get(offer, frozenset({offer}))
