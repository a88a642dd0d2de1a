"""pgvector's package with psycopg, SQLAlchemy and Django; see run.py."""

import os
import unittest

import django
import psycopg
import sqlalchemy
from django.conf import settings
from django.db import connection, models
from pgvector import Vector
from pgvector.django import CosineDistance, HnswIndex, VectorExtension, VectorField
from pgvector.psycopg import register_vector
from pgvector.sqlalchemy import VECTOR, avg

# Enough points for several leaves. No two have one direction.
POINTS: list[list[float]] = [[number + 1.0, 100.0, 0.5] for number in range(600)]
PLACE: list[float] = [41.1, 100.0, 0.5]
NEAREST: list[int] = [40, 41, 39]


class Packages(unittest.TestCase):
    def test_psycopg_copies_and_searches_in_both_formats(self) -> None:
        with psycopg.connect(autocommit=True) as client:
            client.execute("CREATE EXTENSION IF NOT EXISTS vector")
            register_vector(client)
            client.execute("CREATE TABLE copied (id int PRIMARY KEY, place vector(3))")
            with client.cursor().copy("COPY copied FROM STDIN WITH (FORMAT BINARY)") as copy:
                copy.set_types(["int4", "vector"])
                for number, point in enumerate(POINTS):
                    copy.write_row([number, Vector(point)])
            client.execute("CREATE INDEX ON copied USING hnsw (place vector_l2_ops)")
            for mark, is_binary in [("%t", False), ("%b", True)]:
                search = f"SELECT id, place FROM copied ORDER BY place <-> {mark} LIMIT 3"
                rows = client.execute(search, [Vector(PLACE)], binary=is_binary).fetchall()
                self.assertEqual([(id, place.to_list()) for id, place in rows], [(id, POINTS[id]) for id in NEAREST])
                some = f"SELECT array_agg(place) FROM copied WHERE place = ANY({mark})"
                rows = client.execute(some, [[Vector(POINTS[7])]], binary=is_binary).fetchall()
                self.assertEqual(rows, [([Vector(POINTS[7])],)])
            with self.assertRaisesRegex(psycopg.DataError, "expected 3 dimensions, not 2"):
                client.execute("INSERT INTO copied VALUES (-1, %s)", [Vector([1, 2])])

    def test_sqlalchemy_declares_searches_and_reflects(self) -> None:
        engine, metadata = sqlalchemy.create_engine("postgresql+psycopg://"), sqlalchemy.MetaData()
        key = sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True)
        table = sqlalchemy.Table("mapped", metadata, key, sqlalchemy.Column("place", VECTOR(3)))
        classes = {"place": "vector_l2_ops"}
        sqlalchemy.Index("near", table.c.place, postgresql_using="ivfflat", postgresql_with={"lists": 5}, postgresql_ops=classes)
        metadata.create_all(engine)
        with engine.begin() as client:
            client.execute(table.insert(), [{"id": id, "place": point} for id, point in enumerate(POINTS)])
            search = sqlalchemy.select(key).order_by(table.c.place.l2_distance(PLACE)).limit(3)
            self.assertEqual(client.scalars(search).all(), NEAREST)
            self.assertEqual(list(client.scalars(sqlalchemy.select(avg(table.c.place))).one()), [300.5, 100.0, 0.5])
        inspector = sqlalchemy.inspect(engine)
        self.assertEqual(str(inspector.get_columns("mapped")[1]["type"]), "VECTOR(3)")
        self.assertEqual(inspector.get_indexes("mapped")[0]["dialect_options"]["postgresql_using"], "ivfflat")
        engine.dispose()

    def test_django_migrates_and_searches(self) -> None:
        class Point(models.Model):
            id = models.IntegerField(primary_key=True)
            place = VectorField(dimensions=3)

            class Meta:
                app_label = "atlas"
                indexes = (HnswIndex(name="by_angle", fields=["place"], m=16, opclasses=["vector_cosine_ops"]),)

        with connection.schema_editor() as editor:
            VectorExtension().database_forwards("atlas", editor, None, None)
            editor.create_model(Point)
        Point.objects.bulk_create(Point(id=id, place=point) for id, point in enumerate(POINTS))
        found = Point.objects.order_by(CosineDistance("place", PLACE))[:3]
        self.assertEqual([(point.id, list(point.place)) for point in found], [(id, POINTS[id]) for id in NEAREST])
        self.assertIn("by_angle", found.explain())
        connection.close()


if __name__ == "__main__":
    settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}})
    django.setup()
    unittest.main()
