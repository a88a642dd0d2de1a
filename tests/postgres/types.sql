-- A literal gets the smallest type that holds it.
SELECT 7 AS a, 3000000000 AS b, 10000000000000000000 AS c, 7.0 AS d, 'x' AS e, NULL AS f
----
columns a:23|b:20|c:1700|d:1700|e:25|f:25
row 7|3000000000|10000000000000000000|7.0|x|NULL
SELECT 1

SELECT 1::int2 + 1::int2 AS a, 1::int2 + 1 AS b, 1 + 1::int8 AS c, 1 + 1.0 AS d, 1::real + 1 AS e
----
columns a:21|b:23|c:20|d:1700|e:701
row 2|2|2|2.0|2
SELECT 1

SELECT 2147483647 + 1
----
ERROR 22003

SELECT 32767::int2 + 1::int2
----
ERROR 22003

SELECT (-9223372036854775807 - 1) / -1
----
ERROR 22003

SELECT -7 / 2 AS quotient, -7 % 2 AS rest, 7 % (-2) AS other
----
columns quotient:23|rest:23|other:23
row -3|-1|1
SELECT 1

SELECT 1 / 0
----
ERROR 22012

SELECT ' 42 '::int AS padded, '+5'::int2 AS signed
----
columns padded:23|signed:21
row 42|5
SELECT 1

SELECT '4.2'::int
----
ERROR 22P02

-- A numeric rounds away from zero, and a float to the even neighbour.
SELECT 2.5::int AS a, (-2.5)::int AS b, 2.5::float8::int AS c, 3.5::float8::int AS d
----
columns a:23|b:23|c:23|d:23
row 3|-3|2|4
SELECT 1

SELECT 1.10 + 2.205 AS sum, 1.10 * 2.0 AS product, 1 / 3.0 AS third, 1e10 / 3 AS large
----
columns sum:1700|product:1700|third:1700|large:1700
row 3.305|2.200|0.33333333333333333333|3333333333.33333333
SELECT 1

SELECT 12.345::numeric(4, 2) AS rounded, 12::numeric(5, 3) AS padded
----
columns rounded:1700|padded:1700
row 12.35|12.000
SELECT 1

SELECT 99.995::numeric(4, 2)
----
ERROR 22003

SELECT 'NaN'::numeric = 'NaN' AS same, 'NaN'::numeric > 1e100 AS above, 'NaN'::numeric + 1 AS sum
----
columns same:16|above:16|sum:1700
row t|t|NaN
SELECT 1

SELECT 0.1::float8 + 0.2::float8 AS sum, 1e15::float8 AS large, 1e-5::float8 AS small, 1e6::real AS single
----
columns sum:701|large:701|small:701|single:700
row 0.30000000000000004|1e+15|1e-05|1e+06
SELECT 1

SELECT 'inf'::float8 AS a, '-0'::float8 AS b, 'NaN'::float8 > 'inf' AS c, 0.1::real = 0.1 AS d
----
columns a:701|b:701|c:16|d:16
row Infinity|-0|t|f
SELECT 1

SELECT 1e308::float8 * 10
----
ERROR 22003

SELECT 'yes'::bool AS a, 'OFF'::bool AS b, 2::bool AS c, true::int AS d, true::text AS e
----
columns a:16|b:16|c:16|d:23|e:25
row t|f|t|1|true
SELECT 1

SELECT NULL AND false AS a, NULL OR true AS b, NULL::bool IS UNKNOWN AS c, NULL IS NOT TRUE AS d
----
columns a:16|b:16|c:16|d:16
row f|t|t|t
SELECT 1

SELECT 'harbour'::varchar(4) AS cut, 'ab'::char(4) AS padded, 'ab'::char(4) || '!' AS joined
----
columns cut:1043|padded:1042|joined:25
row harb|ab  |ab!
SELECT 1

SELECT 'ab'::char(4) = 'ab ' AS a, 'ab'::text = 'ab ' AS b, length('ab'::char(4)) AS c
----
columns a:16|b:16|c:23
row t|f|2
SELECT 1

