"""Who wrote a change, judged from the steps of the agents' open calls."""
