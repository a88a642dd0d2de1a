CREATE DATABASE shop DIALECT POSTGRESQL;
\c shop
CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, body text);
INSERT INTO t SELECT n, n, repeat('x', 1000000) FROM generate_series(1, 9) n;
TRUNCATE t;
INSERT INTO t VALUES (1, 2);
