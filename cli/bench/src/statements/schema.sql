CREATE TABLE teams (
  id INT64 NOT NULL,
  name STRING(40) NOT NULL,
  PRIMARY KEY (id)
);

CREATE TABLE users (
  id INT64 NOT NULL,
  team_id INT64 NOT NULL,
  name STRING(40) NOT NULL,
  PRIMARY KEY (id)
);

CREATE TABLE posts (
  id INT64 NOT NULL,
  author_id INT64 NOT NULL,
  topic INT64 NOT NULL,
  created TIMESTAMP NOT NULL,
  title STRING(40) NOT NULL,
  body STRING(100) NOT NULL,
  likes INT64 NOT NULL,
  PRIMARY KEY (id)
);

CREATE INDEX posts_by_topic ON posts (topic, created);

CREATE TABLE comments (
  id INT64 NOT NULL,
  post_id INT64 NOT NULL,
  body STRING(100) NOT NULL,
  PRIMARY KEY (id)
);
