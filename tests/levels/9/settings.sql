CREATE PLACEMENT home OPTIONS (read_write = 'z1:1', leader_zone = 'z1');
CREATE DATABASE shop;
USE shop;
CREATE TABLE orders (region STRING(MAX), id INT64) PRIMARY KEY (region, id);
CREATE TABLE notes (id INT64) PRIMARY KEY (id);
INSERT INTO orders (region, id) VALUES ('north', 1), ('south', 2);
ALTER TABLE notes SET OPTIONS (placement = 'home');
ALTER DIRECTORY orders ('north') SET OPTIONS (placement = 'home');
ALTER DATABASE SET OPTIONS (version_retention_period = '7d');
