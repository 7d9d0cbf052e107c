"""The types of the hub's JSON replies to the status views, and of the output of `status --json`.

The hub (our background server) builds them, and the command line decodes them. Their fields are the keys of the JSON.
Give each new field a default, because an older hub does not send it.
"""
