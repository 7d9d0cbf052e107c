"""Copy a checkout's ignored files, such as dependencies and ``.env``, to another directory."""
