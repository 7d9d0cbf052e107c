"""The types of what the hub tells the views, and of `status --json`. Their fields are the keys of the JSON.

The hub builds them and the command line decodes them. Give a new field a default: an earlier hub does not send it.
"""
