"""Draws schedules: the statements of two or three sessions, on a parent and a child table."""

from dataclasses import dataclass
from random import Random

STEPS = 12
TABLE_MODES = ["ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE",
               "SHARE", "SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE"]
ROW_MODES = ["KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"]
# The column of the child that refers to the parent.
REFERENCES = ["p int REFERENCES p", "p int REFERENCES p ON DELETE CASCADE", "p int REFERENCES p (code)",
              "p int REFERENCES p DEFERRABLE INITIALLY DEFERRED"]
ROWS = "INSERT INTO p VALUES (1, 1, 10), (2, 2, 20), (3, 3, 30); INSERT INTO c VALUES (1, 1, 10), (2, 2, 20)"


@dataclass(frozen=True)
class Step:
    """One statement, with what the tolerances need to know about it."""

    session: int
    kind: str
    sql: str
    table: str = ""
    mode: str = ""
    has_many_rows: bool = False
    # Whether it writes or checks the foreign key.
    is_referential: bool = False

    @property
    def covers_rows(self) -> bool:
        """Whether it locks all rows of its table."""
        return self.kind in ("ddl", "truncate") or self.kind == "table" and self.mode in TABLE_MODES[4:]


@dataclass(frozen=True)
class Schedule:
    reference: str
    steps: tuple[Step, ...]

    @property
    def tables(self) -> str:
        return ("CREATE TABLE p (id int PRIMARY KEY, code int UNIQUE, v int); "
                f"CREATE TABLE c (id int PRIMARY KEY, {self.reference}, v int); CREATE INDEX ON c (v)")


def change(random: Random, session: int, table: str) -> Step:
    key, other = random.randint(1, 3), random.randint(1, 4)
    link = "code" if table == "p" else "p"
    sql, is_referential = random.choice([
        (f"UPDATE {table} SET v = v + 1 WHERE id = {key}", False),
        (f"UPDATE {table} SET v = v * 2 WHERE id = {key}", False),
        (f"UPDATE {table} SET id = {key}, {link} = {link}, v = 5 WHERE id = {key}", False),
        (f"UPDATE {table} SET {link} = {other} WHERE id = {key}", True),
        (f"UPDATE {table} SET id = {other} WHERE id = {key}", True),
        (f"DELETE FROM {table} WHERE id = {key}", True),
    ])
    if random.random() < 0.1:
        return Step(session, "change", f"UPDATE {table} SET v = v + 1 WHERE v >= {10 * key}", table, has_many_rows=True)
    return Step(session, "change", sql, table, is_referential=is_referential)


def insert(random: Random, session: int, table: str) -> Step:
    key, link = random.randint(2, 5), random.randint(1, 5 if table == "p" else 4)
    source = random.choice([f"VALUES ({key}, {link}, 0)"] * 3 + [f"SELECT {key}, {link}, max(v) + 1 FROM {table}"])
    clause = random.choice(["", "", " ON CONFLICT DO NOTHING", f" ON CONFLICT (id) DO UPDATE SET v = {table}.v + 7"])
    sql = f"INSERT INTO {table} (id, {'code' if table == 'p' else 'p'}, v) {source}{clause}"
    return Step(session, "upsert" if "UPDATE" in clause else "insert", sql, table, is_referential=True)


def lock_rows(random: Random, session: int, table: str) -> Step:
    mode, option = random.choice(ROW_MODES), random.choice(["", "", "", " NOWAIT", " SKIP LOCKED"])
    clause, key = f"FOR {mode}{option}", random.randint(1, 3)
    if random.random() < 0.75:
        return Step(session, "rows", f"SELECT id, v FROM {table} WHERE id = {key} {clause}", table, mode)
    sql = random.choice([
        f"SELECT id FROM {table} ORDER BY id LIMIT 1 {clause}",
        f"WITH l AS (SELECT id FROM {table} ORDER BY id {clause}) SELECT max(id) FROM l",
        f"WITH l AS (SELECT id FROM {table} {clause}) SELECT count(*) FROM l WHERE id = {key}",
        f"SELECT t.id FROM {table} t JOIN (SELECT min(id) id FROM {table}) m USING (id) FOR {mode} OF t{option}",
    ])
    return Step(session, "rows", sql, table, mode, has_many_rows=True)


def lock_table(random: Random, session: int, table: str) -> Step:
    mode = random.choice(TABLE_MODES)
    return Step(session, "table", f"LOCK {table} IN {mode} MODE{random.choice(['', '', ' NOWAIT'])}", table, mode)


def ddl(random: Random, session: int, table: str) -> Step:
    if random.random() < 0.2:
        return Step(session, "truncate", "TRUNCATE c", "c")
    sql = random.choice([
        f"ALTER TABLE {table} ADD COLUMN extra{session} int",
        f"CREATE INDEX {table}_v{session} ON {table} (v)",
        f"ALTER TABLE {table} ADD CONSTRAINT small{session} CHECK (v < 35)",
    ])
    return Step(session, "ddl", sql, table)


def advisory(random: Random, session: int, _: str) -> Step:
    name = random.choice(["advisory_lock", "advisory_xact_lock", "try_advisory_xact_lock", "advisory_unlock"])
    return Step(session, "advisory", f"SELECT pg_{name}({random.randint(1, 2)})")


def read(_: Random, session: int, table: str) -> Step:
    return Step(session, "read", f"SELECT id, v FROM {table} ORDER BY id", table)


def schedule(seed: int) -> Schedule:
    """Each seed stresses some kinds of statements, so that they meet."""
    random = Random(seed)
    kinds = [change, insert, lock_rows, lock_table, ddl, advisory, read]
    weights = [usual * random.choice([0, 1, 3]) + 0.1 for usual in (4, 3, 3, 1.5, 0.6, 1, 0.5)]
    sessions, tables = range(1, random.choice([3, 4])), random.choice([["p"], ["p", "c"], ["p", "p", "c"]])
    levels = ["READ COMMITTED"] * 3 + ["REPEATABLE READ"] * (random.random() < 0.3)
    uses_savepoints = random.random() < 0.4
    # The savepoints of each open transaction.
    depths: dict[int, int] = {}
    steps: list[Step] = []
    for _ in range(STEPS + random.randint(0, 4)):
        session, chance = random.choice(sessions), random.random()
        if session not in depths and random.random() < 0.85:
            level = random.choice(levels)
            steps.append(Step(session, "begin", f"BEGIN ISOLATION LEVEL {level}", mode=level))
            depths[session] = 0
        elif session in depths and chance < 0.14:
            steps.append(Step(session, "end", "COMMIT" if chance < 0.11 else "ROLLBACK"))
            del depths[session]
            continue
        elif depths.get(session) and chance < 0.4:
            steps.append(Step(session, "back", "ROLLBACK TO s"))
            continue
        if uses_savepoints and session in depths and random.random() < 0.4:
            steps.append(Step(session, "savepoint", "SAVEPOINT s"))
            depths[session] += 1
        steps.append(random.choices(kinds, weights)[0](random, session, random.choice(tables)))
    return Schedule(random.choice(REFERENCES), tuple(steps))
