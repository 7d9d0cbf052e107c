"""The former name of `PROGRAMS`, until its callers have changed."""

from synapse_git.agents.programs import PROGRAMS

CODING_AGENTS = PROGRAMS
