"""Compares seeded schedules of concurrent sessions with PostgreSQL. postgres-schedules.sh runs it."""

import argparse
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from threading import Event

import draw
import servers
import specs
from draw import Schedule
from play import Run, Stage, Stuck
from tolerances import (
    TOLERANCES,
    Difference,
    has_read_newer_rows,
    whole_statement_runs_again,
)

AGREES, DIFFERS = "agree", "differ"
SHRUNK_MAX = 3
FOUND = Event()
DATABASES = [f"schedules{number}" for number in range(10_000)]


@dataclass
class Verdict:
    kind: str
    text: str = ""
    # Whether the statement may have met a lock that an ended transaction was still freeing.
    may_be_early: bool = False


def compare(expected: Run, found: Run) -> Verdict:
    """After a tolerated difference, the runs have parted. `Stage.play` has checked constraints and progress."""
    for index, (right, own) in enumerate(zip(expected.moments, found.moments, strict=False)):
        sessions = [session for session in right.running if right.outcome(session) != own.outcome(session)]
        differences = [Difference(session, found.moments[:index], right, own) for session in sessions]
        for tolerance in TOLERANCES:
            if any(map(tolerance, differences)):
                return Verdict(tolerance.__name__)
        for session in sessions:
            return Verdict(DIFFERS, f"`{session}: {right.running[session].sql}` gives {own.outcome(session)}, "
                                    f"not {right.outcome(session)}",
                           may_be_early=right.running[session].sql.endswith(("NOWAIT", "SKIP LOCKED")))
    differing = [name for name, right, own in zip("pc", expected.tables, found.tables, strict=True) if right != own]
    if differing and all(has_read_newer_rows(found.moments, name) for name in differing):
        return Verdict(whole_statement_runs_again.__name__)
    if differing:
        return Verdict(DIFFERS, f"the tables end as {found.tables}, not {expected.tables}")
    return Verdict(AGREES)


def script(schedule: Schedule, run: Run) -> Iterator[str]:
    """The steps with PostgreSQL's answers. `\\start` sends a statement, and `\\finish` reads its answer."""
    yield "0: ALTER DATABASE $DATABASE SET default_transaction_isolation = 'read committed'"
    yield from [schedule.tables, draw.ROWS]
    for moment in run.moments:
        step = moment.step
        if step not in schedule.steps and len(moment.running) == 1:
            continue  # it only ends a session
        yield f"{step.session}: " + "\\start " * (step.session not in moment.answers) + step.sql
        yield f"  = {moment.outcome(step.session)}"
        for session in sorted(moment.answers.keys() - {step.session}):
            yield from [f"{session}: \\finish", f"  = {moment.outcome(session)}"]


class Pair:
    """A database in PostgreSQL, and one in Meridian."""

    def __init__(self, addresses: list[servers.Address]) -> None:
        self.addresses = addresses
        self.reference = Stage([servers.postgres()], DATABASES.pop(), is_postgres=True)
        self.subject = Stage(addresses, DATABASES.pop(), is_postgres=False)

    def judge(self, schedule: Schedule) -> tuple[Verdict, Run]:
        expected = self.reference.play(schedule)
        try:
            verdict = compare(expected, self.subject.play(schedule))
            # Other groups free their locks a moment after the answer. A fault shows again.
            if verdict.may_be_early and self.subject.spreads:
                verdict = compare(expected, self.subject.play(schedule))
            return verdict, expected
        except (Stuck, RuntimeError, OSError) as error:
            self.subject.close()
            self.subject = Stage(self.addresses, DATABASES.pop(), is_postgres=False)
            return Verdict(DIFFERS, str(error)), expected

    def shrink(self, schedule: Schedule) -> Schedule:
        for index in reversed(range(len(schedule.steps))):
            shorter = replace(schedule, steps=schedule.steps[:index] + schedule.steps[index + 1:])
            if self.judge(shorter)[0].kind == DIFFERS:
                schedule = shorter
        return schedule

    def check(self, seeds: list[int], shrunk: list[int], stops_early: bool) -> Counter[str]:
        counts: Counter[str] = Counter()
        # Schedules with the same tables need no DDL between them.
        for seed in sorted(seeds, key=lambda seed: draw.schedule(seed).reference):
            if stops_early and FOUND.is_set():
                break
            schedule = draw.schedule(seed)
            verdict, run = self.judge(schedule)
            counts[verdict.kind] += 1
            if verdict.kind != DIFFERS:
                continue
            FOUND.set()
            lines = [f"# seed {seed}: {verdict.text}"]
            if shrunk and not stops_early:
                shrunk.pop()
                short = self.shrink(schedule)
                again, short_run = self.judge(short)
                is_repeated = again.kind == DIFFERS
                lines = [f"# seed {seed}: {again.text}", *script(short, short_run)] if is_repeated else [*lines, *script(schedule, run)]
            print("\n".join(lines), flush=True)
        return counts


def main() -> int:
    parser = argparse.ArgumentParser(prog="postgres-schedules.sh", description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=200, help="the number of seeds")
    parser.add_argument("--servers", type=int, default=1, help="1 is the emulator; more have different clock bounds")
    parser.add_argument("--at-once", type=int, default=4, help="the schedules that run at the same time")
    parser.add_argument("--shrink", type=int, default=SHRUNK_MAX, help="so many differences are shrunk and printed")
    parser.add_argument("--until-found", action="store_true", help="stop at the first difference")
    parser.add_argument("--specs", nargs="*", help="run PostgreSQL's isolation specs instead: these, or all")
    parser.add_argument("--plant", help="plant this fault, which the seeds must find")
    options = parser.parse_args()
    program = [options.binary, *([f"--planted={options.plant}"] if options.plant else [])]
    with servers.meridian(program, options.servers) as addresses:
        if options.specs is not None:
            return specs.check(addresses[0], options.specs)
        seeds, shrunk = list(range(options.first, options.first + options.seeds)), [0] * options.shrink
        with ThreadPoolExecutor(options.at_once) as pool:
            parts = pool.map(lambda part: Pair(addresses).check(seeds[part::options.at_once], shrunk, options.until_found),
                             range(options.at_once))
            counts = sum(parts, Counter())
    agreeing, differing = counts.pop(AGREES, 0), counts.pop(DIFFERS, 0)
    for name, count in counts.most_common():
        print(f"{count:6} {name}")
    print(f"seeds {seeds[0]} to {seeds[-1]}: {differing} differ, {counts.total()} show a documented difference, {agreeing} agree")
    return int(differing > 0)


if __name__ == "__main__":
    sys.exit(main())
