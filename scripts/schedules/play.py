"""Plays a schedule on one system, and records who waits and what each statement answers."""

import select
import time
from dataclasses import dataclass, field

from draw import ROWS, Schedule, Step
from servers import Address, Answer, Connection

SESSIONS = (1, 2, 3)
SETTLES_WITHIN = 10
BROKEN = {
    "a child has no parent": "SELECT id FROM c WHERE NOT EXISTS (SELECT FROM p WHERE p.{key} = c.p)",
    "a unique value occurs twice": "SELECT code + 0 FROM p GROUP BY 1 HAVING count(*) > 1",
}


class Stuck(Exception):
    """A statement neither answers nor waits outside a cycle, or the run has left a wrong state."""


@dataclass
class Moment:
    """The state once a step has settled."""

    step: Step
    # The statements that were running, each with its answer or with the sessions that block it.
    running: dict[int, Step] = field(default_factory=dict)
    answers: dict[int, Answer] = field(default_factory=dict)
    blockers: dict[int, set[int]] = field(default_factory=dict)

    def outcome(self, session: int) -> str:
        return str(self.answers.get(session, "waits"))


@dataclass
class Run:
    moments: list[Moment]
    tables: tuple[str, ...]


def has_cycle(blockers: dict[int, set[int]]) -> bool:
    left = set(blockers)
    while free := {session for session in left if not blockers[session] & left}:
        left -= free
    return bool(left)


class Stage:
    """A database with three sessions, and one that watches them."""

    def __init__(self, addresses: list[Address], name: str, is_postgres: bool) -> None:
        admin = Connection(addresses[0], "postgres")
        admin.run(f"CREATE DATABASE {name}")
        admin.run(f"ALTER DATABASE {name} SET default_transaction_isolation = 'read committed'")
        admin.close()
        self.watcher = Connection(addresses[0], name)
        self.sessions = {number: Connection(addresses[number % len(addresses)], name) for number in SESSIONS}
        for connection in self.sessions.values():
            # PostgreSQL looks only once. After so short a time, its victim is the newest waiter too.
            connection.ask(f"SET deadlock_timeout = {1 if is_postgres else 20}")
        self.spreads, self.tables = len(addresses) > 1, ""
        self.running: dict[int, Step] = {}

    def close(self) -> None:
        for connection in [self.watcher, *self.sessions.values()]:
            connection.close()

    def prepare(self, schedule: Schedule) -> None:
        if self.tables != schedule.tables:
            # In a busy cluster, DDL can miss its pause.
            while (answer := self.watcher.ask(f"DROP TABLE IF EXISTS c, p; {schedule.tables}")).error:
                if answer.error != "40001":
                    raise RuntimeError(f"the tables cannot be created: {answer}")
            for key in (2, 3) if self.spreads else ():
                self.watcher.run(f"MOVE DIRECTORY p ({key}) TO GROUP {key}")
        self.watcher.run(f"DELETE FROM c; DELETE FROM p; {ROWS}")
        # A participant frees its locks a moment after the commit's answer.
        deadline = time.monotonic() + SETTLES_WITHIN
        while self.spreads and (locks := self.watcher.run("SELECT * FROM spanner_sys.locks")):
            if time.monotonic() > deadline:
                raise Stuck(f"these locks stay: {locks}")
        self.tables = "" if any(step.kind == "ddl" for step in schedule.steps) else schedule.tables

    def look(self) -> dict[int, set[int]]:
        numbers = {connection.id: number for number, connection in self.sessions.items()}
        ids = ", ".join(str(self.sessions[number].id) for number in self.running)
        rows = self.watcher.run(f"SELECT id, pg_blocking_pids(id) FROM unnest(ARRAY[{ids}]) id")
        pairs = (row.strip("()").split("|") for row in rows)
        return {numbers[int(own)]: {number for known, number in numbers.items() if str(known) in others.strip("{}").split(",")}
                for own, others in pairs}

    def take(self, step: Step) -> Moment:
        """Sends a statement, and waits until each session has answered or is blocked outside a cycle."""
        self.sessions[step.session].send(step.sql)
        self.running[step.session] = step
        moment, deadline, pause = Moment(step, dict(self.running)), time.monotonic() + SETTLES_WITHIN, 0.004
        while self.running:
            sockets = {self.sessions[number].socket: number for number in self.running}
            ready = select.select(list(sockets), [], [], pause)[0]
            for number in (sockets[own] for own in ready):
                moment.answers[number] = self.sessions[number].receive()
                del self.running[number]
            earlier, moment.blockers = moment.blockers, {} if ready else self.look()
            is_blocked = moment.blockers and all(moment.blockers.values()) and not has_cycle(moment.blockers)
            if is_blocked and moment.blockers == earlier:
                break
            pause = 0.004 if is_blocked or ready else min(2 * pause, 0.05)
            if time.monotonic() > deadline:
                raise Stuck(f"after `{step.sql}`, these sessions do not settle: {moment.blockers}\n"
                            + "\n".join(self.watcher.run("SELECT * FROM spanner_sys.locks")))
        return moment

    def play(self, schedule: Schedule) -> Run:
        """A session that waits leaves its steps out. At the end, all commit and unlock."""
        self.prepare(schedule)
        moments = [self.take(step) for step in schedule.steps if step.session not in self.running]
        for number in (left := list(SESSIONS)):
            if number in self.running:
                left.append(number)
                continue
            moments.append(self.take(Step(number, "end", "COMMIT")))
            if number in self.running:
                left.append(number)
            else:
                moments.append(self.take(Step(number, "advisory", "SELECT pg_advisory_unlock_all()")))
        for fault, query in BROKEN.items():
            if self.watcher.run(query.format(key="code" if "(code)" in schedule.reference else "id")):
                raise Stuck(fault)
        return Run(moments, tuple(str(self.watcher.ask(f"SELECT * FROM {name} ORDER BY id")) for name in "pc"))
