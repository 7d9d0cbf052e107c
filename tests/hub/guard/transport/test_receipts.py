"""An agent's next hook waits until the previous answer is recorded, however that answer travelled."""

import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from synapse_hub.guard.transport.receipts import Receipt


@pytest.fixture
def receipt():
    return Receipt()


@pytest.fixture
def pool():
    with ThreadPoolExecutor() as pool:
        yield pool


@pytest.mark.parametrize("is_delivered", [False, True])
def test_the_next_hook_waits_for_a_retry_on_the_socket(receipt, pool, is_delivered):
    recorded = []
    receipt.on_delivery(lambda: recorded.append("news"))
    receipt.close(delivered=False)
    next_hook = pool.submit(receipt.wait, 60)
    assert wait([next_hook], 0.1).not_done
    if is_delivered:
        receipt.close(delivered=True)
    else:
        receipt.cancel()
    next_hook.result(30)
    assert recorded == (["news"] if is_delivered else [])


def test_the_next_hook_does_not_wait_for_a_failed_answer_with_nothing_to_record(receipt, pool):
    receipt.close(delivered=False)
    assert wait([pool.submit(receipt.wait, 60)], 30).done


def test_the_wait_for_a_retry_times_out(receipt, pool):
    receipt.on_delivery(lambda: None)
    receipt.close(delivered=False)
    done = wait([pool.submit(receipt.wait, 0.01)], 30).done
    receipt.cancel()
    assert done


def test_an_answer_delivered_twice_is_recorded_once_and_pending_until_then(receipt, pool):
    recording = threading.Barrier(2, timeout=30)
    recorded = []

    def record():
        recording.wait()
        recorded.append("news")
        recording.wait()

    receipt.on_delivery(record)
    attempts = [pool.submit(receipt.close, delivered=True) for _ in range(2)]
    recording.wait()
    was_pending = receipt.has_actions()
    recording.wait()
    wait(attempts)
    assert was_pending
    assert recorded == ["news"]
