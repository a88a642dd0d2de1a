CREATE TABLE parts (id serial PRIMARY KEY, code varchar(4) UNIQUE, stock int NOT NULL DEFAULT 0 CHECK (stock >= 0),
  price numeric(5, 2), worth numeric GENERATED ALWAYS AS (stock * price) STORED)
----
CREATE TABLE

INSERT INTO parts (code, stock, price) VALUES ('bolt', 10, 0.255), ('nut', DEFAULT, 1) RETURNING *
----
columns id:23|code:1043|stock:23|price:1700|worth:1700
row 1|bolt|10|0.26|2.60
row 2|nut|0|1.00|0.00
INSERT 0 2

-- NULLs do not conflict.
INSERT INTO parts (code) VALUES (NULL), (NULL)
----
INSERT 0 2

INSERT INTO parts (id, code) VALUES (10, 'bolt')
----
ERROR 23505

INSERT INTO parts (id, code) VALUES (10, 'washer')
----
ERROR 22001

INSERT INTO parts (id, stock) VALUES (10, NULL)
----
ERROR 23502

INSERT INTO parts (id, worth) VALUES (10, 1)
----
ERROR 428C9

-- A statement that fails changes no row.
UPDATE parts SET stock = 5 - stock
----
ERROR 23514

SELECT id, stock FROM parts ORDER BY id
----
columns id:23|stock:23
row 1|10
row 2|0
row 3|0
row 4|0
SELECT 4

INSERT INTO parts (id, code, stock) VALUES (10, 'nut', 4) ON CONFLICT (code) DO UPDATE SET stock = parts.stock + excluded.stock RETURNING id, stock, worth
----
columns id:23|stock:23|worth:1700
row 2|4|4.00
INSERT 0 1

INSERT INTO parts (id, code) VALUES (10, 'pin'), (11, 'pin'), (1, 'cog') ON CONFLICT DO NOTHING RETURNING id
----
columns id:23
row 10
INSERT 0 1

INSERT INTO parts (id) VALUES (1) ON CONFLICT ON CONSTRAINT parts_pkey DO UPDATE SET stock = 0 WHERE parts.stock > 99
----
INSERT 0 0

INSERT INTO parts (id) VALUES (1) ON CONFLICT (stock) DO NOTHING
----
ERROR 42P10

UPDATE parts SET (stock, price) = (3, 2) WHERE code = 'pin' RETURNING worth
----
columns worth:1700
row 6.00
UPDATE 1

UPDATE parts SET stock = stock + more FROM (VALUES ('bolt', 5)) AS d (name, more) WHERE code = name RETURNING stock
----
columns stock:23
row 15
UPDATE 1

CREATE TABLE uses (part int REFERENCES parts ON DELETE CASCADE, machine text, PRIMARY KEY (part, machine))
----
CREATE TABLE

INSERT INTO uses VALUES (1, 'lathe'), (1, 'drill'), (2, 'drill')
----
INSERT 0 3

INSERT INTO uses VALUES (99, 'lathe')
----
ERROR 23503

UPDATE parts SET id = 20 WHERE id = 1
----
ERROR 23503

-- The index follows a row that gets another key.
UPDATE parts SET id = 20 WHERE id = 10
----
UPDATE 1

SELECT id FROM parts WHERE code = 'pin'
----
columns id:23
row 20
SELECT 1

UPDATE parts SET id = 3 WHERE id = 20
----
ERROR 23505

DELETE FROM parts WHERE id = 1 RETURNING code
----
columns code:1043
row bolt
DELETE 1

SELECT * FROM uses
----
columns part:23|machine:25
row 2|drill
SELECT 1

BEGIN
----
BEGIN

UPDATE parts SET stock = 7 WHERE id = 2
----
UPDATE 1

SAVEPOINT before_delete
----
SAVEPOINT

DELETE FROM parts USING uses WHERE part = id
----
DELETE 1

SELECT 1 / 0
----
ERROR 22012

SELECT 1
----
ERROR 25P02

ROLLBACK TO before_delete
----
ROLLBACK

COMMIT
----
COMMIT

SELECT stock, machine FROM parts JOIN uses ON part = id
----
columns stock:23|machine:25
row 7|drill
SELECT 1

BEGIN READ ONLY
----
BEGIN

DELETE FROM uses
----
ERROR 25006

-- The commit of a failed transaction rolls it back.
COMMIT
----
ROLLBACK

TRUNCATE parts CASCADE
----
TRUNCATE TABLE

SELECT count(*) FROM uses
----
columns count:20
row 0
SELECT 1

CREATE TABLE sizes (size numeric PRIMARY KEY)
----
CREATE TABLE

INSERT INTO sizes VALUES (1.0)
----
INSERT 0 1

INSERT INTO sizes VALUES (1.00)
----
ERROR 23505

UPDATE sizes SET size = 1.000 RETURNING size
----
columns size:1700
row 1.000
UPDATE 1

CREATE TABLE tickets (id int GENERATED ALWAYS AS IDENTITY, note text)
----
CREATE TABLE

INSERT INTO tickets DEFAULT VALUES RETURNING *
----
columns id:23|note:25
row 1|NULL
INSERT 0 1

INSERT INTO tickets VALUES (5, 'mine')
----
ERROR 428C9

INSERT INTO tickets OVERRIDING SYSTEM VALUE VALUES (5, 'mine')
----
INSERT 0 1

CREATE SCHEMA shop
----
CREATE SCHEMA

CREATE TABLE shop.carts (id int)
----
CREATE TABLE

SET search_path = shop
----
SET

INSERT INTO carts VALUES (1)
----
INSERT 0 1

DELETE FROM public.tickets
----
DELETE 2
