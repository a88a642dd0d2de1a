-- The same in PostgreSQL's dialect. Release 0.1.6 ran this file in the database `shop`.
CREATE TABLE visits (
  id int PRIMARY KEY,
  seen timestamptz NOT NULL DEFAULT '2026-01-31 20:00',
  first text,
  last text,
  CONSTRAINT is_early CHECK (seen::date < DATE '2027-01-01')
);
CREATE VIEW early AS SELECT id, concat(first, last) AS name FROM visits WHERE seen <= '2026-01-31 20:00';
INSERT INTO visits (id, first) VALUES (1, 'Ada');
