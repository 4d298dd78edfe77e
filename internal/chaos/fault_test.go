package chaos_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
)

// fault counts what a test breaks, and how long work then takes to resume. The recovery times in docs/failures.md come from
// what tell prints.
type fault struct {
	t    testing.TB
	name string        // the row's first cell
	pool *pgxpool.Pool // that reaches the database whenever it is up

	watching sync.WaitGroup
	mu       sync.Mutex // protects following fields
	times    int
	took     []time.Duration
}

// toGoOn bounds how long work may take to go on after any fault.
const toGoOn = time.Minute

// over is for the moment in which a fault has ended, while jobs come in: it waits until one has completed that began later.
func (f *fault) over() {
	f.t.Helper()
	begun := time.Now()
	var since time.Time
	require.True(f.t, waitFor(toGoOn, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return f.pool.QueryRow(ctx, `SELECT now()`).Scan(&since) == nil
	}), "the database answers")
	f.done(begun, func() bool {
		return number(f.t, f.pool, `SELECT count(*) FROM coppice.history WHERE started_at > $1`, since) > 0
	})
}

// killed is for the moment in which a worker was killed or frozen: it watches, and returns at once, until others may run the jobs that it had, if it had
// any.
func (f *fault) killed(pid int) {
	f.t.Helper()
	begun := time.Now()
	held := func() int {
		return number(f.t, f.pool, `SELECT count(*) FROM coppice.jobs j JOIN coppice.workers w ON w.id = j.worker_id WHERE w.pid = $1`, pid)
	}
	if held() == 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.times++
		return
	}
	f.watching.Go(func() { f.done(begun, func() bool { return held() == 0 }) })
}

func (f *fault) done(begun time.Time, goesOn func() bool) {
	f.t.Helper()
	if !waitFor(toGoOn, goesOn) {
		f.t.Errorf("%s: no work went on for %v", f.name, toGoOn)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.times++
	f.took = append(f.took, time.Since(begun))
}

// injury is a row of the table, as printed.
type injury struct {
	Fault  string  `json:"fault"`
	Times  int     `json:"times"`
	Jobs   int     `json:"jobs"`
	Again  int     `json:"again"`  // runs beyond the first of a round
	Median float64 `json:"median"` // seconds until work went on; 0 where it never stopped
	Most   float64 `json:"most"`
	Server string  `json:"server"` // its version
	Test   string  `json:"test"`
}

// tell prints the row.
func (f *fault) tell(jobs, again int) {
	f.t.Helper()
	f.watching.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	row := injury{Fault: f.name, Times: f.times, Jobs: jobs, Again: again, Test: f.t.Name()}
	if len(f.took) > 0 {
		slices.Sort(f.took)
		row.Median, row.Most = f.took[(len(f.took)-1)/2].Seconds(), f.took[len(f.took)-1].Seconds()
	}
	require.NoError(f.t, f.pool.QueryRow(context.Background(), `SHOW server_version`).Scan(&row.Server))
	line, err := json.Marshal(row)
	require.NoError(f.t, err)
	fmt.Fprintf(f.t.Output(), "chaos: %s\n", line)
}
