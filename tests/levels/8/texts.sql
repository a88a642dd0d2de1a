-- Stored texts whose meaning depends on their marks. Release 0.1.6 ran this file.
CREATE TABLE shifts (
  id INT64 NOT NULL,
  written STRING(40) NOT NULL,
  began TIMESTAMP NOT NULL,
  pause TIME DEFAULT (TIME '12:30:00'),
  day DATE AS (written::DATE) STORED,
  ends TIMESTAMP AS (began + INTERVAL 9 HOUR) STORED,
  CONSTRAINT is_dated CHECK (written::DATE > DATE '2000-01-01'),
) PRIMARY KEY (id);
CREATE VIEW late SQL SECURITY INVOKER AS SELECT s.id, s.began + INTERVAL 2 HOUR AS later FROM shifts s;
INSERT INTO shifts (id, written, began) VALUES (1, '2026-03-01', '2026-03-01T08:00:00.000000007Z');
