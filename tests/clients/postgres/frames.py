"""pandas reads a table through SQLAlchemy, which also reflects its keys and indexes; see run.py."""

import unittest

import pandas as pd
import sqlalchemy as sa

SCRIPT = """
CREATE TABLE shops (region text, number integer, PRIMARY KEY (region, number));
CREATE TABLE sales (
    id serial PRIMARY KEY, code varchar(8) NOT NULL UNIQUE, region text, shop integer,
    price numeric(6, 2), sold timestamp, paid boolean,
    FOREIGN KEY (region, shop) REFERENCES shops ON DELETE CASCADE);
CREATE INDEX by_time ON sales (sold DESC, price);
INSERT INTO shops VALUES ('north', 7);
INSERT INTO sales (code, region, shop, price, sold, paid) VALUES
    ('a', 'north', 7, 1.25, '2024-02-29 12:00', true), ('b', 'north', 7, 20, '2024-03-01', false)
"""


class Tests(unittest.TestCase):
    engine: sa.Engine

    @classmethod
    def setUpClass(cls) -> None:
        cls.engine = sa.create_engine("postgresql+psycopg://")
        cls.addClassCleanup(cls.engine.dispose)
        with cls.engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.exec_driver_sql(SCRIPT)

    def test_read_table(self) -> None:
        frame = pd.read_sql_table("sales", self.engine).sort_values("id")
        self.assertEqual(list(frame), ["id", "code", "region", "shop", "price", "sold", "paid"])
        self.assertEqual("".join(kind.kind for kind in frame.dtypes), "iOOifMb")
        first = [1, "a", "north", 7, 1.25, pd.Timestamp("2024-02-29 12:00"), True]
        self.assertEqual(frame.values.tolist(), [first, [2, "b", "north", 7, 20, pd.Timestamp("2024-03-01"), False]])

    def test_primary_key(self) -> None:
        key = sa.inspect(self.engine).get_pk_constraint("shops")
        self.assertEqual((key["name"], key["constrained_columns"]), ("shops_pkey", ["region", "number"]))

    def test_foreign_keys(self) -> None:
        [key] = sa.inspect(self.engine).get_foreign_keys("sales")
        self.assertEqual((key["name"], key["constrained_columns"]), ("sales_region_shop_fkey", ["region", "shop"]))
        self.assertEqual((key["referred_table"], key["referred_columns"]), ("shops", ["region", "number"]))
        self.assertEqual(key["options"], {"ondelete": "CASCADE"})

    def test_unique_constraints(self) -> None:
        [unique] = sa.inspect(self.engine).get_unique_constraints("sales")
        self.assertEqual((unique["name"], unique["column_names"]), ("sales_code_key", ["code"]))

    def test_indexes(self) -> None:
        indexes = sa.inspect(self.engine).get_indexes("sales")
        self.assertEqual(
            [(index["name"], index["column_names"], index["unique"], index.get("column_sorting")) for index in indexes],
            [("by_time", ["sold", "price"], False, {"sold": ("desc",)}), ("sales_code_key", ["code"], True, None)],
        )


if __name__ == "__main__":
    unittest.main(verbosity=2)
