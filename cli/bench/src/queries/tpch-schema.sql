-- The eight tables of TPC-H. Amounts of money are exact.

CREATE TABLE region (
  r_regionkey INT64 NOT NULL,
  r_name      STRING(25) NOT NULL,
  r_comment   STRING(152),
) PRIMARY KEY (r_regionkey);

CREATE TABLE nation (
  n_nationkey INT64 NOT NULL,
  n_name      STRING(25) NOT NULL,
  n_regionkey INT64 NOT NULL,
  n_comment   STRING(152),
) PRIMARY KEY (n_nationkey);

CREATE TABLE supplier (
  s_suppkey   INT64 NOT NULL,
  s_name      STRING(25) NOT NULL,
  s_address   STRING(40) NOT NULL,
  s_nationkey INT64 NOT NULL,
  s_phone     STRING(15) NOT NULL,
  s_acctbal   NUMERIC NOT NULL,
  s_comment   STRING(101) NOT NULL,
) PRIMARY KEY (s_suppkey);

CREATE TABLE part (
  p_partkey     INT64 NOT NULL,
  p_name        STRING(55) NOT NULL,
  p_mfgr        STRING(25) NOT NULL,
  p_brand       STRING(10) NOT NULL,
  p_type        STRING(25) NOT NULL,
  p_size        INT64 NOT NULL,
  p_container   STRING(10) NOT NULL,
  p_retailprice NUMERIC NOT NULL,
  p_comment     STRING(23) NOT NULL,
) PRIMARY KEY (p_partkey);

CREATE TABLE partsupp (
  ps_partkey    INT64 NOT NULL,
  ps_suppkey    INT64 NOT NULL,
  ps_availqty   INT64 NOT NULL,
  ps_supplycost NUMERIC NOT NULL,
  ps_comment    STRING(199) NOT NULL,
) PRIMARY KEY (ps_partkey, ps_suppkey);

CREATE TABLE customer (
  c_custkey    INT64 NOT NULL,
  c_name       STRING(25) NOT NULL,
  c_address    STRING(40) NOT NULL,
  c_nationkey  INT64 NOT NULL,
  c_phone      STRING(15) NOT NULL,
  c_acctbal    NUMERIC NOT NULL,
  c_mktsegment STRING(10) NOT NULL,
  c_comment    STRING(117) NOT NULL,
) PRIMARY KEY (c_custkey);

CREATE TABLE orders (
  o_orderkey      INT64 NOT NULL,
  o_custkey       INT64 NOT NULL,
  o_orderstatus   STRING(1) NOT NULL,
  o_totalprice    NUMERIC NOT NULL,
  o_orderdate     DATE NOT NULL,
  o_orderpriority STRING(15) NOT NULL,
  o_clerk         STRING(15) NOT NULL,
  o_shippriority  INT64 NOT NULL,
  o_comment       STRING(79) NOT NULL,
) PRIMARY KEY (o_orderkey);

CREATE TABLE lineitem (
  l_orderkey      INT64 NOT NULL,
  l_partkey       INT64 NOT NULL,
  l_suppkey       INT64 NOT NULL,
  l_linenumber    INT64 NOT NULL,
  l_quantity      NUMERIC NOT NULL,
  l_extendedprice NUMERIC NOT NULL,
  l_discount      NUMERIC NOT NULL,
  l_tax           NUMERIC NOT NULL,
  l_returnflag    STRING(1) NOT NULL,
  l_linestatus    STRING(1) NOT NULL,
  l_shipdate      DATE NOT NULL,
  l_commitdate    DATE NOT NULL,
  l_receiptdate   DATE NOT NULL,
  l_shipinstruct  STRING(25) NOT NULL,
  l_shipmode      STRING(10) NOT NULL,
  l_comment       STRING(44) NOT NULL,
) PRIMARY KEY (l_orderkey, l_linenumber);

-- `scripts/peers.py` creates the same index in PostgreSQL.
CREATE INDEX lineitem_by_part ON lineitem (l_partkey, l_suppkey);
