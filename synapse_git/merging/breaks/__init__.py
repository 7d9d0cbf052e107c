"""Find "breaks": merges that Git makes without a conflict, but whose result is broken.

For example, one branch removes a function while another branch adds a call to it. Start reading in `finder`.

Breaks are rare, and a false alarm makes an agent change working code. So a doubtful case is not reported, such as a use
of ``order.total`` where the type of ``order`` is unknown. A break never changes a command's exit status.

Machines exchange summaries of their unmerged changes, called "outlines". An outline identifies a removed name by its
position in a shared commit. It does not send a hash of the name, because the name could be guessed from the hash.
"""
