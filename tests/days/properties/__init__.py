"""The six properties, one in each file. `WATCHERS` see every act; the steps that type a command call the others."""

from tests.days.properties import commands_run, no_loss, right_pushes, true_turns

WATCHERS = (commands_run.watch, true_turns.watch, right_pushes.watch, no_loss.watch)
