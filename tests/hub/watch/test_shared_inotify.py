"""Checkouts share one inotify instance, and each still gets exactly its own events."""

from contextlib import ExitStack, closing

import pytest

flags = pytest.importorskip("inotify_simple").flags
shared_inotify = pytest.importorskip("synapse_hub.watch.shared_inotify")


@pytest.fixture
def subscribe():
    with ExitStack() as subscriptions:

        def watching(*directories):
            subscription = subscriptions.enter_context(closing(shared_inotify.Subscription(flags.CREATE, lambda: None)))
            for directory in directories:
                directory.mkdir(exist_ok=True)
                subscription.add_watch(str(directory))
            return subscription

        yield watching


def names(subscription):
    return [event.name for event in subscription.read()]


def test_a_directory_stays_watched_until_its_last_subscriber_leaves(tmp_path, subscribe):
    first, second, elsewhere = subscribe(tmp_path / "a"), subscribe(tmp_path / "a"), subscribe(tmp_path / "b")
    (tmp_path / "a/both").touch()
    assert (names(first), names(second), names(elsewhere)) == (["both"], ["both"], [])
    first.close()
    (tmp_path / "a/later").touch()
    assert (names(first), names(second)) == ([], ["later"])


def test_a_watch_that_is_removed_while_another_adds_it_is_added_again(tmp_path, subscribe, monkeypatch):
    leaving = subscribe(tmp_path)
    kernel = leaving._instance._inotify
    add_watch = kernel.add_watch

    def add_while_the_other_leaves(*arguments):
        watch = add_watch(*arguments)
        leaving.close()
        return watch

    monkeypatch.setattr(kernel, "add_watch", add_while_the_other_leaves)
    staying = subscribe(tmp_path)
    (tmp_path / "new").touch()
    assert names(staying) == ["new"]


def test_one_checkouts_queue_overflow_does_not_affect_another(tmp_path, subscribe, monkeypatch):
    monkeypatch.setattr(shared_inotify, "MAX_QUEUED", 5)
    flooded, calm = subscribe(tmp_path / "a"), subscribe(tmp_path / "b")
    (tmp_path / "b/one").touch()
    for number in range(10):
        (tmp_path / f"a/{number}").touch()
    assert flooded.read()[0].mask == flags.Q_OVERFLOW
    assert names(calm) == ["one"]