SELECT E'it\'s \x41' AS escaped, $q$it's$q$ AS dollars, U&'\00e9' AS unicode
----
columns escaped:25|dollars:25|unicode:25
row it's A|it's|é
SELECT 1

SELECT '\x00ff'::bytea AS hex, 'a\001'::bytea AS octal, length('é'::bytea) AS bytes
----
columns hex:17|octal:17|bytes:23
row \x00ff|\x6101|2
SELECT 1

SELECT 'A0EEBC999C0B4EF8BB6D6BB9BD380A12'::uuid
----
columns uuid:2950
row a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a12
SELECT 1

SELECT 'not-a-uuid'::uuid
----
ERROR 22P02

SELECT date '2024-02-28' + 2 AS later, date '2024-03-01' - date '2023-03-01' AS days
----
columns later:1082|days:23
row 2024-03-01|366
SELECT 1

SELECT date '2023-02-29'
----
ERROR 22008

SELECT 'March 5, 2021'::date AS words, '20210305'::date AS digits, '03/05/21'::date AS slashes
----
columns words:1082|digits:1082|slashes:1082
row 2021-03-05|2021-03-05|2021-03-05
SELECT 1

SELECT time '23:30' + interval '1 hour' AS wrapped, time '10:00' - time '12:30' AS gap
----
columns wrapped:1083|gap:1186
row 00:30:00|-02:30:00
SELECT 1

SELECT '2021-06-30 23:59:59.6'::timestamp(0) AS rounded, '2021-06-30T12:00+02'::timestamp AS local
----
columns rounded:1114|local:1114
row 2021-07-01 00:00:00|2021-06-30 12:00:00
SELECT 1

SELECT timestamptz '2021-06-30 12:00+05:30' AS shifted, timestamptz '2021-06-30 12:00 Europe/Oslo' AS named
----
columns shifted:1184|named:1184
row 2021-06-30 06:30:00+00|2021-06-30 10:00:00+00
SELECT 1

SELECT timestamp '2024-01-31' + interval '1 month' AS clipped, timestamp '2024-03-01' - timestamp '2024-01-01 06:00' AS gap
----
columns clipped:1114|gap:1186
row 2024-02-29 00:00:00|59 days 18:00:00
SELECT 1

SELECT interval '1.5 months' AS a, interval '1 day' / 7 AS b, -interval '1 day -2 hours' AS c, interval 'P1Y2M3DT4H' AS d
----
columns a:1186|b:1186|c:1186|d:1186
row 1 mon 15 days|03:25:42.857143|-1 days +02:00:00|1 year 2 mons 3 days 04:00:00
SELECT 1

SELECT interval '1 month' = interval '30 days' AS a, interval '25 hours' > interval '1 day' AS b
----
columns a:16|b:16
row t|t
SELECT 1

-- Only jsonb changes its text.
SELECT '{"bb":1, "a":2,"a":3}'::json AS plain, '{"bb":1, "a":2,"a":3}'::jsonb AS parsed
----
columns plain:114|parsed:3802
row {"bb":1, "a":2,"a":3}|{"a": 3, "bb": 1}
SELECT 1

SELECT '[1.50, 1e2]'::jsonb AS numbers, '1.0'::jsonb = '1' AS same
----
columns numbers:3802|same:16
row [1.50, 100]|t
SELECT 1

SELECT '{"a":}'::jsonb
----
ERROR 22P02

SELECT '1'::json = '1'::json
----
ERROR 42883

SELECT ARRAY['a b', '', 'NULL', NULL, '"'] AS quoted, ARRAY[1, 2.5] AS mixed, '{ 1, 2 }'::int[] AS spaced
----
columns quoted:1009|mixed:1231|spaced:1007
row {"a b","","NULL",NULL,"\""}|{1,2.5}|{1,2}
SELECT 1

SELECT ARRAY[1, NULL] = ARRAY[1, NULL] AS same, ARRAY[1, 2] < ARRAY[1, 2, 0] AS shorter
----
columns same:16|shorter:16
row t|t
SELECT 1

SELECT ROW(1, 'a b', NULL, '')
----
columns row:2249
row (1,"a b",,"")
SELECT 1

SELECT true::date
----
ERROR 42846

SELECT 1 = 'a'::text
----
ERROR 42883
