CREATE TABLE shelves (id int PRIMARY KEY, room text NOT NULL)
----
CREATE TABLE

CREATE TABLE books (id int PRIMARY KEY, shelf int, title text, price numeric, weight float8, loan interval)
----
CREATE TABLE

CREATE INDEX ON books (price)
----
CREATE INDEX

CREATE INDEX ON books (weight DESC)
----
CREATE INDEX

INSERT INTO shelves VALUES (1, 'hall'), (2, 'study'), (3, 'attic')
----
INSERT 0 3

INSERT INTO books VALUES (1, 1, 'atlas', 30.00, 2.5, '1 month'), (2, 1, 'birds', 12.5, 'NaN', '30 days'),
  (3, 2, 'cacti', 12.50, 0.5, '7 days'), (4, 2, 'dunes', NULL, 1, NULL), (5, NULL, 'elms', 8, NULL, '168 hours')
----
INSERT 0 5

-- An index keeps the scale of each value, and puts NULL last.
SELECT id, price FROM books ORDER BY price, id
----
columns id:23|price:1700
row 5|8
row 2|12.5
row 3|12.50
row 1|30.00
row 4|NULL
SELECT 5

SELECT id FROM books ORDER BY price DESC LIMIT 2
----
columns id:23
row 4
row 1
SELECT 2

SELECT id, price FROM books WHERE price = 12.500 ORDER BY id
----
columns id:23|price:1700
row 2|12.5
row 3|12.50
SELECT 2

SELECT id FROM books WHERE price > 10 ORDER BY id
----
columns id:23
row 1
row 2
row 3
SELECT 3

-- NaN is above all numbers.
SELECT id FROM books WHERE weight > 2 ORDER BY weight
----
columns id:23
row 1
row 2
SELECT 2

SELECT min(weight), max(weight), count(DISTINCT price) AS prices, count(DISTINCT loan) AS loans FROM books
----
columns min:701|max:701|prices:20|loans:20
row 0.5|NaN|3|2
SELECT 1

SELECT id FROM books WHERE id > 3.5 OR id = 1.0 OR id = 2.5 ORDER BY id
----
columns id:23
row 1
row 4
row 5
SELECT 3

SELECT count(*) FROM books WHERE id < 3000000000
----
columns count:20
row 5
SELECT 1

SELECT id FROM books WHERE (shelf, id) > (1, 1) ORDER BY shelf, id
----
columns id:23
row 2
row 3
row 4
SELECT 3

SELECT id FROM books WHERE id = ANY ('{2,NULL,4}') ORDER BY id
----
columns id:23
row 2
row 4
SELECT 2

SELECT id FROM books ORDER BY id OFFSET 3 ROWS FETCH FIRST 1 ROW ONLY
----
columns id:23
row 4
SELECT 1

SELECT id FROM books LIMIT -1
----
ERROR 2201W

SELECT room, count(b.id) FROM shelves s LEFT JOIN books b ON b.shelf = s.id GROUP BY s.id ORDER BY room
----
columns room:25|count:20
row attic|0
row hall|2
row study|2
SELECT 3

SELECT room, title FROM shelves s FULL JOIN books b ON b.shelf = s.id WHERE room IS NULL OR title IS NULL ORDER BY room
----
columns room:25|title:25
row attic|NULL
row NULL|elms
SELECT 2

SELECT id, room, title FROM shelves JOIN books USING (id) ORDER BY id
----
columns id:23|room:25|title:25
row 1|hall|atlas
row 2|study|birds
row 3|attic|cacti
SELECT 3

SELECT a.id, b.id FROM books a JOIN books b ON a.loan = b.loan AND a.id < b.id ORDER BY 1
----
columns id:23|id:23
row 1|2
row 3|5
SELECT 2

SELECT room, title FROM shelves s LEFT JOIN LATERAL (SELECT title FROM books WHERE shelf = s.id ORDER BY id DESC LIMIT 1) b ON true ORDER BY room
----
columns room:25|title:25
row attic|NULL
row hall|birds
row study|dunes
SELECT 3

SELECT id FROM shelves, books
----
ERROR 42702

