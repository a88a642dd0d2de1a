-- What statements may need in a read-write transaction. A line of figures precedes each statement.
--
--   answer     rows in the result
--   rows       rows and index entries that were read
--   requests   requests to the host
--   locks      keys and ranges that were locked
--   locked     stored rows and index entries under those locks
--   exclusive  those under exclusive locks
--   tasks      tasks that were started
--
-- A line that begins with `snapshot` is for a run without locks. With `sampled` in front, the
-- planner has statistics.
--
-- The tables are in `schema.sql`. Each has 1,000 rows, numbered from 0:
--   id, f, g, n = number    x = number / 10    y = number % 100    s = 'k007'    b = number < 10
-- In `child`, id = 900 + number / 10, and x = number % 10.
-- The parameters are @seven, @null, and @list, which is [7, 8, NULL].
-- A DELETE only searches for its rows. `«3|text»` repeats the text, with `#` from 1 to 3.

-- Keys and ranges (O7 to O9)

answer=1 rows<=1 requests<=1 locks<=1 locked<=1 exclusive=0
SELECT * FROM a WHERE id = @seven;

answer=0 requests=0
SELECT * FROM a WHERE id = @null;

answer=0 rows=0 locks=1
SELECT * FROM a WHERE id = -1;

answer=0 requests=0
SELECT * FROM a WHERE id > 5 AND id < 3;

answer=0 requests=0
SELECT * FROM a WHERE @seven = 8;

answer=2 rows<=2 requests<=1 locked<=2
SELECT * FROM a WHERE id IN UNNEST(@list);

answer=3 rows<=5 requests<=1 locked<=5
SELECT * FROM a WHERE id > 1.5 AND id < NUMERIC '4.5';

answer=4 rows<=4 requests<=1 locked<=4
SELECT * FROM a WHERE id < 2 OR id BETWEEN 50 AND 51;

answer=2 rows<=2 requests<=1 locked<=2
SELECT * FROM triples WHERE (x, y, id) IN ((0, 7, 7), (1, 12, 12));

answer=10 rows<=10 requests<=1 locked<=10
SELECT * FROM pairs WHERE s LIKE 'k01%';

answer=10 rows<=10 requests<=1 locked<=10
SELECT id, y FROM a WHERE x = @seven;

answer=10 rows<=20 requests<=2 locked<=20
SELECT * FROM a WHERE x = @seven;

answer=1 rows<=2 requests<=2 locked<=2
SELECT * FROM pairs WHERE id = @seven;

answer=10 rows<=10 requests<=1 locked<=10
SELECT id FROM a WHERE y = @seven AND f >= 0;

answer=10 rows<=10 requests<=1 locked<=10
SELECT id FROM triples WHERE b;

answer=11 rows<=22 requests<=4 locked<=22
SELECT * FROM a WHERE x = 7 OR s = 'k500';

answer=10 rows<=10 requests<=1 locked<=10
SELECT * FROM child WHERE id = 950;

-- Five integers are fewer than the rows that a prefix is taken for.
answer=1 rows=5 locked<=5
SELECT id FROM a WHERE s = 'k012' AND id BETWEEN 10 AND 14;

answer=10 rows<=20 requests<=2 locked<=20 tasks=0
SELECT * FROM a WHERE @seven IS NULL OR x = @seven;

answer=1000
SELECT * FROM a WHERE @null IS NULL OR x = @null;

-- Order and limits (O15 to O17, O24)

answer=20 rows<=20 requests<=1 locked<=20
SELECT * FROM triples ORDER BY x DESC LIMIT 20;

answer=5 rows<=5 requests<=1 locked<=5
SELECT * FROM a WHERE id > 100 ORDER BY id LIMIT 5;

answer=5 rows<=10 requests<=2 locked<=10
SELECT * FROM a WHERE (x, id) > (7, 75) ORDER BY x, id LIMIT 5;

answer=1 rows<=2 requests<=2 locked<=2
SELECT MIN(x), MAX(x) FROM triples;

answer=1 rows<=1 requests<=1 locked<=1
SELECT MAX(x) FROM child WHERE id = 950;

answer=3 rows<=60 requests<=4 locked<=60
SELECT x, COUNT(*) FROM triples GROUP BY x ORDER BY x LIMIT 3;

answer=2 rows<=4 requests<=2 locked<=4
SELECT x FROM a UNION ALL SELECT x FROM triples ORDER BY x LIMIT 2;

