"""List the user's unread messages from other machines among the items that need the user's attention."""

from collections.abc import Iterable

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.base import texts
from synapse_git.protocol.items import Item, Kind
from synapse_git.views import marks
from synapse_hub.core.messages import Message


def items(unread: Iterable[Message], clock_ahead: float, repository: str) -> list[Item]:
    """Return one item for each colleague with unread messages, showing the start of the newest message.

    The item disappears when the inbox is read.

    Args:
        unread: the messages, oldest first.
        clock_ahead: the seconds to add to a message's time, which is by the hub's own clock, to get a Unix time.
        repository: the repository under which to list the items, since a message belongs to no repository.
    """
    by_sender: dict[str, list[Message]] = {}
    for message in unread:
        if _is_on_another_machine(message.sent.sender):
            by_sender.setdefault(message.sent.sender, []).append(message)
    sender_items = []
    for sender, messages in by_sender.items():
        newest = messages[-1]
        key = marks.key("message", newest.seq)
        text = f"{texts.safe(sender)} sent you {texts.count(len(messages), 'message')}"
        start = agent_tasks.summary(newest.sent.body, agent_tasks.MAX_ANSWER_CHARACTERS)
        advice = "To read: synapse-git inbox"
        at = newest.sent.at + clock_ahead
        sender_items.append(Item(Kind.MESSAGE, key, at, repository, "", text, advice, detail=f'"{start}"'))
    return sender_items


def _is_on_another_machine(sender: str) -> bool:
    # A sender on another machine is called MACHINE/NAME. A local subagent has a slash too, as in SESSION/NAME.
    # `is_session` is true for such a name, because it looks only at the part before the slash.
    return "/" in sender and not agent_names.is_session(sender)
