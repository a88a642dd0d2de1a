SELECT 2 ^ 3 ^ 2 AS a, -2 ^ 2 AS b, 1 + 2 << 1 AS c, 5 # 3 AS d, ~5 AS e
----
columns a:701|b:701|c:23|d:23|e:23
row 64|4|6|6|-6
SELECT 1

SELECT round(1234.567, -2) AS a, round(1234.567, 1) AS b, trunc(-1.99) AS c, ceil(-1.5) AS d, floor(-1.5) AS e
----
columns a:1700|b:1700|c:1700|d:1700|e:1700
row 1200|1234.6|-1|-1|-2
SELECT 1

SELECT sqrt(2.0), ln(10.0), exp(1.0), log(2, 8)
----
columns sqrt:1700|ln:1700|exp:1700|log:1700
row 1.414213562373095|2.3025850929940457|2.7182818284590452|3.0000000000000000
SELECT 1

SELECT abs(-3), sign(-0.5), mod(9, 4), div(9.5, 2)
----
columns abs:23|sign:1700|mod:23|div:1700
row 3|-1|1|4
SELECT 1

SELECT sqrt(-1)
----
ERROR 2201F

SELECT greatest(1, NULL, 2.5), least('b', 'a'), coalesce(NULL, 2), nullif(3, 3)
----
columns greatest:1700|least:25|coalesce:23|nullif:23
row 2.5|a|2|NULL
SELECT 1

SELECT substr('lantern', 0, 3) AS a, substr('lantern', 4) AS b, left('lantern', -2), right('lantern', 3)
----
columns a:25|b:25|left:25|right:25
row la|tern|lante|ern
SELECT 1

SELECT substr('lantern', 1, -1)
----
ERROR 22011

SELECT position('t' IN 'lantern'), strpos('lantern', 'z'), overlay('lantern' PLACING 'X' FROM 2 FOR 3)
----
columns position:23|strpos:23|overlay:25
row 4|0|lXern
SELECT 1

SELECT lpad('7', 3, '0'), rpad('long', 2), trim(BOTH 'xy' FROM 'xyaxbx'), ltrim('  a')
----
columns lpad:25|rpad:25|btrim:25|ltrim:25
row 007|lo|axb|a
SELECT 1

SELECT upper('oak'), lower('ELM'), initcap('red-oak tree'), reverse('año'), repeat('ab', 2)
----
columns upper:25|lower:25|initcap:25|reverse:25|repeat:25
row OAK|elm|Red-Oak Tree|oña|abab
SELECT 1

SELECT replace('banana', 'an', '-'), translate('banana', 'an', 'o'), split_part('a/b/c', '/', -1)
----
columns replace:25|translate:25|split_part:25
row b--a|booo|c
SELECT 1

SELECT concat('a', NULL, 1, true), concat_ws('-', 'a', NULL, 'b'), 'a' || NULL AS strict
----
columns concat:25|concat_ws:25|strict:25
row a1t|a-b|NULL
SELECT 1

SELECT format('%s %I %L %L %%', 'a', 'Two Words', 'it''s', NULL)
----
columns format:25
row a "Two Words" 'it''s' NULL %
SELECT 1

SELECT quote_ident('select'), quote_literal('it''s'), quote_nullable(NULL)
----
columns quote_ident:25|quote_literal:25|quote_nullable:25
row "select"|'it''s'|NULL
SELECT 1

SELECT length('año'), octet_length('año'), ascii('A'), chr(241), to_hex(255)
----
columns length:23|octet_length:23|ascii:23|chr:25|to_hex:25
row 3|4|65|ñ|ff
SELECT 1

SELECT md5('oak'), encode('oak', 'base64'), decode('6f616b', 'hex'), sha256('oak')
----
columns md5:25|encode:25|decode:17|sha256:17
row 0d14d8e8e1249432f0e18930c4486698|b2Fr|\x6f616b|\xdf877645404747cb797334b8055b51fc081856d44f5f59a4107f3cdd495c7a0e
SELECT 1

SELECT 'a_b' LIKE 'a\_b' AS a, 'Oak' ILIKE 'o%' AS b, '5%' LIKE '5!%' ESCAPE '!' AS c, 'ab' SIMILAR TO '(a|b)+' AS d
----
columns a:16|b:16|c:16|d:16
row t|t|t|t
SELECT 1

SELECT 'Oak' ~ '^o' AS a, 'Oak' ~* '^o' AS b, 'red oak' ~ '\yoak' AS c, substring('row 42' FROM '\d+')
----
columns a:16|b:16|c:16|substring:25
row f|t|t|42
SELECT 1

SELECT regexp_replace('a1b2', '([a-z])(\d)', '\2\1', 'g'), regexp_match('k=v', '(.)=(.)'), regexp_split_to_array('a, b,c', ',\s*')
----
columns regexp_replace:25|regexp_match:1009|regexp_split_to_array:1009
row 1a2b|{k,v}|{a,b,c}
SELECT 1

SELECT 'a' ~ '('
----
ERROR 2201B

SELECT extract(year FROM date '2024-12-30') AS year, extract(isoyear FROM date '2024-12-30') AS iso, extract(week FROM date '2024-12-30') AS week
----
columns year:1700|iso:1700|week:1700
row 2024|2025|1
SELECT 1

