"""The tests of psycopg 3, psycopg2 and asyncpg; see run.py. Usage: drivers.py psycopg|psycopg2|asyncpg"""

import asyncio
import io
import re
import sys
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import AbstractContextManager, closing, contextmanager
from itertools import count
from pathlib import Path
from typing import Any

import asyncpg
import psycopg
import psycopg2.extras
import psycopg2.pool
import psycopg_pool
from psycopg.types.json import JsonbBinaryDumper, JsonbDumper

Rows = list[tuple[Any, ...]]
SLEEP = "SELECT pg_sleep(3600)"
ENDLESS = "SELECT a FROM generate_series(1, 100000) a, generate_series(1, 100000) b"


class Driver:
    """A pool with one connection, which is in the mode autocommit. Parameters are written as %s."""

    error: type[Exception]
    # The errors of a connection that the server has closed.
    lost: tuple[type[Exception], ...]
    # The values that `binary` can have.
    formats: tuple[bool, ...]
    binary = False
    connection: Any

    def run(self, sql: str, *values: object) -> Rows:
        cursor = self.connection.cursor()
        cursor.execute(sql, values or None)
        return cursor.fetchall() if cursor.description else []

    def transaction(self) -> AbstractContextManager[object]:
        """A transaction, or a savepoint inside one."""
        raise NotImplementedError

    def renew(self) -> None:
        """Returns the connection to the pool, and takes one."""
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError

    def state(self, error: Any) -> str:
        return error.diag.sqlstate

    def position(self, error: Any) -> str:
        return error.diag.statement_position

    def is_cancellation(self, error: BaseException) -> bool:
        return self.state(error) == "57014"

    def cancel_sleep(self) -> None:
        """Cancels a query without rows, and raises the error."""
        with ThreadPoolExecutor() as threads:
            query = threads.submit(self.run, SLEEP)
            # A request that comes before the query has no effect.
            while not wait([query], timeout=0.05).done:
                self.connection.cancel()
        query.result()

    def cancel_rows(self) -> None:
        """Cancels after the first row, and raises the error."""
        raise NotImplementedError


class PsycopgDriver(Driver):
    error = psycopg.Error
    lost = (psycopg.OperationalError,)
    formats = (False, True)

    def __init__(self) -> None:
        psycopg.adapters.register_dumper(dict, JsonbDumper)
        psycopg.adapters.register_dumper(dict, JsonbBinaryDumper)
        self.pool = psycopg_pool.ConnectionPool(min_size=1, kwargs={"autocommit": True}, open=True)
        self.connection = self.pool.getconn()

    def run(self, sql: str, *values: object) -> Rows:
        sql = sql.replace("%s", "%b" if self.binary else "%t")
        cursor = self.connection.execute(sql, values, binary=self.binary)
        return cursor.fetchall() if cursor.description else []

    def transaction(self) -> AbstractContextManager[object]:
        return self.connection.transaction()

    def renew(self) -> None:
        self.pool.putconn(self.connection)
        self.connection = self.pool.getconn()

    def close(self) -> None:
        self.pool.putconn(self.connection)
        self.pool.close()

    def cancel_rows(self) -> None:
        for index, _ in enumerate(self.connection.cursor().stream(ENDLESS)):
            if index == 0:
                self.connection.cancel()


class Psycopg2Driver(Driver):
    error = psycopg2.Error
    lost = (psycopg2.OperationalError,)
    formats = (False,)

    def __init__(self) -> None:
        psycopg2.extensions.register_adapter(dict, psycopg2.extras.Json)
        self.pool = psycopg2.pool.SimpleConnectionPool(1, 1, "")
        self.connection = self.pool.getconn()
        self.connection.autocommit = True

    @contextmanager
    def transaction(self) -> Iterator[None]:
        if self.connection.info.transaction_status == psycopg2.extensions.TRANSACTION_STATUS_IDLE:
            with self.connection:
                yield
            return
        self.run("SAVEPOINT s")
        try:
            yield
        except psycopg2.Error:
            self.run("ROLLBACK TO s")
            raise

    def renew(self) -> None:
        self.pool.putconn(self.connection)
        self.connection = self.pool.getconn()
        self.connection.autocommit = True

    def close(self) -> None:
        self.pool.closeall()

    def cancel_rows(self) -> None:
        cancel = self.connection.cancel

        class Sink(io.BytesIO):
            def write(self, data: Any) -> int:
                if self.tell() == 0:
                    cancel()
                return super().write(data)

        self.connection.cursor().copy_expert(f"COPY ({ENDLESS}) TO STDOUT", Sink())


class AsyncpgDriver(Driver):
    error = asyncpg.PostgresError
    lost = (asyncpg.PostgresConnectionError, asyncpg.InterfaceError, ConnectionError)
    formats = (True,)

    def __init__(self) -> None:
        self.loop = asyncio.new_event_loop()
        self.wait = self.loop.run_until_complete
        self.pool = self.wait(asyncpg.create_pool(min_size=1, max_size=1, loop=self.loop))
        self.connection = self.wait(self.pool.acquire())

    def run(self, sql: str, *values: object) -> Rows:
        numbers = count(1)
        sql = re.sub("%s", lambda _: f"${next(numbers)}", sql)
        return [tuple(row) for row in self.wait(self.connection.fetch(sql, *values))]

    @contextmanager
    def transaction(self) -> Iterator[None]:
        transaction = self.connection.transaction()
        self.wait(transaction.start())
        try:
            yield
        except asyncpg.PostgresError:
            self.wait(transaction.rollback())
            raise
        self.wait(transaction.commit())

    def renew(self) -> None:
        self.wait(self.pool.release(self.connection))
        self.connection = self.wait(self.pool.acquire())

    def close(self) -> None:
        self.wait(self.pool.release(self.connection))
        self.wait(self.pool.close())
        self.loop.close()

    def state(self, error: Any) -> str:
        return error.sqlstate

    def position(self, error: Any) -> str:
        return error.position

    def is_cancellation(self, error: BaseException) -> bool:
        # asyncpg hides the server's error. The next statement waits until that has arrived.
        return isinstance(error, TimeoutError | asyncio.CancelledError)

    def cancel_sleep(self) -> None:
        self.wait(self.connection.execute(SLEEP, timeout=0.5))

    def cancel_rows(self) -> None:
        async def sink(_: bytes) -> None:
            task.cancel()

        task = self.loop.create_task(self.connection.copy_from_query(ENDLESS, output=sink))
        self.wait(task)


