"""The hubs' connections to PostgreSQL, behind a pooler, without a replica, and after the server has closed them."""

from contextlib import ExitStack, closing

import pytest

from synapse_hub.journal.sqlite_store import StoreError
from tests.hub.team.hosts import PROMPTLY_S, Host, origin, start_team
from tests.support import postgres
from tests.support.waiting import until
lazy from synapse_hub.journal.postgres_store import Database

pytestmark = pytest.mark.skipif(bool(postgres.MISSING), reason=postgres.MISSING)
needs_pooler = pytest.mark.skipif(not postgres.POOLER, reason="PgBouncer is not installed: apt install pgbouncer")
OTHERS = "FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"


def connected(url):
    return closing(Database(url))


@needs_pooler
def test_every_claim_is_granted_behind_a_pooler(box, tmp_path, database_server, database):
    with postgres.pooled(database_server, database) as url, Host(tmp_path, "a") as owner:
        owner.clone(origin(box))
        start_team(owner, "--journal", url)
        for number in range(20):
            owner.done("synapse-git", "claim", "-t", f"task-{number}", f"file-{number}")


@pytest.mark.slow
@pytest.mark.parametrize("is_pooled", [False, pytest.param(True, marks=needs_pooler)], ids=["direct", "pooled"])
def test_writes_that_wait_for_a_lost_replica_use_up_no_connections(is_pooled):
    with postgres.Server() as server, ExitStack() as stack:
        url = server.new()
        observer = stack.enter_context(connected(url))
        observer.run("CREATE TABLE beats AS SELECT 0 AS beat")
        writer = stack.enter_context(connected(stack.enter_context(postgres.pooled(server, url)) if is_pooled else url))
        server.set("synchronous_standby_names", "*")
        until(lambda: observer.run("SHOW synchronous_standby_names").fetchone() == ("*",), PROMPTLY_S)
        for _ in range(2):
            with pytest.raises(StoreError):
                # The server's processes do not all learn of the setting at the same moment.
                until(lambda: not writer.run("UPDATE beats SET beat = beat + 1"), PROMPTLY_S)
        until(lambda: not observer.run(f"SELECT {OTHERS} AND state = 'active'").rowcount, PROMPTLY_S)
        server.set("synchronous_standby_names", "")
        assert writer.run("UPDATE beats SET beat = beat + 1").rowcount == 1


def test_a_claim_is_granted_after_the_server_has_closed_idle_connections(box, tmp_path, database):
    with Host(tmp_path, "a") as owner, connected(database) as administrator:
        owner.clone(origin(box))
        start_team(owner, "--journal", database)
        owner.done("synapse-git", "claim", "-t", "before", "src")
        # Only the connection that appends events stays idle. The hub uses its others twice a second.
        idle = f"{OTHERS} AND query LIKE 'WITH leader%' AND state = 'idle'"
        until(lambda: administrator.run(f"SELECT pg_terminate_backend(pid) {idle}").rowcount)
        until(lambda: not administrator.run(f"SELECT {idle}").rowcount)
        owner.done("synapse-git", "claim", "-t", "after", "docs")


def test_a_transaction_does_not_go_on_over_a_new_connection(database):
    with connected(database) as writer, connected(database) as administrator:
        writer.run("CREATE TABLE numbers (number int)")
        with pytest.raises(StoreError), writer.transaction():
            writer.run("INSERT INTO numbers VALUES (1)")
            administrator.run(f"SELECT pg_terminate_backend(pid) {OTHERS}")
            until(lambda: not administrator.run(f"SELECT {OTHERS}").rowcount)
            writer.run("INSERT INTO numbers VALUES (2)")
        assert writer.run("SELECT FROM numbers").rowcount == 0
