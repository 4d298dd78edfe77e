package integration_test

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// modelSteps returns the number of steps of the model test: COPPICE_MODEL_STEPS, or as many as fit into the suite.
func modelSteps(t *testing.T) int {
	t.Helper()
	if steps, err := strconv.Atoi(os.Getenv("COPPICE_MODEL_STEPS")); err == nil {
		return steps
	}
	if !testspeed.All(t) {
		return 2_000
	}
	return 13_400 // plus half as many in the model of dead letters: 20,000 together
}

// machines is the number of databases on which a test runs in parallel.
const machines = 2

// newMachine returns the fixture of the n-th machine. Every other one settles even small batches by location.
func newMachine(t *testing.T, n int) *storetest.Fixture {
	t.Helper()
	k := storetest.New(t)
	if n%2 == 1 {
		k.Store = storetest.SettlingByLocation(k.Store)
	}
	return k
}

// takeSteps repeats a random walk until it has counted enough steps. rapid runs a hundred walks at a time, so surplus walks do
// nothing, except after a failure, when rapid needs them for shrinking. Each machine n takes different walks.
func takeSteps(t *testing.T, n, enough int, steps *int, walk func(*rapid.T)) {
	t.Helper()
	failed, seeded := false, os.Getenv(testdb.SeedEnv) != ""
	for turn := n; *steps < enough; turn += machines {
		rapid.Check(t, func(rt *rapid.T) {
			if seeded { // with a fixed seed, every hundred walks would otherwise be the same
				rapid.SliceOfN(rapid.Byte(), turn, turn).Draw(rt, "turn")
			}
			if *steps >= enough && !failed {
				return
			}
			defer func() {
				recovered := recover() // rapid abandons a walk by panicking with a value that is not an error
				_, isError := recovered.(error)
				if failed = failed || isError || rt.Failed(); recovered != nil {
					panic(recovered)
				}
			}()
			walk(rt)
		})
	}
	t.Log(*steps, "steps")
}

// This takes random steps on the store and on the model, and compares all rows after each. It checks the invariants only after every
// fourth, since a violation persists.
func TestStoreMatchesModel(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for n := range machines {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			k := newMachine(t, n)
			steps := 0
			takeSteps(t, n, modelSteps(t)/machines, &steps, func(rt *rapid.T) { walk(k, rt, &steps) })
		})
	}
}

// walk takes some twenty steps from an empty database, and counts them.
func walk(k *storetest.Fixture, t *rapid.T, steps *int) {
	_, err := k.DB.Pool.Exec(k.T.Context(), `DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; DELETE FROM coppice.history;
		DELETE FROM coppice.results; DELETE FROM coppice.job_errors; DELETE FROM coppice.workers; DELETE FROM coppice.queues;
		DELETE FROM coppice.audit; DELETE FROM coppice.limits; DELETE FROM coppice.marks`)
	require.NoError(t, err)
	m := &machine{Fixture: k, model: newModel(), steps: steps}
	m.workers = []tree.WorkerID{k.Worker(), k.Worker()}
	m.keys = rapid.IntRange(0, 3).Draw(t, "keys") // 0 for no keys; otherwise one job in keys+1 has each kind of key
	m.insertTrees(t)
	if m.keys > 0 {
		m.limitKey(t)
	}
	t.Repeat(map[string]func(*rapid.T){
		"":             m.compare,
		"insert":       m.insertTrees, // repeated so that the other steps have work
		"insert 2":     m.insertTrees,
		"insert 3":     m.insertTrees,
		"busy group":   m.runGroup,
		"insert own":   m.insertClaimed,
		"duplicate":    m.insertDuplicate,
		"claim":        m.claimSome,
		"claim 2":      m.claimSome,
		"claim 3":      m.claimSome,
		"claim 4":      m.claimSome,
		"claim 5":      m.claimSome,
		"settle":       m.settleSome,
		"settle 2":     m.settleSome,
		"settle 3":     m.settleSome,
		"settle 4":     m.settleSome,
		"stale":        m.settleStale,
		"time":         m.letTimePass,
		"hold":         m.hold,
		"cancel":       m.cancelSome,
		"cascade":      m.cascadeSome,
		"fan out":      m.fanOutSome,
		"fan out 2":    m.fanOutSome,
		"add":          m.addSome,
		"seal":         m.sealSome,
		"seal timeout": m.expireSeal,
		"deadline":     m.passDeadline,
		"progress":     m.saveProgress,
		"run now":      m.runNow,
		"priority":     m.setPriority,
		"pause":        m.pause,
		"rescue":       m.rescueOne,
		"explain":      m.explainSome,
		"limit":        m.limitKey,
		"limit 2":      m.limitKey,
		"limit q":      m.limitQueue,
		"unpark":       m.unparkAll,
	})
}

