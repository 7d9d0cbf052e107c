"""Keep records of running tool calls, and detect the end of a call when no hook reports it."""