class Tests(unittest.TestCase):
    connect: Callable[[], Driver]

    def setUp(self) -> None:
        self.db = self.enterContext(closing(self.connect()))
        self.other = self.enterContext(closing(self.connect()))

    def test_1_values(self) -> None:
        self.assertEqual(self.db.run("SELECT 1"), [(1,)])
        for line in Path(__file__).with_name("values.txt").read_text("utf-8").splitlines():
            kind, text = line.split("|")
            for binary in self.db.formats:
                with self.subTest(kind=kind, binary=binary):
                    self.db.binary = binary
                    [(value,)] = self.db.run(f"SELECT (%s)::text::{kind}", text)
                    self.assertEqual(self.db.run(f"SELECT (%s)::{kind}::text", value), [(text,)])

    def test_2_generated_keys(self) -> None:
        rows = self.db.run("INSERT INTO keys (name) VALUES (%s), (%s), (%s) RETURNING id, name", "c", "a", "b")
        self.assertEqual(rows, [(1, "c"), (2, "a"), (3, "b")])
        self.assertEqual(self.db.run("SELECT id, name FROM keys ORDER BY id"), rows)

    def test_3_commit(self) -> None:
        with self.db.transaction():
            self.db.run("INSERT INTO commits VALUES (%s)", 1)
            self.assertEqual(self.other.run("SELECT n FROM commits"), [])
        self.assertEqual(self.other.run("SELECT n FROM commits"), [(1,)])

    def test_4_savepoint(self) -> None:
        insert = "INSERT INTO uniques VALUES (%s)"
        with self.db.transaction():
            self.db.run(insert, 1)
            with self.assertRaises(self.db.error) as caught, self.db.transaction():
                self.db.run(insert, 2)
                self.db.run(insert, 1)
            self.assertEqual(self.db.state(caught.exception), "23505")
            self.db.run(insert, 3)
        self.assertEqual(self.other.run("SELECT n FROM uniques ORDER BY n"), [(1,), (3,)])

    def test_5_misspelled_column(self) -> None:
        with self.assertRaises(self.db.error) as caught:
            self.db.run("SELECT 'é', nmae FROM keys WHERE id = %s", 1)
        self.assertEqual((self.db.state(caught.exception), self.db.position(caught.exception)), ("42703", "13"))
        self.assertEqual(self.db.run("SELECT 1"), [(1,)])

    def test_6_increments(self) -> None:
        def increment(db: Driver) -> None:
            done = 0
            while done < 50:
                try:
                    with db.transaction():
                        db.run("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
                        [(n,)] = db.run("SELECT n FROM counter WHERE id = 1")
                        db.run("UPDATE counter SET n = %s WHERE id = 1", n + 1)
                    done += 1
                except db.error as error:
                    self.assertEqual(db.state(error), "40001")

        with ThreadPoolExecutor() as threads:
            list(threads.map(increment, [self.db, self.other]))
        self.assertEqual(self.db.run("SELECT n FROM counter"), [(100,)])

    def test_7_cancel(self) -> None:
        for cancel in (self.db.cancel_sleep, self.db.cancel_rows):
            with self.assertRaises((self.db.error, TimeoutError, asyncio.CancelledError)) as caught:
                cancel()
            self.assertTrue(self.db.is_cancellation(caught.exception), caught.exception)
            self.assertEqual(self.db.run("SELECT 1"), [(1,)])

    def test_8_added_column(self) -> None:
        select = "SELECT * FROM growing WHERE a = %s"
        # psycopg 3 prepares a statement at its sixth run.
        for _ in range(7):
            self.assertEqual(self.db.run(select, 1), [(1,)])
        self.other.run("ALTER TABLE growing ADD COLUMN b integer DEFAULT 2")
        if isinstance(self.db, PsycopgDriver):
            # It does not prepare again by itself, but forgets its statements after a rollback.
            with self.assertRaises(psycopg.errors.FeatureNotSupported), self.db.transaction():
                self.db.run(select, 1)
        self.assertEqual(self.db.run(select, 1), [(1, 2)])

    def test_9_restart(self) -> None:
        self.db.run("INSERT INTO survivors VALUES (1)")
        print("restart", flush=True)
        self.assertEqual(sys.stdin.readline(), "ready\n")
        for db in (self.db, self.other):
            with self.assertRaises(db.lost):
                db.run("SELECT 1")
            db.renew()
        self.db.run("INSERT INTO survivors VALUES (2)")
        self.assertEqual(self.other.run("SELECT n FROM survivors ORDER BY n"), [(1,), (2,)])


if __name__ == "__main__":
    Tests.connect = {"psycopg": PsycopgDriver, "psycopg2": Psycopg2Driver, "asyncpg": AsyncpgDriver}[sys.argv.pop(1)]
    unittest.main(verbosity=2)
