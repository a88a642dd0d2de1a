-- Commit 19162ed1 accepted the last three statements. They leave a stale generated value, a row that
-- breaks its check, and two invalid views.
CREATE TABLE towns (
  id INT64, name STRING(20), size INT64, letters INT64 AS (LENGTH(name)) STORED,
  CONSTRAINT short CHECK (LENGTH(name) < 7), SYNONYM (places)
) PRIMARY KEY (id);
INSERT INTO towns (id, name) VALUES (1, 'Bern'), (2, 'Köln'), (3, 'Zürich');
CREATE INDEX by_size ON towns (size);
CREATE VIEW sizes AS SELECT size FROM towns@{FORCE_INDEX=by_size};
CREATE VIEW ids AS SELECT id FROM places;
CREATE FUNCTION half(n INT64) AS (DIV(n, 2));
CREATE VIEW halves AS SELECT half(id) AS n FROM towns;
ALTER TABLE towns ALTER COLUMN name BYTES(20);
DROP INDEX by_size;
ALTER TABLE towns DROP SYNONYM places;