-- One NULL makes NOT IN unknown.
SELECT room FROM shelves WHERE id NOT IN (SELECT shelf FROM books)
----
columns room:25
SELECT 0

SELECT room FROM shelves s WHERE NOT EXISTS (SELECT FROM books WHERE shelf = s.id)
----
columns room:25
row attic
SELECT 1

SELECT title FROM books WHERE price >= ALL (SELECT price FROM books WHERE price IS NOT NULL)
----
columns title:25
row atlas
SELECT 1

SELECT (SELECT id FROM books)
----
ERROR 21000

SELECT room, ARRAY(SELECT title FROM books WHERE shelf = s.id ORDER BY id) FROM shelves s ORDER BY room
----
columns room:25|array:1009
row attic|{}
row hall|{atlas,birds}
row study|{cacti,dunes}
SELECT 3

SELECT shelf, sum(price), count(*) FILTER (WHERE price > 20), string_agg(title, '+' ORDER BY title DESC) FROM books GROUP BY 1 ORDER BY 1
----
columns shelf:23|sum:1700|count:20|string_agg:25
row 1|42.50|1|birds+atlas
row 2|12.50|0|dunes+cacti
row NULL|8|0|elms
SELECT 3

SELECT shelf FROM books GROUP BY shelf HAVING avg(price) > 10 ORDER BY shelf
----
columns shelf:23
row 1
row 2
SELECT 2

SELECT count(*), sum(price), array_agg(id), bool_and(true) FROM books WHERE false
----
columns count:20|sum:1700|array_agg:1007|bool_and:16
row 0|NULL|NULL|NULL
SELECT 1

SELECT title FROM books GROUP BY shelf
----
ERROR 42803

SELECT id FROM books WHERE count(*) > 1
----
ERROR 42803

SELECT percentile_cont(0.25) WITHIN GROUP (ORDER BY id), percentile_disc(0.5) WITHIN GROUP (ORDER BY title) FROM books
----
columns percentile_cont:701|percentile_disc:25
row 2|cacti
SELECT 1

SELECT DISTINCT ON (shelf) shelf, title FROM books ORDER BY shelf, id DESC
----
columns shelf:23|title:25
row 1|birds
row 2|dunes
row NULL|elms
SELECT 3

SELECT id, rank() OVER w, dense_rank() OVER w, sum(id) OVER w FROM books WINDOW w AS (ORDER BY price) ORDER BY id
----
columns id:23|rank:20|dense_rank:20|sum:20
row 1|4|3|11
row 2|2|2|10
row 3|2|2|10
row 4|5|4|15
row 5|1|1|5
SELECT 5

SELECT id, lag(title) OVER (PARTITION BY shelf ORDER BY id), sum(price) OVER (ORDER BY id ROWS 1 PRECEDING) FROM books ORDER BY id
----
columns id:23|lag:25|sum:1700
row 1|NULL|30.00
row 2|atlas|42.50
row 3|NULL|25.00
row 4|cacti|12.50
row 5|NULL|8
SELECT 5

SELECT shelf FROM books EXCEPT ALL SELECT id FROM shelves ORDER BY 1
----
columns shelf:23
row 1
row 2
row NULL
SELECT 3

SELECT 1 AS n UNION SELECT 2.5 INTERSECT SELECT 2.5 ORDER BY n
----
columns n:1700
row 1
row 2.5
SELECT 2

WITH RECURSIVE ring (n) AS (SELECT 1 UNION SELECT n % 3 + 1 FROM ring) SELECT n FROM ring ORDER BY n
----
columns n:23
row 1
row 2
row 3
SELECT 3

SELECT * FROM unnest(ARRAY['x', 'y']) WITH ORDINALITY AS t (letter, place) ORDER BY place
----
columns letter:25|place:20
row x|1
row y|2
SELECT 2

SELECT json_agg(room ORDER BY id), jsonb_object_agg(room, id) FROM shelves
----
columns json_agg:114|jsonb_object_agg:3802
row ["hall", "study", "attic"]|{"hall": 1, "attic": 3, "study": 2}
SELECT 1

SELECT row_to_json(s) FROM shelves s WHERE id = 1
----
columns row_to_json:114
row {"id":1,"room":"hall"}
SELECT 1
