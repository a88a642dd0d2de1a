CREATE TABLE raw (
  id INT64 NOT NULL,
  s STRING(MAX),
  day DATE AS (s::date) STORED,
) PRIMARY KEY (id);
CREATE INDEX by_day ON raw (day);
CREATE FUNCTION truth(s STRING) RETURNS BOOL AS (s :: boolean);
CREATE VIEW seen AS SELECT id, day, truth(s) AS truth, DATE '2024-01-15' + interval '36' hour AS later FROM raw;
INSERT INTO raw (id, s) VALUES (1, '2024-02-01 10:30'), (2, 't');
