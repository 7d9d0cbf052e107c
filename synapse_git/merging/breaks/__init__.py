"""Find merges that Git makes without a conflict, and whose result is broken. Start reading in `finder`.

Breaks are rare, and a false alarm makes an agent change working code. So nothing is reported in doubt, as for
``order.total``, whose type is unknown. A break changes no exit status.

An outline gives a removed name as its position in a shared commit, because a hash of the name could be guessed.
"""
