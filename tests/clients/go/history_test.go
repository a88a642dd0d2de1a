package clients

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cloud.google.com/go/spanner"
	"github.com/anishathalye/porcupine"
)

const honestClock = "simulated:epsilon=2ms"

// The state is one number in each of three tables. A read returns all of them.
type state [3]int64

// A swap stores a value in one table, and returns the number in the next. A read has no swap.
type swap struct {
	table int
	value int64
}

// If the whole database is linearizable as one object, its transactions are externally consistent.
var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(before, input, output any) (bool, any) {
		now := before.(state)
		change, isSwap := input.(swap)
		if !isSwap {
			return output == now, now
		}
		// A swap with an unknown outcome has no output, and no end.
		isRight := output == nil || output == now[(change.table+1)%len(now)]
		now[change.table] = change.value
		return isRight, now
	},
}

// A recorder holds the history of the clients.
type recorder struct {
	begun      time.Time
	values     atomic.Int64
	answered   atomic.Int64
	mutex      sync.Mutex
	operations []porcupine.Operation
}

func read(ctx context.Context, client *spanner.Client) (found state, err error) {
	sql := "SELECT (SELECT MAX(n) FROM t0), (SELECT MAX(n) FROM t1), (SELECT MAX(n) FROM t2)"
	err = client.Single().Query(ctx, spanner.NewStatement(sql)).Do(func(row *spanner.Row) error {
		return row.Columns(&found[0], &found[1], &found[2])
	})
	return found, err
}

// run also returns whether the transaction has come as far as its commit.
func (change swap) run(ctx context.Context, client *spanner.Client) (found int64, isSent bool, err error) {
	_, err = client.ReadWriteTransaction(ctx, func(ctx context.Context, txn *spanner.ReadWriteTransaction) error {
		row, err := txn.ReadRow(ctx, fmt.Sprint("t", (change.table+1)%len(state{})), spanner.Key{0}, []string{"n"})
		if err != nil {
			return err
		}
		if err := row.Columns(&found); err != nil {
			return err
		}
		isSent = true
		write := spanner.Update(fmt.Sprint("t", change.table), []string{"id", "n"}, []any{0, change.value})
		return txn.BufferWrite([]*spanner.Mutation{write})
	})
	return found, isSent, err
}

// step runs one transaction, and records it unless it certainly had no effect.
func (history *recorder) step(t *testing.T, client *spanner.Client, random *rand.Rand) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	operation := porcupine.Operation{Call: int64(time.Since(history.begun))}
	var err error
	var isSent bool
	if random.IntN(2) == 0 {
		operation.Output, err = read(ctx, client)
	} else {
		change := swap{random.IntN(len(state{})), history.values.Add(1)}
		operation.Input = change
		operation.Output, isSent, err = change.run(ctx, client)
	}
	operation.Return = int64(time.Since(history.begun))
	if err == nil {
		history.answered.Add(1)
	} else if t.Logf("%v: %v", operation.Input, err); isSent {
		operation.Output, operation.Return = nil, math.MaxInt64
	} else {
		return
	}
	history.mutex.Lock()
	defer history.mutex.Unlock()
	history.operations = append(history.operations, operation)
}

// createTables puts each table into a group of its own, with another leader.
func createTables(t *testing.T, nodes [3]*node) {
	t.Setenv("SPANNER_EMULATOR_HOST", nodes[0].api)
	create(t)
	for table := range len(state{}) {
		nodes[0].runSQL(t, fmt.Sprintf(`USE shop;
			CREATE PLACEMENT p%[1]d OPTIONS (read_write = 'z1, z2, z3', leader_zone = 'z%[2]d');
			CREATE TABLE t%[1]d (id INT64, n INT64) PRIMARY KEY (id);
			ALTER TABLE t%[1]d SET OPTIONS (placement = 'p%[1]d');
			INSERT t%[1]d (id, n) VALUES (0, 0);`, table, table+1))
	}
	until(t, "the tables have moved", func() bool {
		ranges := nodes[0].runSQL(t, "USE shop; SHOW RANGES FROM t0; SHOW RANGES FROM t1; SHOW RANGES FROM t2;")
		groups := regexp.MustCompile(`\bg\d+\b`).FindAllString(ranges, -1)
		return len(slices.Compact(slices.Sorted(slices.Values(groups)))) == len(state{})
	})
}

// judge runs two clients at each server while `disturb` runs, and returns Porcupine's verdict.
// `disturb` gets a function that waits for more answers.
func judge(t *testing.T, nodes [3]*node, disturb func(progress func())) porcupine.CheckResult {
	createTables(t, nodes)
	seed := rand.Uint64()
	t.Log("seed", seed)
	history := &recorder{begun: time.Now()}
	running, stop := context.WithCancel(t.Context())
	defer stop()
	var clients sync.WaitGroup
	for index := range 2 * len(nodes) {
		t.Setenv("SPANNER_EMULATOR_HOST", nodes[index/2].api)
		client, random := connect(t), rand.New(rand.NewPCG(seed, uint64(index)))
		clients.Go(func() {
			for running.Err() == nil {
				history.step(t, client, random)
			}
		})
	}
	disturb(func() {
		goal := history.answered.Load() + 40
		until(t, "the clients get answers", func() bool { return history.answered.Load() >= goal })
	})
	stop()
	clients.Wait()
	unknown := int64(len(history.operations)) - history.answered.Load()
	t.Logf("%d transactions, %d with an unknown outcome", len(history.operations), unknown)
	return porcupine.CheckOperationsTimeout(model, history.operations, time.Minute)
}

func TestPorcupineAcceptsAHistoryWithKillsAndPauses(t *testing.T) {
	nodes := startCluster(t, [3]string{honestClock, honestClock, honestClock})
	verdict := judge(t, nodes, func(progress func()) {
		for _, victim := range nodes {
			progress()
			victim.kill()
			progress()
			victim.start(t)
			progress()
			must(t, victim.process.Process.Signal(syscall.SIGSTOP))
			progress()
			must(t, victim.process.Process.Signal(syscall.SIGCONT))
		}
		progress()
	})
	if verdict != porcupine.Ok {
		t.Errorf("the verdict is %s", verdict)
	}
}

func TestPorcupineCatchesALyingClock(t *testing.T) {
	nodes := startCluster(t, [3]string{honestClock, honestClock, honestClock + ",offset=-300ms,evict=off"})
	verdict := judge(t, nodes, func(progress func()) {
		for range 3 {
			progress()
		}
	})
	if verdict != porcupine.Illegal {
		t.Errorf("the verdict is %s", verdict)
	}
}