SELECT extract(epoch FROM timestamptz '2001-01-01 00:00:00.5+00'), date_part('dow', date '2024-03-03')
----
columns extract:1700|date_part:701
row 978307200.500000|0
SELECT 1

SELECT date_trunc('week', timestamp '2024-05-19 10:00') AS week, date_trunc('quarter', date '2024-05-19') AS quarter
----
columns week:1114|quarter:1184
row 2024-05-13 00:00:00|2024-04-01 00:00:00+00
SELECT 1

SELECT age(timestamp '2024-03-01', timestamp '2021-12-31'), justify_hours('50 hours'), justify_days('65 days')
----
columns age:1186|justify_hours:1186|justify_days:1186
row 2 years 2 mons 1 day|2 days 02:00:00|2 mons 5 days
SELECT 1

SELECT make_date(2024, 2, 29), make_time(1, 2, 3.5), make_timestamp(2024, 1, 2, 3, 4, 5), to_timestamp(86400)
----
columns make_date:1082|make_time:1083|make_timestamp:1114|to_timestamp:1184
row 2024-02-29|01:02:03.5|2024-01-02 03:04:05|1970-01-02 00:00:00+00
SELECT 1

SELECT to_char(timestamp '2024-03-05 14:07:09', 'Dy, FMDD Mon YYYY HH12:MI:SS AM') AS time
----
columns time:25
row Tue, 5 Mar 2024 02:07:09 PM
SELECT 1

SELECT to_date('2024 60', 'YYYY DDD'), to_timestamp('05.03.2024 14', 'DD.MM.YYYY HH24')
----
columns to_date:1082|to_timestamp:1184
row 2024-02-29|2024-03-05 14:00:00+00
SELECT 1

-- The first time does not exist in that zone, and the second exists twice.
SELECT timestamp '2021-03-14 02:30' AT TIME ZONE 'America/New_York' AS gap, timestamp '2021-11-07 01:30' AT TIME ZONE 'America/New_York' AS twice
----
columns gap:1184|twice:1184
row 2021-03-14 07:30:00+00|2021-11-07 06:30:00+00
SELECT 1

SELECT (ARRAY[4, 5, 6])[2] AS one, (ARRAY[4, 5, 6])[0] AS none, (ARRAY[4, 5, 6])[2:] AS tail
----
columns one:23|none:23|tail:1007
row 5|NULL|{5,6}
SELECT 1

SELECT cardinality('{}'::int[]), array_length('{}'::int[], 1), array_position(ARRAY[4, NULL], NULL)
----
columns cardinality:23|array_length:23|array_position:23
row 0|NULL|2
SELECT 1

SELECT ARRAY[1] || 2 AS appended, array_remove(ARRAY[1, 2, 1], 1), ARRAY[1, 2] @> ARRAY[2] AS has, ARRAY[1] && ARRAY[2] AS meets
----
columns appended:1007|array_remove:1007|has:16|meets:16
row {1,2}|{2}|t|f
SELECT 1

SELECT array_to_string(ARRAY[1, NULL, 3], ',', '*'), string_to_array('a,,b', ',', '')
----
columns array_to_string:25|string_to_array:1009
row 1,*,3|{a,NULL,b}
SELECT 1

SELECT d -> 'a' AS a, d #>> '{a,-1}' AS last, d ->> 'n' AS n, d ? 'n' AS has FROM (SELECT '{"a":[1,"x"],"n":null}'::jsonb) t (d)
----
columns a:3802|last:25|n:25|has:16
row [1, "x"]|x|NULL|t
SELECT 1

SELECT jsonb_set('{"a":[1]}', '{a,5}', '2'), '{"a":1,"b":2}'::jsonb - 'a' AS less, '{"a":1}'::jsonb || '{"a":2}' AS merged
----
columns jsonb_set:3802|less:3802|merged:3802
row {"a": [1, 2]}|{"b": 2}|{"a": 2}
SELECT 1

SELECT json_build_object('n', 1.0, 'list', ARRAY[1]), jsonb_build_array(1, 'a', NULL), to_json(date '2024-01-02')
----
columns json_build_object:114|jsonb_build_array:3802|to_json:114
row {"n" : 1.0, "list" : [1]}|[1, "a", null]|"2024-01-02"
SELECT 1

SELECT jsonb_typeof('[]'), jsonb_array_length('[1,[2,3]]'), jsonb_strip_nulls('{"a":null,"b":[null]}')
----
columns jsonb_typeof:25|jsonb_array_length:23|jsonb_strip_nulls:3802
row array|2|{"b": [null]}
SELECT 1

SELECT * FROM jsonb_each_text('{"b":[1],"a":"x"}') ORDER BY key
----
columns key:25|value:25
row a|x
row b|[1]
SELECT 2

SELECT * FROM generate_series(10, 1, -4) AS n ORDER BY n
----
columns n:23
row 2
row 6
row 10
SELECT 3

SELECT sum(n), avg(n), stddev(n), var_pop(n) FROM (VALUES (1), (2), (4)) t (n)
----
columns sum:20|avg:1700|stddev:1700|var_pop:1700
row 7|2.3333333333333333|1.5275252316519467|1.5555555555555556
SELECT 1

SELECT lower(1)
----
ERROR 42883

SELECT nullif(1::real, 2), nullif(1, 2::real) AS wider, nullif(date '2026-03-01', timestamp '2026-03-02') AS day
----
columns nullif:700|wider:701|day:1082
row 1|1|2026-03-01
SELECT 1
