CREATE TABLE spots (id INT64 PRIMARY KEY, tag INT64, name STRING(MAX), e ARRAY<FLOAT64>(vector_length=>2));
CREATE VECTOR INDEX near ON spots (e, tag) STORING (name) WHERE e IS NOT NULL OPTIONS (distance_type = 'EUCLIDEAN');
INSERT INTO spots (id, tag, e) SELECT i, MOD(i, 7), [MOD(i, 25) + 0.0, DIV(i, 25)] FROM UNNEST(GENERATE_ARRAY(1, 300)) AS i;
ANALYZE;
DELETE FROM spots WHERE id = 300;
