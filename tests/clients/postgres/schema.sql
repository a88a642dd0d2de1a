-- The tables that the tests of each driver find in their database.
CREATE TABLE keys (id serial PRIMARY KEY, name text NOT NULL);
CREATE TABLE commits (n integer PRIMARY KEY);
CREATE TABLE uniques (n integer UNIQUE);
CREATE TABLE counter (id integer PRIMARY KEY, n integer NOT NULL);
CREATE TABLE growing (a integer PRIMARY KEY);
CREATE TABLE survivors (n integer PRIMARY KEY);
INSERT INTO counter VALUES (1, 0);
INSERT INTO growing VALUES (1);
