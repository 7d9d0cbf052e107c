"""The seeds that the test suite plays, and the options for each."""

from tests.simulated_days.play import play
from tests.simulated_days.steps import approvals, background, overlaps, updates

SEEDS = (1, 7, 15, 29, 199, 304, 559, 733, 839)
# An ordinary and a varied day, and how many of their steps are played.
SHORT_DAYS = {18: 18, 155: 24}
# Steps that wait, or that start another agent, are slow. Only these ordinary days play some of them.
PLANNED_DAYS = {
    2: (overlaps.write_at_once, overlaps.fail_in_a_patch, background.commit_in_the_background),
    6: (approvals.sweep_up_an_idle_agents_work, approvals.withdraw_a_pushed_draft),
    12: (updates.pull_beside_a_working_agent, updates.land_the_upstream_beneath_work),
}


def play_fixed(seed, directory):
    if seed in SHORT_DAYS:
        return play(seed, directory, steps=SHORT_DAYS[seed], without=(approvals, background, overlaps, updates))
    if seed in PLANNED_DAYS:
        return play(seed, directory, plan=PLANNED_DAYS[seed])
    assert seed in SEEDS
    return play(seed, directory, basic=True)