// machine takes each step on both sides.
type machine struct {
	*storetest.Fixture
	*model
	workers []tree.WorkerID
	keys    int
	again   string // the dedup key of the next roots to be drawn
	steps   *int
}

func queueOf(t *rapid.T) string { return rapid.SampledFrom([]string{"a", "b"}).Draw(t, "queue") }

// drawOutcome draws how a claim ends.
func drawOutcome(t *rapid.T, c *claim.Claim) settle.Outcome {
	end := rapid.SampledFrom([]settle.Kind{
		settle.Completed, settle.Completed, settle.Completed, settle.Cancelled, settle.Retry, settle.Snoozed, settle.Released, settle.Dead, settle.Dead, settle.Stopped,
	}).Draw(t, "end")
	e := storetest.Outcome(c, end)
	switch end {
	case settle.Completed:
		if rapid.Bool().Draw(t, "result") {
			e = storetest.Completed(c)
		}
	case settle.Dead:
		e = storetest.Dead(c)
	case settle.Retry:
		e.Outcome, e.Error = tree.OutcomeError, "try again"
	}
	if (end == settle.Retry || end == settle.Snoozed) && rapid.Bool().Draw(t, "later") {
		e.Delay = time.Hour
	}
	return e
}

// settleBoth settles a batch on both sides.
func (m *machine) settleBoth(t *rapid.T, w tree.WorkerID, batch []settle.Outcome) {
	handovers := drawHandovers(t, batch)
	vacated := m.vacatedGroups(t, w, batch, handovers)
	got, err := settle.AndHandOver(m.T.Context(), pgdb.Of(m.Store), w, batch, handovers, "")
	require.NoError(t, err)
	var lost []jobsql.Fence
	var overruled []*settle.Outcome // these are written in a later transaction
	for i := range batch {
		e := &batch[i]
		if j := m.jobs[e.ID]; j.Closing != "" && e.End != settle.Completed && e.End != settle.Stopped {
			overruled = append(overruled, e)
		} else if !m.settle(w, e) {
			lost = append(lost, e.Fence)
		}
	}
	m.handedOver(t, w, handovers, vacated)
	for _, e := range overruled {
		if !m.settle(w, e) {
			lost = append(lost, e.Fence)
		}
	}
	require.ElementsMatch(t, lost, got.Lost)
}

func (m *machine) settleSome(t *rapid.T) {
	w := rapid.SampledFrom(m.workers).Draw(t, "worker")
	claims := m.current(w)
	if len(claims) == 0 {
		t.Skip("the worker has no claims")
	}
	n := rapid.IntRange(1, len(claims)).Draw(t, "batch")
	batch := make([]settle.Outcome, n)
	for i, c := range rapid.Permutation(claims).Draw(t, "order")[:n] {
		batch[i] = drawOutcome(t, c)
	}
	m.settleBoth(t, w, batch)
}

// current are the claims that a worker holds.
func (m *machine) current(w tree.WorkerID) []*claim.Claim {
	var out []*claim.Claim
	for i := range m.old {
		c := &m.old[i]
		if j := m.jobs[c.ID]; j.State == tree.Running && j.Worker == w && j.Seq == c.Seq {
			out = append(out, c)
		}
	}
	return out
}

