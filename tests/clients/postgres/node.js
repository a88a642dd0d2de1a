// The tests of node-postgres; see run.py.
const assert = require("node:assert/strict");
const { Buffer } = require("node:buffer");
const { once } = require("node:events");
const { readFileSync, writeSync } = require("node:fs");
const process = require("node:process");
const { after, before, test } = require("node:test");
const pg = require("pg");

const [db, other] = [new pg.Client(), new pg.Client()];
before(() => Promise.all([db.connect(), other.connect()]));
after(() => Promise.all([db.end(), other.end()]));

const run = async (client, text, ...values) => (await client.query({ text, values, rowMode: "array" })).rows;

// Resolves when the server has closed the connection of the request.
async function cancel(client) {
  const connection = new pg.Connection();
  connection.connect(client.port, client.host);
  await once(connection, "connect");
  connection.cancel(client.processID, client.secretKey);
  await once(connection.stream.resume(), "close");
}

test("1 values", async () => {
  assert.deepEqual(await run(db, "SELECT 1"), [[1]]);
  for (const line of readFileSync(`${__dirname}/values.txt`, "utf8").trimEnd().split("\n")) {
    const [type, text] = line.split("|");
    const [[value]] = await run(db, `SELECT $1::text::${type}`, text);
    assert.deepEqual(await run(db, `SELECT $1::${type}::text`, value), [[text]]);
  }
  // The driver sends only buffers in binary, and decodes few types from it.
  const query = { text: "SELECT $1::integer AS n", values: [Buffer.from([0, 0, 1, 2])], binary: true };
  assert.deepEqual((await db.query(query)).rows, [{ n: 258 }]);
});

test("2 generated keys", async () => {
  const rows = await run(db, "INSERT INTO keys (name) VALUES ($1), ($2), ($3) RETURNING id, name", "c", "a", "b");
  assert.deepEqual(rows, [[1, "c"], [2, "a"], [3, "b"]]);
  assert.deepEqual(await run(db, "SELECT id, name FROM keys ORDER BY id"), rows);
});

test("3 commit", async () => {
  await run(db, "BEGIN");
  await run(db, "INSERT INTO commits VALUES ($1)", 1);
  assert.deepEqual(await run(other, "SELECT n FROM commits"), []);
  await run(db, "COMMIT");
  assert.deepEqual(await run(other, "SELECT n FROM commits"), [[1]]);
});

test("4 savepoint", async () => {
  const insert = (n) => run(db, "INSERT INTO uniques VALUES ($1)", n);
  await run(db, "BEGIN");
  await insert(1);
  await run(db, "SAVEPOINT s");
  await insert(2);
  await assert.rejects(insert(1), { code: "23505", constraint: "uniques_n_key" });
  await run(db, "ROLLBACK TO s");
  await insert(3);
  await run(db, "COMMIT");
  assert.deepEqual(await run(other, "SELECT n FROM uniques ORDER BY n"), [[1], [3]]);
});

test("5 misspelled column", async () => {
  await assert.rejects(run(db, "SELECT 'é', nmae FROM keys WHERE id = $1", 1), { code: "42703", position: "13" });
  assert.deepEqual(await run(db, "SELECT 1"), [[1]]);
});

test("6 increments", async () => {
  await Promise.all([db, other].map(async (client) => {
    for (let done = 0; done < 50;) {
      try {
        await run(client, "BEGIN ISOLATION LEVEL SERIALIZABLE");
        const [[n]] = await run(client, "SELECT n FROM counter WHERE id = 1");
        await run(client, "UPDATE counter SET n = $1 WHERE id = 1", n + 1);
        await run(client, "COMMIT");
        done++;
      } catch (error) {
        await run(client, "ROLLBACK");
        assert.equal(error.code, "40001");
      }
    }
  }));
  assert.deepEqual(await run(db, "SELECT n FROM counter"), [[100]]);
});

test("7 cancel", async () => {
  let outcome;
  run(db, "SELECT pg_sleep(3600)").then((rows) => outcome = rows, (error) => outcome = error);
  // A request that comes before the query has no effect.
  while (!outcome) await cancel(db);
  assert.equal(outcome.code, "57014");
  assert.deepEqual(await run(db, "SELECT 1"), [[1]]);

  const query = db.query(new pg.Query("SELECT a FROM generate_series(1, 100000) a, generate_series(1, 100000) b"));
  const ended = assert.rejects(once(query, "end"), { code: "57014" });
  await once(query.on("row", () => {}), "row");
  await Promise.all([cancel(db), ended]);
  assert.deepEqual(await run(db, "SELECT 1"), [[1]]);
});

test("8 added column", async () => {
  const select = async (name) => (await db.query({ name, text: "SELECT * FROM growing" })).rows;
  assert.deepEqual(await select("old"), [{ a: 1 }]);
  await run(other, "ALTER TABLE growing ADD COLUMN b integer DEFAULT 2");
  await assert.rejects(select("old"), { code: "0A000", routine: "RevalidateCachedQuery" });
  assert.deepEqual(await select("new"), [{ a: 1, b: 2 }]);
});

test("9 restart", async (context) => {
  await Promise.all([db.end(), other.end()]);
  const pool = new pg.Pool({ max: 1, idleTimeoutMillis: 0 });
  context.after(() => pool.end());
  await run(pool, "INSERT INTO survivors VALUES (1)");
  const lost = once(pool, "error");
  writeSync(1, "\nrestart\n");
  await Promise.all([lost, once(process.stdin, "data")]);
  process.stdin.destroy();
  await run(pool, "INSERT INTO survivors VALUES (2)");
  assert.deepEqual(await run(pool, "SELECT n FROM survivors ORDER BY n"), [[1], [2]]);
});
