-- The statements that wrote the folder `interrupted`. The process was killed after the first change of the batch.
CREATE TABLE t (id INT64 NOT NULL, a INT64) PRIMARY KEY (id);
INSERT INTO t (id, a) VALUES (1, 1);
START BATCH DDL;
ALTER TABLE t ADD COLUMN c INT64 DEFAULT (7);
CREATE INDEX by_c ON t (c);
ALTER TABLE t DROP COLUMN a;
CREATE TABLE done (id INT64 NOT NULL) PRIMARY KEY (id);
RUN BATCH;
