CREATE TABLE jobs (id serial PRIMARY KEY, state text NOT NULL DEFAULT 'new', cost numeric CHECK (cost < 100))
----
CREATE TABLE

CREATE TABLE done (id int PRIMARY KEY, cost numeric)
----
CREATE TABLE

CREATE TABLE notes (job int REFERENCES jobs, token uuid)
----
CREATE TABLE

WITH new AS (INSERT INTO jobs (cost) VALUES (1.50), (2), (3) RETURNING *) SELECT id, state, cost, (SELECT count(*) FROM jobs) AS before FROM new ORDER BY id
----
columns id:23|state:25|cost:1700|before:20
row 1|new|1.50|0
row 2|new|2|0
row 3|new|3|0
SELECT 3

WITH moved AS (DELETE FROM jobs WHERE id = 1 RETURNING id, cost) INSERT INTO done SELECT * FROM moved RETURNING cost
----
columns cost:1700
row 1.50
INSERT 0 1

WITH job (key) AS (INSERT INTO jobs DEFAULT VALUES RETURNING id) INSERT INTO notes (job) SELECT key FROM job RETURNING job
----
columns job:23
row 4
INSERT 0 1

WITH next AS (SELECT min(id) AS id FROM jobs), taken AS (UPDATE jobs j SET state = 'taken' FROM next WHERE j.id = next.id RETURNING j.id, j.state) SELECT t.*, j.state AS before FROM taken t JOIN jobs j USING (id)
----
columns id:23|state:25|before:25
row 2|taken|new
SELECT 1

WITH changed AS (UPDATE done SET cost = 9 WHERE id = 7 RETURNING 1) INSERT INTO done SELECT 7, 8 WHERE NOT EXISTS (SELECT FROM changed)
----
INSERT 0 1

WITH changed AS (UPDATE done SET cost = 9 WHERE id = 7 RETURNING 1) INSERT INTO done SELECT 7, 8 WHERE NOT EXISTS (SELECT FROM changed)
----
INSERT 0 0

WITH unused AS (INSERT INTO done VALUES (8, 0)) SELECT 1 AS one LIMIT 0
----
columns one:23
SELECT 0

WITH first AS (INSERT INTO done VALUES (9, 0)) UPDATE jobs SET cost = 100
----
ERROR 23514

WITH first AS (INSERT INTO done VALUES (9, 0) RETURNING cost) SELECT 1 / cost FROM first
----
ERROR 22012

SELECT * FROM done ORDER BY id
----
columns id:23|cost:1700
row 1|1.50
row 7|9
row 8|0
SELECT 3

WITH drawn AS (SELECT gen_random_uuid() AS token), noted AS (INSERT INTO notes SELECT 2, token FROM drawn RETURNING token) SELECT count(*) FROM drawn JOIN noted USING (token)
----
columns count:20
row 1
SELECT 1

WITH gone AS (DELETE FROM done RETURNING id) SELECT (SELECT count(*) FROM gone) AS rows, (SELECT sum(id) FROM gone) AS ids
----
columns rows:20|ids:20
row 3|16
SELECT 1

WITH silent AS (DELETE FROM done) SELECT * FROM silent
----
ERROR 0A000

SELECT * FROM (WITH gone AS (DELETE FROM done RETURNING id) SELECT * FROM gone) AS nested
----
ERROR 0A000

PREPARE priced AS WITH changed AS (UPDATE jobs SET cost = $1 WHERE id = $2 RETURNING cost) SELECT cost + $3 AS total FROM changed
----
PREPARE

EXECUTE priced (1.25, 3, 1)
----
columns total:1700
row 2.25
SELECT 1

BEGIN READ ONLY
----
BEGIN

WITH gone AS (DELETE FROM notes RETURNING job) SELECT * FROM gone
----
ERROR 25006

ROLLBACK
----
ROLLBACK

WITH done AS (INSERT INTO done VALUES (20, NULL) RETURNING id), more AS (INSERT INTO done SELECT id + 1, 7 FROM done RETURNING *) SELECT * FROM more
----
columns id:23|cost:1700
row 21|7
SELECT 1

WITH done AS (SELECT 7 AS cost, 8 AS id), gone AS (DELETE FROM done WHERE id = 21 RETURNING *) SELECT id, cost FROM gone
----
columns id:23|cost:1700
row 21|7
SELECT 1

WITH jobs AS (SELECT 5 AS id) INSERT INTO done VALUES (20, '1') ON CONFLICT (id) DO UPDATE SET cost = (SELECT sum(id) FROM jobs) RETURNING cost, (SELECT max(id) FROM jobs)
----
columns cost:1700|max:23
row 5|5
INSERT 0 1

WITH job AS (INSERT INTO jobs VALUES (DEFAULT, DEFAULT, NULL) RETURNING id) INSERT INTO notes VALUES ((SELECT id FROM job), NULL), (NULL, 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11') RETURNING job
----
columns job:23
row 5
row NULL
INSERT 0 2

WITH drawn AS (SELECT gen_random_uuid() AS token) INSERT INTO notes VALUES (2, (TABLE drawn)) RETURNING token = (TABLE drawn) AS is_same
----
columns is_same:16
row t
INSERT 0 1

WITH x AS (SELECT 1 / 0 AS x), gone AS (DELETE FROM done RETURNING id) SELECT id AS x FROM gone
----
columns x:23
row 20
SELECT 1

ALTER SEQUENCE jobs_id_seq RESTART WITH 40
----
ALTER SEQUENCE

/*@author nobody */ INSERT INTO jobs DEFAULT VALUES RETURNING id
----
columns id:23
row 40
INSERT 0 1