// settleStale settles current or stale claims as any worker, at most one per job.
func (m *machine) settleStale(t *rapid.T) {
	if len(m.old) == 0 {
		t.Skip("nothing was claimed")
	}
	w := rapid.SampledFrom(m.workers).Draw(t, "worker")
	var batch []settle.Outcome
	seen := map[tree.ID]bool{}
	for range rapid.IntRange(1, 6).Draw(t, "batch") {
		c := &m.old[rapid.IntRange(0, len(m.old)-1).Draw(t, "claim")]
		if !seen[c.ID] {
			seen[c.ID] = true
			batch = append(batch, drawOutcome(t, c))
		}
	}
	m.settleBoth(t, w, batch)
}

// letTimePass makes all scheduled jobs and delayed finalizers due, and adds a token to each bucket.
func (m *machine) letTimePass(t *rapid.T) {
	m.refill()
	m.Exec(`UPDATE coppice.jobs SET run_at = now() - interval '1 second' WHERE run_at > now() AND NOT held`)
	for id, spec := range m.specs {
		if !m.jobs[id].Held {
			spec.later = false
		}
	}
	for _, queue := range []string{"a", "b"} {
		// A claim without kinds only promotes.
		got, err := storetest.Claim(m.T.Context(), m, storetest.Request{Request: claim.Request{
			WorkerID: m.workers[0], Queue: queue, Limit: 1, Promote: true,
		}})
		require.NoError(t, err)
		require.Empty(t, got.Jobs)
		due := 0
		for _, j := range m.inState(tree.Scheduled) {
			if j.Queue == queue && !j.Held {
				j.State = tree.Ready
				due++
			}
		}
		require.Equal(t, due, got.Promoted)
	}
}

func (m *machine) pause(t *rapid.T) {
	queue := queueOf(t)
	m.paused[queue] = !m.paused[queue]
	m.Exec(`INSERT INTO coppice.queues (name, paused_at) VALUES ($1, CASE WHEN $2 THEN now() END)
		ON CONFLICT (name) DO UPDATE SET paused_at = excluded.paused_at`, queue, m.paused[queue])
}

// rescueOne expires a worker's lease, rescues its jobs and registers a replacement.
func (m *machine) rescueOne(t *rapid.T) {
	i := rapid.IntRange(0, len(m.workers)-1).Draw(t, "worker")
	m.ExpireLease(m.workers[i])
	m.MustRescue(1_000)
	m.lose(m.workers[i])
	m.workers[i] = m.Worker()
}

// compare compares every row with the model, and checks the invariants.
func (m *machine) compare(t *rapid.T) {
	const columns = `j.id, coalesce(j.parent_id, 0), j.state, j.held, j.hold_below, coalesce(j.closing, ''), j.priority, j.sealed, j.queue, coalesce(j.group_key, ''), coalesce(j.limit_key, ''), coalesce(%s, ''), j.claim_seq, %s, j.attempt, j.snoozes, j.lost, j.round,
		j.pending, j.completed, j.dead, j.cancelled, (SELECT count(*) FROM coppice.results r WHERE r.parent_id = j.id),
		j.deadline_at IS NOT NULL, coalesce(j.progress, 0), coalesce(j.checkpoint::text, '')`
	rows, err := m.DB.Pool.Query(m.T.Context(), `
		SELECT `+fmt.Sprintf(columns, "j.dedup_key", "coalesce(j.worker_id, 0)")+` FROM coppice.jobs j
		UNION ALL SELECT `+fmt.Sprintf(columns, "j.dropped_key", "0")+` FROM coppice.dead_jobs j
		UNION ALL SELECT `+fmt.Sprintf(columns, "j.dedup_key", "0")+` FROM coppice.history j`)
	require.NoError(t, err)
	got, err := pgx.CollectRows(rows, pgx.RowToStructByPos[modelJob])
	require.NoError(t, err)
	require.Len(t, got, len(m.jobs))
	for _, row := range got {
		want := *m.jobs[row.ID]
		if !want.State.Live() { // in an ended job, closing depends on the timing of the cascade
			want.Closing, row.Closing = "", ""
		}
		if want != row {
			require.Equal(t, want, row)
		}
	}
	if *m.steps++; *m.steps%4 == 0 {
		report, err := m.Check(m.T.Context(), store.CheckOptions{History: true})
		require.NoError(t, err)
		require.True(t, report.OK(), report.String())
	}
}
