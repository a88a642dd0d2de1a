"""Rebuilds a table from its change stream, while rows change and servers of a cluster are restarted.
Then four processes read the table through partitions.

The script prints `restart` when the writers are under way, and goes on after a line on standard
input. The reader sends one query: the client resumes it by itself.
"""

import itertools
import math
import multiprocessing
import queue
import random
import sys
import threading

import offline  # noqa: F401
from google.api_core import exceptions
from google.cloud import spanner
from google.cloud.spanner_v1.database import BatchSnapshot

SEED = 1
ROWS = 5_000
# The number of records between restarts, and the maximum time to wait for one in seconds.
STEP = 30
PATIENCE = 120
SCHEMA = [
    "CREATE TABLE parcels (id INT64 NOT NULL, n INT64) PRIMARY KEY (id)",
    "CREATE CHANGE STREAM moves FOR parcels",
]
CHANGES = [
    "INSERT OR UPDATE INTO parcels (id, n) VALUES ({a}, 0)",
    "UPDATE parcels SET n = n + 1 WHERE id IN ({a}, {b})",
    "DELETE FROM parcels WHERE id = {b}",
]
ALL = "SELECT id, n FROM parcels"


def connect():
    return spanner.Client(project="test").instance("default").database("post", ddl_statements=SCHEMA)


def write(database, seed, failures):
    draw = random.Random(seed)
    while True:
        sql = draw.choice(CHANGES).format(a=draw.randrange(ROWS), b=draw.randrange(ROWS))
        try:
            database.run_in_transaction(
                lambda txn, sql=sql: txn.execute_update(sql), timeout_secs=math.inf)
        except exceptions.Unknown:
            pass  # the stream shows whether it has committed
        except exceptions.GoogleAPIError as error:
            return failures.put(error)


def follow(database, start, records):
    def read(token):
        with database.snapshot() as snapshot:
            sql = f"SELECT ChangeRecord FROM READ_moves('{start.rfc3339()}', NULL, {token}, 500)"
            yield from (row[0][0] for row in snapshot.execute_sql(sql))

    try:
        (_, _, [(_, _, [(token, _)])]), = read("NULL")
        for changes, _, _ in read(repr(token)):
            for record in changes:
                records.put(record)
    except exceptions.GoogleAPIError as error:
        records.put(error)


def replay(database, records, table, count):
    """Applies at least `count` records, and compares the result with the table at their time."""
    for done in itertools.count(1):
        record = records.get(timeout=PATIENCE)
        if isinstance(record, Exception):
            raise record
        at, is_last, mods, kind = record[0], record[3], record[6], record[7]
        for key, new, old in mods:
            before = table.pop(int(key["id"]), None)
            assert before == (None if kind == "INSERT" else int(old["n"])), (before, record)
            if kind != "DELETE":
                table[int(key["id"])] = int(new["n"])
        if done >= count and is_last:
            with database.snapshot(read_timestamp=at) as snapshot:
                # Another transaction may have the same timestamp.
                if dict(snapshot.execute_sql(ALL)) == table:
                    return
            assert done < count + 10, "the records do not give the table"


def read_partition(job):
    snapshot, batch = job
    return list(BatchSnapshot.from_dict(connect(), snapshot).process(batch))


def read_partitions(database):
    snapshot = database.batch_snapshot()
    batches = list(snapshot.generate_query_batches(ALL))
    assert len(batches) >= 4, len(batches)
    with multiprocessing.get_context("spawn").Pool(4) as pool:
        parts = pool.map(read_partition, [(snapshot.to_dict(), batch) for batch in batches], 1)
    rows = list(itertools.chain.from_iterable(parts))
    assert rows == list(snapshot.execute_sql(ALL + " ORDER BY id"))


def main():
    sys.stderr = sys.stdout  # the test reads only this
    database = connect()
    database.create().result(30)
    with database.batch() as batch:
        batch.insert("parcels", ["id", "n"], [(id, 0) for id in range(ROWS)])
    records, table = queue.Queue(), {}
    threading.Thread(target=follow, args=(database, batch.committed, records), daemon=True).start()
    for seed in range(SEED, SEED + 2):
        threading.Thread(target=write, args=(database, seed, records), daemon=True).start()
    for _ in range(int(sys.argv[1])):
        replay(database, records, table, records.qsize() + STEP)
        print("restart", flush=True)
        sys.stdin.readline()
    replay(database, records, table, records.qsize() + STEP)
    read_partitions(database)
    print("done")


if __name__ == "__main__":
    main()