-- Joins and subqueries (O4, O5, O10 to O14)

answer=1 rows<=2 requests<=2 locked<=2
SELECT u.s FROM a AS u JOIN a AS p ON u.id = p.x WHERE p.id = 77;

answer=10 rows<=20 requests<=2 locked<=20
SELECT a.s FROM triples LEFT JOIN a ON a.id = triples.y WHERE triples.x = 7;

answer=10 rows<=11 requests<=2 locked<=11
SELECT a.s FROM a LEFT JOIN triples ON a.id = triples.x WHERE triples.x = 7;

answer=10 rows<=11 requests<=2 locked<=11
SELECT * FROM parents WHERE id = 950;

answer=10 rows<=20 requests<=2 locked<=20
SELECT s FROM a WHERE id IN (SELECT y FROM triples WHERE x = 7);

answer=10 rows<=30 requests<=12 locked<=20
SELECT s FROM a WHERE EXISTS (SELECT 1 FROM triples AS t WHERE t.y = a.id AND t.x = 7);

answer=10 rows<=30 locked<=30
SELECT s FROM a WHERE x = 7 AND id IN (SELECT id FROM pairs);

answer=5 rows<=15 locked<=15
SELECT id FROM a WHERE id BETWEEN 95 AND 104 AND id NOT IN (SELECT x FROM triples);

-- For all rows of a table, one scan of the subquery is cheaper.
answer=900 requests<=4
SELECT s FROM a WHERE id NOT IN (SELECT x FROM triples);

answer=10 rows<=110 requests<=2 locked<=110
SELECT (SELECT COUNT(*) FROM triples WHERE triples.x = a.id) FROM a WHERE id < 10;

answer=10 rows<=1010 requests<=2
SELECT (SELECT COUNT(*) FROM pairs WHERE pairs.n = a.n) FROM a WHERE id < 10;

answer=0 rows=0 requests<=1
SELECT 1 FROM a LEFT JOIN pairs ON pairs.n = a.n WHERE a.id = -1;

-- Ten runs proceed together, and share the innermost subquery.
snapshot answer=10 rows<=30
SELECT (SELECT s FROM a AS b WHERE b.id = a.id AND b.y < (SELECT SUM(y) FROM triples WHERE x = 7))
FROM a WHERE id < 10;

-- Statistics (O20, O21)

-- The condition that keeps fewer rows comes first, although no key shows it.
sampled snapshot answer=1 rows<=1002
SELECT 1 FROM a JOIN pairs ON pairs.id = a.id WHERE a.n >= 0 AND a.g >= 0 AND pairs.n = 7;

-- One scan is cheaper than a lookup for each row.
sampled snapshot answer=900 requests<=4
SELECT s FROM pairs WHERE NOT EXISTS (SELECT 1 FROM triples WHERE triples.x = pairs.id);

-- An index is of no use for nearly all rows. Under locks, the bounded read wins anyway.
sampled snapshot answer=990 rows<=1000
SELECT * FROM triples WHERE n BETWEEN 10 AND 2000;

sampled answer=990 locked<=1980 rows=1980
SELECT * FROM triples WHERE n BETWEEN 10 AND 2000;

-- Long scans (O25, Q8). The children of `a` fill its first page.

snapshot answer=1 tasks=8
SELECT SUM(y) FROM a@{FORCE_INDEX=_BASE_TABLE};

snapshot answer=1 rows<=2200
SELECT SUM(y) FROM child@{FORCE_INDEX=_BASE_TABLE} WHERE d = DATE '1970-01-02';

snapshot answer=1 tasks=0
SELECT SUM(y) FROM triples;

-- The modes of locks (O22, O23)

answer=10 locked<=20 exclusive=10
DELETE FROM a WHERE id IN (SELECT y FROM triples WHERE x = 7);

answer=1 locked<=1 exclusive=1
SELECT * FROM a WHERE id = 7 FOR UPDATE;

-- The index has all columns, but the rows are locked too.
answer=10 locked<=20 exclusive=20
SELECT y FROM a WHERE x = 7 FOR UPDATE;

answer=10 locked<=11 exclusive=11
SELECT * FROM (SELECT * FROM parents) WHERE id = 950 FOR UPDATE;

answer=1 locked=2 exclusive=1
SELECT * FROM a WHERE id = (SELECT x FROM a WHERE id = 77) FOR UPDATE;

