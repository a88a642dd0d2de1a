-- All tables have the same columns, so that any of them fits any place in a random query.
-- `…` stands for those that are not listed: see `COLUMNS` in `values.rs`.

CREATE TABLE a (id INT64 NOT NULL, …) PRIMARY KEY (id);
CREATE INDEX a_x ON a (x) STORING (y);
CREATE INDEX a_s ON a (s DESC, y);
CREATE NULL_FILTERED INDEX a_y_f ON a (y, f);

CREATE TABLE child (id INT64 NOT NULL, …) PRIMARY KEY (id, x DESC),
  INTERLEAVE IN PARENT a ON DELETE CASCADE;
CREATE INDEX child_y ON child (id, y), INTERLEAVE IN a;
CREATE INDEX child_f ON child (f) STORING (s);

CREATE TABLE pairs (id INT64, …) PRIMARY KEY (s, f DESC);
CREATE UNIQUE INDEX pairs_id ON pairs (id);
CREATE UNIQUE NULL_FILTERED INDEX pairs_x_y ON pairs (x, y DESC);

CREATE TABLE triples (id INT64 NOT NULL, …) PRIMARY KEY (x, y DESC, id);
CREATE INDEX triples_n ON triples (n);
CREATE INDEX triples_g ON triples (g DESC);
CREATE INDEX triples_b_d ON triples (b, d);

CREATE VIEW parents SQL SECURITY INVOKER AS
  SELECT a.id, child.x, a.y, a.f, child.g, a.n, a.s, child.b, a.d
  FROM a LEFT JOIN child ON child.id = a.id;
