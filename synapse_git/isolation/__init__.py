"""One writer's checkout: HEAD plus its changes, with the project's environment. `alone` and `split` build on it."""