answer=1 locked=2 exclusive=1
WITH w AS (SELECT x FROM a WHERE id = 77) SELECT a.s FROM w JOIN a ON a.id = w.x FOR UPDATE;

answer=1 locked=2 exclusive=2
@{LOCK_SCANNED_RANGES=exclusive} SELECT * FROM a WHERE id = (SELECT x FROM a WHERE id = 77);

-- Long statements

answer=1 rows<=64 requests<=64 locked<=1
SELECT t0.s FROM a AS t0 «63| JOIN a AS t# ON t#.id = t0.id» WHERE t0.id = 7;

answer=10 rows<=640 requests<=64 locked<=20
SELECT t0.s FROM a AS t0 «63| LEFT JOIN a AS t# ON t#.id = t0.y» WHERE t0.id < 10;

-- Many keys need few requests.
answer=1000 rows<=1000 requests<=100
SELECT s FROM a WHERE id IN (0«99999|,#»);

answer=1000 rows<=1000 requests<=10 locked<=1000
SELECT s FROM a WHERE id = 0«9999| OR id = #»;

-- Windows, set operations and WITH (O3, O6, O16)

answer=10 rows<=10 locked<=10
SELECT * FROM (SELECT id, RANK() OVER (PARTITION BY id ORDER BY y) FROM child) WHERE id = 907;

answer=6 rows<=12 locked<=15
SELECT c.id, c.x FROM a JOIN child AS c ON c.id = a.id WHERE a.id IN (901, 902, 903)
QUALIFY ROW_NUMBER() OVER (PARTITION BY c.id ORDER BY c.x) <= 2;

answer=1 rows<=2 locked<=2
SELECT * FROM (SELECT id FROM a INTERSECT ALL SELECT id FROM a) WHERE id = 7;

answer=1 rows<=2 locked<=2
WITH w AS (SELECT * FROM a) SELECT * FROM w AS l, w AS r WHERE l.id = 1 AND r.id = 2;

answer=10 rows<=10
WITH w AS (SELECT x, COUNT(*) AS n FROM child WHERE id = 907 GROUP BY x)
SELECT x FROM w WHERE n = (SELECT MAX(n) FROM w);

-- A condition that can fail removes rows before a join (O3)

answer=10 rows<=1010
SELECT child.x FROM a LEFT JOIN child USING (id) WHERE a.s LIKE CONCAT('%90', CAST(@seven AS STRING));

answer=10 rows<=110
SELECT child.x FROM triples AS t JOIN child USING (id) WHERE t.x BETWEEN 90 AND 99 AND t.n - 900 = @seven;

answer=10 rows<=1011
SELECT child.x FROM triples AS t LEFT JOIN child USING (id) WHERE t.f = (SELECT f FROM a WHERE id = 907);

answer=10 rows<=1010
SELECT child.x FROM triples AS t LEFT JOIN child USING (id)
WHERE EXISTS (SELECT 1 FROM UNNEST([t.n]) AS e WHERE e - 900 = @seven);

answer=0 requests=0
SELECT * FROM a WHERE @seven + 1 = 0;

-- A computed value or a subquery gives the keys and the order that a constant gives

answer=2 rows<=4
SELECT child.x FROM child JOIN a USING (id) WHERE child.id = 900 + @seven ORDER BY child.x DESC LIMIT 2;

answer=11 rows<=12
SELECT id FROM (SELECT id FROM a UNION ALL SELECT id FROM child) WHERE id = (SELECT id FROM a WHERE id = 907);

answer=10 rows<=30
SELECT id FROM a WHERE EXISTS (SELECT 1 FROM triples AS t WHERE t.id = a.id AND t.x = @seven + 1 AND t.y > 0) LIMIT 10;

-- WITH queries and pipes keep keys and orders (O6)

answer=1 rows<=1
WITH one AS (SELECT * FROM a), two AS (SELECT id, s FROM one) SELECT s FROM two WHERE id = @seven;

answer=3 rows<=3
WITH one AS (SELECT * FROM triples) SELECT s FROM one ORDER BY x DESC LIMIT 3;

answer=3 rows<=6
SELECT * FROM a |> ORDER BY x DESC |> LIMIT 3;

-- One joined row gives keys, even if another table must be scanned (O10)

answer=14 rows<=1008
SELECT u.id FROM (SELECT id FROM a UNION ALL SELECT id FROM triples) AS u JOIN a ON u.id < a.y WHERE a.id = @seven;
