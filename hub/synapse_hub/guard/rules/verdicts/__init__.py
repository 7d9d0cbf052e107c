"""From facts to allow, ask or deny, with the reason and the advice."""
