"""The hub: the single process on a machine that grants claims. The first client that needs the hub starts it."""
