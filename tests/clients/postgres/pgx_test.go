// Package postgres has the tests of pgx; see run.py.
package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

var ctx = context.Background()

type querier interface {
	Query(context.Context, string, ...any) (pgx.Rows, error)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T) *pgx.Conn {
	db, err := pgx.Connect(ctx, "")
	must(t, err)
	t.Cleanup(func() { db.Close(ctx) })
	return db
}

func run(db querier, sql string, values ...any) ([][]any, error) {
	// The rows repeat the error of Query.
	rows, _ := db.Query(ctx, sql, values...)
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) ([]any, error) { return row.Values() })
}

// expect compares the printed rows of a statement.
func expect(t *testing.T, db querier, expected, sql string, values ...any) {
	t.Helper()
	rows, err := run(db, sql, values...)
	if found := fmt.Sprint(rows); err != nil || found != expected {
		t.Fatalf("%s: expected %s, found %s and the error %v", sql, expected, found, err)
	}
}

func fails(t *testing.T, state string, err error) *pgconn.PgError {
	t.Helper()
	var report *pgconn.PgError
	if !errors.As(err, &report) || report.Code != state {
		t.Fatalf("expected the error %s, found %v", state, err)
	}
	return report
}

func Test1Values(t *testing.T) {
	db := connect(t)
	expect(t, db, "[[1]]", "SELECT 1")
	file, err := os.ReadFile("values.txt")
	must(t, err)
	for line := range strings.Lines(string(file)) {
		kind, text, _ := strings.Cut(strings.TrimSpace(line), "|")
		// The driver sends a string as text, and other values in binary.
		for _, format := range []int16{pgx.TextFormatCode, pgx.BinaryFormatCode} {
			rows, err := run(db, "SELECT $1::"+kind, pgx.QueryResultFormats{format}, text)
			must(t, err)
			expect(t, db, "[["+text+"]]", "SELECT $1::"+kind+"::text", rows[0][0])
		}
	}
}

func Test2GeneratedKeys(t *testing.T) {
	db, rows := connect(t), "[[1 c] [2 a] [3 b]]"
	expect(t, db, rows, "INSERT INTO keys (name) VALUES ($1), ($2), ($3) RETURNING id, name", "c", "a", "b")
	expect(t, db, rows, "SELECT id, name FROM keys ORDER BY id")
}

func Test3Commit(t *testing.T) {
	other := connect(t)
	tx, err := connect(t).Begin(ctx)
	must(t, err)
	expect(t, tx, "[]", "INSERT INTO commits VALUES ($1)", 1)
	expect(t, other, "[]", "SELECT n FROM commits")
	must(t, tx.Commit(ctx))
	expect(t, other, "[[1]]", "SELECT n FROM commits")
}

func Test4Savepoint(t *testing.T) {
	const insert = "INSERT INTO uniques VALUES ($1)"
	tx, err := connect(t).Begin(ctx)
	must(t, err)
	expect(t, tx, "[]", insert, 1)
	fails(t, "23505", pgx.BeginFunc(ctx, tx, func(inner pgx.Tx) error {
		expect(t, inner, "[]", insert, 2)
		_, err := run(inner, insert, 1)
		return err
	}))
	expect(t, tx, "[]", insert, 3)
	must(t, tx.Commit(ctx))
	expect(t, connect(t), "[[1] [3]]", "SELECT n FROM uniques ORDER BY n")
}

func Test5MisspelledColumn(t *testing.T) {
	db := connect(t)
	_, err := run(db, "SELECT 'é', nmae FROM keys WHERE id = $1", 1)
	if position := fails(t, "42703", err).Position; position != 13 {
		t.Errorf("expected the position 13, found %d", position)
	}
	expect(t, db, "[[1]]", "SELECT 1")
}

func Test6Increments(t *testing.T) {
	increment := func(tx pgx.Tx) error {
		var n int
		err := tx.QueryRow(ctx, "SELECT n FROM counter WHERE id = 1").Scan(&n)
		if err == nil {
			_, err = tx.Exec(ctx, "UPDATE counter SET n = $1 WHERE id = 1", n+1)
		}
		return err
	}
	ended := make(chan error, 2)
	for _, db := range []*pgx.Conn{connect(t), connect(t)} {
		go func() {
			for done := 0; done < 50; {
				var report *pgconn.PgError
				if err := pgx.BeginTxFunc(ctx, db, pgx.TxOptions{IsoLevel: pgx.Serializable}, increment); err == nil {
					done++
				} else if !errors.As(err, &report) || report.Code != "40001" {
					ended <- err
					return
				}
			}
			ended <- nil
		}()
	}
	must(t, errors.Join(<-ended, <-ended))
	expect(t, connect(t), "[[100]]", "SELECT n FROM counter")
}

func Test7Cancel(t *testing.T) {
	db, ended := connect(t), make(chan error, 1)
	go func() {
		_, err := run(db, "SELECT pg_sleep(3600)")
		ended <- err
	}()
	// A request that comes before the query has no effect.
	for len(ended) == 0 {
		must(t, db.PgConn().CancelRequest(ctx))
	}
	fails(t, "57014", <-ended)
	expect(t, db, "[[1]]", "SELECT 1")

	rows, _ := db.Query(ctx, "SELECT a FROM generate_series(1, 100000) a, generate_series(1, 100000) b")
	if !rows.Next() {
		t.Fatal("no row has arrived:", rows.Err())
	}
	must(t, db.PgConn().CancelRequest(ctx))
	rows.Close()
	fails(t, "57014", rows.Err())
	expect(t, db, "[[1]]", "SELECT 1")
}

func Test8AddedColumn(t *testing.T) {
	db, query := connect(t), "SELECT * FROM growing"
	expect(t, db, "[[1]]", query)
	expect(t, connect(t), "[]", "ALTER TABLE growing ADD COLUMN b integer DEFAULT 2")
	// The driver reports the error, and then prepares again.
	_, err := run(db, query)
	fails(t, "0A000", err)
	expect(t, db, "[[1 2]]", query)
}

func Test9Restart(t *testing.T) {
	pool, err := pgxpool.New(ctx, "pool_max_conns=1")
	must(t, err)
	defer pool.Close()
	expect(t, pool, "[]", "INSERT INTO survivors VALUES (1)")
	old, err := pool.Acquire(ctx)
	must(t, err)
	fmt.Println("restart")
	_, err = fmt.Scanln(new(string))
	lost := old.Ping(ctx)
	old.Release()
	must(t, err)
	if lost == nil {
		t.Error("the old connection still answers")
	}
	expect(t, pool, "[]", "INSERT INTO survivors VALUES (2)")
	expect(t, pool, "[[1] [2]]", "SELECT n FROM survivors ORDER BY n")
}
