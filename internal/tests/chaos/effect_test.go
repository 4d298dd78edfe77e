//go:build unix

package chaos_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// recordStep is the side effect of a once-only effect: it appends a line to a file, with a random delay before and after.
func recordStep(id tree.ID) (err error) {
	ledger, err := os.OpenFile(filepath.Clean(os.Getenv(ledgerEnv)), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return engine.NotDone(err)
	}
	defer func() { err = errors.Join(err, ledger.Close()) }()
	time.Sleep(time.Duration(rand.IntN(10)) * time.Millisecond) // a kill may come before the write
	_, err = ledger.WriteString(id.String() + "\n")             // a single write is atomic
	time.Sleep(time.Duration(rand.IntN(10)) * time.Millisecond) // or after it
	return err
}

// The test kills workers during once-only effects. Then it acts as an operator: it checks whether each dead job's step
// took effect, records that, and retries the job.
func TestStepInterruptedByACrashIsNotRepeatedAutomatically(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	ledger := filepath.Join(t.TempDir(), "ledger")
	require.NoError(t, os.WriteFile(ledger, nil, 0o600))
	done := func() map[string]int {
		text, err := os.ReadFile(filepath.Clean(ledger))
		require.NoError(t, err)
		times := map[string]int{}
		for id := range strings.FieldsSeq(string(text)) {
			times[id]++
			require.Equal(t, 1, times[id], "how often the step of job %s was done", id)
		}
		return times
	}
	jobs := 0
	more := func() {
		nodes := make([]*tree.Node, byMode(500, 5_000))
		for i := range nodes {
			nodes[i] = tree.New(charge{}, withRetries()...)
		}
		_, err := client.InsertMany(t.Context(), nodes...)
		require.NoError(t, err)
		jobs += len(nodes)
	}
	defer startReaper(t, client)()

	killed := &fault{t: t, name: "a worker is killed in the middle of steps that must not be repeated", pool: db.Pool}
	workers := &workerGroup{t: t, url: db.URL, env: []string{ledgerEnv + "=" + ledger}}
	for range byMode(3, 20) {
		workers.fill(2)
		workers.awaitBusy(db.Pool, `j.effect IS NOT NULL`, more)
		workers.kill(killed)
	}
	workers.fill(2)
	require.True(t, waitFor(time.Minute, func() bool { return liveJobs(t, db.Pool) == 0 }), "jobs are left")

	dead, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(client.Store()), deadletter.DeadFilter{Reason: tree.ReasonEffectInFlight},
		deadletter.DeadPage{Limit: store.MaxPage})
	require.NoError(t, err)
	require.NotEmpty(t, dead, "workers died in the middle of steps")
	require.Len(t, dead, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.dead_jobs`), "no job died of anything else")
	times, by := done(), store.By{Actor: "test"}
	for _, d := range dead {
		if times[strconv.FormatInt(int64(d.ID), 10)] > 0 {
			_, err = deadletter.EditAndRestore(t.Context(), pgdb.Of(client.Store()), d.ID, deadletter.Edit{StepDone: "charge"}, deadletter.RestoreOptions{}, by)
		} else {
			_, err = deadletter.Restore(t.Context(), pgdb.Of(client.Store()), []tree.ID{d.ID}, deadletter.RestoreOptions{}, by)
		}
		require.NoError(t, err)
	}
	requireDrained(t, db.Pool, client.Store(), jobs, time.Minute)
	require.Len(t, done(), jobs, "every step was done, once")
	t.Logf("%d jobs, of which %d died in the middle of their step, %d before it was done", jobs, len(dead), jobs-len(times))
	killed.report(jobs, 0)
	db.AssertNoDeadlocks(t)
}
