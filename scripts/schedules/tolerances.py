"""The differences that docs/reference/postgres-transactions.md lists. Each has a predicate here."""

from collections.abc import Callable
from dataclasses import dataclass

from draw import Step
from play import Moment
from servers import Answer

ROW_KINDS = ("change", "insert", "upsert", "rows")
TABLE_KINDS = ("table", "ddl", "truncate")


@dataclass
class Difference:
    """The first statement with another outcome."""

    session: int
    earlier: list[Moment]
    expected: Moment
    found: Moment

    @property
    def step(self) -> Step:
        return self.expected.running[self.session]

    def history(self, session: int) -> list[tuple[Step, Answer | None]]:
        """The statements of a session's transaction before this moment, and the one that runs."""
        steps: list[tuple[Step, Answer | None]] = []
        for moment in self.earlier:
            if answer := moment.answers.get(session):
                steps = [*steps, (moment.running[session], answer)] if answer.status != "I" else []
        running = self.found.running.get(session)
        return [*steps, (running, self.found.answers.get(session))] if running else steps

    def others(self) -> list[tuple[Step, Answer | None]]:
        return [past for session in (1, 2, 3) if session != self.session for past in self.history(session)]

    def other_has(self, is_meant: Callable[[Step], bool]) -> bool:
        return any(is_meant(step) for step, _ in self.others())

    def is_held_up(self, moment: Moment) -> bool:
        answer = moment.answers.get(self.session)
        return answer is None or answer.error in ("55P03", "40P01")

    @property
    def only_postgres_waits(self) -> bool:
        return self.is_held_up(self.expected) and not self.is_held_up(self.found)

    @property
    def meridian_waits(self) -> bool:
        return self.is_held_up(self.found) or self.step.sql.count("SKIP LOCKED") > 0

    @property
    def has_waited(self) -> bool:
        return self.expected.step.session != self.session

    def is_repeatable(self, session: int) -> bool:
        return any(step.mode == "REPEATABLE READ" for step, _ in self.history(session))


def leaves_table_unlocked(step: Step, answer: Answer | None, table: str) -> bool:
    """Whether PostgreSQL locks the table for a statement that may lock none of its rows."""
    if step.table != table:
        return step.is_referential or step.kind == "end"
    return step.kind == "read" or step.kind in ROW_KINDS and (answer is None or answer.has_no_row or step.has_many_rows)


def reads_take_no_table_lock(it: Difference) -> bool:
    own = it.found.answers.get(it.session)
    return it.only_postgres_waits and (
        it.other_has(lambda step: step.covers_rows and leaves_table_unlocked(it.step, own, step.table))
        or it.step.covers_rows and any(leaves_table_unlocked(*past, it.step.table) for past in it.others())
        # A change also locks the table only when it has a row, and so has no place in its queue.
        or it.step.covers_rows and it.other_has(lambda step: step in it.found.running.values() and step.kind in ROW_KINDS))


def table_locks_are_row_locks(it: Difference) -> bool:
    def is_shared(step: Step) -> bool:
        return step.covers_rows and (step.mode in ("SHARE", "SHARE ROW EXCLUSIVE") or step.sql.startswith("CREATE INDEX"))

    def locks_for_update(step: Step) -> bool:
        return step.kind == "rows" and (step.mode.endswith("UPDATE") or it.is_repeatable(step.session))

    has_option = it.step.kind == "rows" and ("NOWAIT" in it.step.sql or "SKIP LOCKED" in it.step.sql)
    return (has_option and it.other_has(lambda step: step.covers_rows and step.table == it.step.table)
            or it.meridian_waits and locks_for_update(it.step) and it.other_has(is_shared)
            or it.meridian_waits and is_shared(it.step) and it.other_has(locks_for_update))


def whole_statement_runs_again(it: Difference) -> bool:
    def brings_rows(step: Step) -> bool:
        return step.table == it.step.table and (step.kind in ("insert", "upsert") or " SET id" in step.sql)

    reads_more = it.step.has_many_rows or " SELECT " in it.step.sql
    return it.has_waited and it.step.kind in ROW_KINDS and not it.other_has(lambda step: step.covers_rows) and (
        it.other_has(brings_rows) and it.step.kind in ("change", "rows")
        or reads_more and it.other_has(lambda step: step.kind in ("change", "insert", "upsert")))


def has_read_newer_rows(moments: list[Moment], table: str) -> bool:
    """Whether rows of a table were committed while an `INSERT … SELECT` waited. Only its stored values show that it ran again."""
    changed: set[int] = set()
    for moment in moments:
        waiting = [step for session, step in moment.running.items() if session not in moment.answers]
        copies = any(step.table == table and step.kind in ("insert", "upsert") and " SELECT " in step.sql for step in waiting)
        for session, answer in moment.answers.items():
            step = moment.running[session]
            if step.table == table and step.kind in ("change", "insert", "upsert") and not answer.error:
                changed.add(session)
            if answer.status == "I" and session in changed:
                changed.remove(session)
                if copies and not answer.error and step.sql != "ROLLBACK":
                    return True
    return False


