"""What all stages of a landing share: branches, outcomes, stored state and Git steps."""
