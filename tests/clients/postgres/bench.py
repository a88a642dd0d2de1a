"""pgbench fills its tables, and runs its three scripts in its three modes; see run.py."""

import subprocess
import unittest
from itertools import product

import psycopg

TOTALS = """SELECT (SELECT count(*) FROM pgbench_accounts), count(*),
    sum(delta) = (SELECT sum(abalance) FROM pgbench_accounts) FROM pgbench_history"""


class Tests(unittest.TestCase):
    def pgbench(self, *options: str) -> str:
        done = subprocess.run(["pgbench", *options], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_scripts(self) -> None:
        self.pgbench("-i", "-s", "1")
        for script, mode in product(["tpcb-like", "simple-update", "select-only"], ["simple", "extended", "prepared"]):
            with self.subTest(script=script, mode=mode):
                # Without -n, pgbench would empty the history.
                report = self.pgbench("-n", "-b", script, "-M", mode, "-c", "2", "-t", "10", "--max-tries", "1000")
                self.assertIn("actually processed: 20/20", report)
        with psycopg.connect(autocommit=True) as connection:
            self.assertEqual(connection.execute(TOTALS).fetchall(), [(100_000, 120, True)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
