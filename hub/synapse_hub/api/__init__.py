"""The hub's HTTP layer: listeners, routes, and the translation of requests into calls of `synapse_hub.service`.

`app.py` has the table of routes.
"""
