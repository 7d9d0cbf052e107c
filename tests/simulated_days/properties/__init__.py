"""The properties that must hold on every simulated day.

The functions in `WATCHERS` are called after every act. The other checks are called by the steps that run the command
concerned.
"""

from tests.simulated_days.properties import (
    commands_run,
    corrections,
    good_advice,
    no_loss,
    right_pushes,
    same_order,
    true_turns,
    true_undos,
    true_writers,
    true_yeses,
    whole_blocks,
)

WATCHERS = (
    commands_run.watch,
    same_order.watch,
    true_turns.watch,
    true_undos.watch,
    true_writers.watch,
    corrections.watch,
    good_advice.watch,
    right_pushes.watch,
    whole_blocks.watch,
    true_yeses.watch,
    no_loss.watch,
)
