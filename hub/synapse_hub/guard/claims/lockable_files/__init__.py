"""Connect the package `synapse_hub.lockable` with the hooks, and show its alerts to the user."""
