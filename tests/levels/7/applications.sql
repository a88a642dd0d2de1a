-- In PostgreSQL's dialect. schemas.txt has the rows of the catalog that these statements have written.
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE hosts (id int PRIMARY KEY, name text, mood mood, address inet,
  parent int REFERENCES hosts MATCH FULL ON UPDATE SET DEFAULT ON DELETE SET NULL DEFERRABLE INITIALLY DEFERRED);
CREATE UNIQUE INDEX named ON hosts (lower(name) text_pattern_ops NULLS FIRST) WHERE mood = 'glad';
ALTER TABLE hosts ADD CONSTRAINT positive CHECK (id > 0) NOT VALID;
CREATE SEQUENCE steps AS integer INCREMENT 3 MAXVALUE 99 OWNED BY hosts.id;
CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM hosts;
COMMENT ON TYPE mood IS 'type';
COMMENT ON TABLE hosts IS 'table';
COMMENT ON COLUMN hosts.id IS 'column';
COMMENT ON INDEX named IS 'index';
COMMENT ON CONSTRAINT positive ON hosts IS 'constraint';
START BATCH DDL;
CREATE INDEX partial ON hosts (name) WHERE id > 5;
ALTER TABLE hosts ADD CHECK (id < 99) NOT VALID;
CREATE SEQUENCE more INCREMENT 2;
CREATE TABLE late (id int GENERATED ALWAYS AS IDENTITY (INCREMENT 2), note text);
ALTER TABLE late ALTER note TYPE int USING length(note);
COMMENT ON TYPE mood IS 'other';
RUN BATCH;