def ddl_runs_in_turn(it: Difference) -> bool:
    return it.meridian_waits and it.step.kind == "ddl" and it.other_has(lambda step: step.kind == "ddl")


def ddl_ends_a_snapshot(it: Difference) -> bool:
    found = it.found.answers.get(it.session)
    moments = [*it.earlier, it.found]
    has_ddl = any(step.kind in ("ddl", "truncate") for moment in moments for step in moment.running.values())
    # PostgreSQL shows a truncated table as empty, also to an older snapshot.
    reads_truncated = (it.step.table == "c" or it.step.is_referential) and any(
        moment.step.kind == "truncate" and moment.step.session != it.session for moment in moments)
    return it.is_repeatable(it.session) and has_ddl and (found is not None and found.error == "40001" or reads_truncated)


def an_abort_is_repeated(it: Difference) -> bool:
    answers = [answer for _, answer in it.history(it.session) if answer]
    return len(answers) > 1 and all(answer.error == "40001" for answer in answers[-2:])


def repeatable_read_locks_ranges(it: Difference) -> bool:
    def locks_ranges(step: Step) -> bool:
        return step.kind == "rows" and it.is_repeatable(step.session)

    found = it.found.answers.get(it.session)
    is_stopped = it.meridian_waits or found is not None and found.error in ("40001", "0A000")
    return is_stopped and locks_ranges(it.step) or it.meridian_waits and it.other_has(locks_ranges)


def checks_wait_for_uncommitted_rows(it: Difference) -> bool:
    def is_referential(step: Step) -> bool:
        return step.is_referential and step.kind != "rows"

    own = [step for step, _ in it.history(it.session) if is_referential(step)] if it.step.kind == "end" else [it.step]
    return it.is_held_up(it.found) and any(
        is_referential(step) and is_referential(other) and other.table != step.table for step in own for other, _ in it.others())


def duplicate_does_not_wait_for_an_update(it: Difference) -> bool:
    return it.only_postgres_waits and it.step.is_referential and it.other_has(
        lambda step: step.table == it.step.table and (step.sql.startswith("UPDATE") or step.kind == "upsert"))


def updates_check_other_references(it: Difference) -> bool:
    """PostgreSQL checks it if the transaction has changed the row before, but not for a new primary key."""
    if it.meridian_waits and it.step.table == "c" and " SET id" in it.step.sql and it.step.is_referential:
        return it.other_has(lambda step: step.table == "p" and step.kind == "rows" and step.mode == "UPDATE")
    own = [step for step, _ in it.history(it.session) if step.table == "c" and step.kind in ("change", "upsert")]
    return it.only_postgres_waits and len(own) > 1 and (it.step.kind == "end" or it.step is own[-1]) and it.other_has(
        lambda step: step.table == "p" and (step.is_referential or step.mode == "UPDATE"))


def pending_checks_stop_no_ddl(it: Difference) -> bool:
    expected = it.expected.answers.get(it.session)
    return it.step.kind in ("ddl", "truncate") and expected is not None and expected.error == "55006"


def another_victim(it: Difference) -> bool:
    return all(any(answer.error == "40P01" for answer in moment.answers.values()) for moment in (it.expected, it.found))


def order_of_waiters(it: Difference) -> bool:
    """Two statements wait, or one asks for a lock that another one waits for."""
    waiting = [step for session, step in it.found.running.items() if session != it.found.step.session]
    return len(waiting) > 1 or not it.has_waited and any(step.table == it.step.table != "" for step in waiting) and (
        it.step.covers_rows or any(step.covers_rows for step in waiting))


def order_of_a_statement_s_locks(it: Difference) -> bool:
    """A statement that waits has some of its locks."""
    def has_several(step: Step) -> bool:
        return step.has_many_rows or step.is_referential or step.covers_rows or step.kind == "end"

    # PostgreSQL skips a row at its first duplicate, and then does not wait for its other key.
    skipped = it.expected.answers.get(it.session)
    if it.meridian_waits and it.step.table == "p" and "DO NOTHING" in it.step.sql and skipped and skipped.has_no_row:
        return it.other_has(lambda step: step.table == "p" and step.is_referential)
    waiting = [step for session, step in it.found.running.items() if session != it.found.step.session]
    return any(has_several(step) and step.session != it.session for step in waiting) or bool(waiting) and has_several(
        it.step) and any(answer.error == "40P01" for of in (it.expected, it.found) for answer in of.answers.values())


TOLERANCES = [reads_take_no_table_lock, table_locks_are_row_locks, whole_statement_runs_again, ddl_runs_in_turn,
              ddl_ends_a_snapshot, an_abort_is_repeated, repeatable_read_locks_ranges, checks_wait_for_uncommitted_rows,
              duplicate_does_not_wait_for_an_update, updates_check_other_references, pending_checks_stop_no_ddl,
              another_victim, order_of_waiters, order_of_a_statement_s_locks]
