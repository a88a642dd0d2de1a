CREATE TABLE plants (id int PRIMARY KEY, name varchar(5), height int)
----
CREATE TABLE

CREATE TABLE plants (id int)
----
ERROR 42P07

CREATE TABLE IF NOT EXISTS plants (id int)
----
CREATE TABLE

CREATE TABLE twice (a int, a int)
----
ERROR 42701

INSERT INTO plants VALUES (1, 'fern', 40), (2, 'moss', NULL), (3, 'fern', 60)
----
INSERT 0 3

ALTER TABLE plants ADD COLUMN bed int NOT NULL DEFAULT 7
----
ALTER TABLE

-- Old rows keep the old default.
ALTER TABLE plants ALTER bed SET DEFAULT 8
----
ALTER TABLE

INSERT INTO plants (id, name) VALUES (4, 'ivy')
----
INSERT 0 1

SELECT id, bed FROM plants ORDER BY id
----
columns id:23|bed:23
row 1|7
row 2|7
row 3|7
row 4|8
SELECT 4

ALTER TABLE plants ADD COLUMN soil text NOT NULL
----
ERROR 23502

ALTER TABLE plants ALTER height SET NOT NULL
----
ERROR 23502

ALTER TABLE plants ADD UNIQUE (name)
----
ERROR 23505

ALTER TABLE plants ADD CONSTRAINT tall CHECK (height > 50)
----
ERROR 23514

ALTER TABLE plants ADD CONSTRAINT tall CHECK (height > 10)
----
ALTER TABLE

UPDATE plants SET height = 1
----
ERROR 23514

ALTER TABLE plants DROP CONSTRAINT tall
----
ALTER TABLE

ALTER TABLE plants ALTER name TYPE text, ALTER height TYPE bigint
----
ALTER TABLE

UPDATE plants SET name = 'sequoia', height = 5000000000 WHERE id = 2 RETURNING name, height
----
columns name:25|height:20
row sequoia|5000000000
UPDATE 1

CREATE INDEX plants_by_bed ON plants (bed)
----
CREATE INDEX

-- The index goes with its column, and a new column has none of the old values.
ALTER TABLE plants DROP COLUMN bed
----
ALTER TABLE

DROP INDEX plants_by_bed
----
ERROR 42704

ALTER TABLE plants ADD COLUMN bed int
----
ALTER TABLE

ALTER TABLE plants RENAME COLUMN name TO kind
----
ALTER TABLE

SELECT * FROM plants ORDER BY id
----
columns id:23|kind:25|height:20|bed:23
row 1|fern|40|NULL
row 2|sequoia|5000000000|NULL
row 3|fern|60|NULL
row 4|ivy|NULL|NULL
SELECT 4

CREATE VIEW ferns (number, size) AS SELECT id, height FROM plants WHERE kind = 'fern'
----
CREATE VIEW

SELECT * FROM ferns ORDER BY number
----
columns number:23|size:20
row 1|40
row 3|60
SELECT 2

DROP TABLE ferns
----
ERROR 42809

DROP TABLE plants
----
ERROR 2BP01

CREATE TABLE kinds (kind text)
----
CREATE TABLE

INSERT INTO kinds SELECT DISTINCT kind FROM plants
----
INSERT 0 3

ALTER TABLE kinds ADD PRIMARY KEY (kind)
----
ALTER TABLE

INSERT INTO kinds VALUES ('ivy')
----
ERROR 23505

ALTER TABLE plants ADD FOREIGN KEY (kind) REFERENCES kinds
----
ALTER TABLE

UPDATE plants SET kind = 'oak'
----
ERROR 23503

DROP TABLE plants CASCADE
----
DROP TABLE

SELECT * FROM ferns
----
ERROR 42P01

CREATE SCHEMA garden
----
CREATE SCHEMA

CREATE TABLE garden.kinds (kind text)
----
CREATE TABLE

SET search_path = garden, public
----
SET

SELECT (SELECT count(*) FROM kinds) AS near, (SELECT count(*) FROM public.kinds) AS far, current_schema()
----
columns near:20|far:20|current_schema:19
row 0|3|garden
SELECT 1

DROP SCHEMA garden CASCADE
----
DROP SCHEMA

SELECT count(*) FROM kinds
----
columns count:20
row 3
SELECT 1

CREATE SEQUENCE labels START WITH 100
----
CREATE SEQUENCE

SELECT nextval('labels') AS first, nextval('labels') AS second
----
columns first:20|second:20
row 100|101
SELECT 1
