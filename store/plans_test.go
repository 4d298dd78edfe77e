package store_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// newCrowd makes a database in which no statistics are made but by the test: everything below would otherwise depend on
// when autovacuum comes by.
func newCrowd(t *testing.T) *kit {
	t.Helper()
	k := newKit(t)
	k.unvacuum()
	return k
}

// unvacuum keeps autovacuum from all tables that there are.
func (k *kit) unvacuum() {
	k.t.Helper()
	k.exec(strings.ReplaceAll(unvacuumed, "{s}", "coppice"))
}

// unvacuumed keeps autovacuum, which makes statistics, from all tables of a schema.
const unvacuumed = `DO $$ DECLARE r regclass; BEGIN
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = '{s}'::regnamespace AND relkind = 'r' LOOP
			EXECUTE format('ALTER TABLE %s SET (autovacuum_enabled = false)', r);
		END LOOP;
	END $$;`

// newSparseCrowd is newCrowd with a tenth of the rows in a page, of indexes too: a few thousand rows have the pages of tens of
// thousands, and take a fraction of the time to make.
func newSparseCrowd(t *testing.T) *kit {
	t.Helper()
	k := newCrowd(t)
	k.exec(`DO $$ DECLARE r regclass; BEGIN
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = 'coppice'::regnamespace AND relkind = 'r' LOOP
			EXECUTE format('ALTER TABLE %s SET (fillfactor = 10)', r);
		END LOOP;
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = 'coppice'::regnamespace AND relkind = 'i' LOOP
			EXECUTE format('ALTER INDEX %s SET (fillfactor = 10)', r);
		END LOOP;
	END $$`)
	return k
}

// holdSnapshot keeps rows that are deleted from now on, and their index entries, until the test ends.
func (k *kit) holdSnapshot() {
	k.t.Helper()
	old, err := k.db.Pool.BeginTx(k.t.Context(), pgx.TxOptions{BeginQuery: `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`})
	require.NoError(k.t, err)
	k.t.Cleanup(func() { require.NoError(k.t, old.Rollback(context.Background())) })
}

// crowd fills a database: n ready jobs, n that are scheduled, n that are dead, each in trees of a hundred, and n results.
func (k *kit) crowd(n int) {
	k.t.Helper()
	k.exec(`
		WITH wood AS MATERIALIZED (
			SELECT i AS id, i - i % 101 AS root, nullif(i - i % 101, i) AS parent, i / 101 % 3 AS third
			FROM generate_series(1000 * 101, 1000 * 101 + 3 * $1::bigint) i
		), live AS (
			INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, round, pending, run_at, args)
			SELECT id, root, parent, CASE WHEN parent IS NULL THEN 'waiting' WHEN third = 0 THEN 'ready' ELSE 'scheduled' END, 'task',
				'crowd', (parent IS NULL)::int, 0, now() + (third * (id % 7 - 3)) * interval '1 hour', '{"some": "arguments"}'
			FROM wood WHERE third < 2 OR parent IS NULL
		), dead AS (
			INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args)
			SELECT id, root, parent, 'dead', 'task', 'crowd', 'fatal', '1' FROM wood WHERE third = 2 AND parent IS NOT NULL
		)
		INSERT INTO coppice.results (parent_id, child_id, round, kind, value)
		SELECT root, id + 1000000, 1, 'task', '{}' FROM wood`, n)
	// The counters follow the rows: the test ends in the invariant check like every other.
	k.exec(`UPDATE coppice.jobs p SET
			pending = (SELECT count(*) FROM coppice.jobs c WHERE c.root_id = p.id AND c.parent_id = p.id),
			dead = (SELECT count(*) FROM coppice.dead_jobs c WHERE c.root_id = p.id AND c.parent_id = p.id)
		WHERE parent_id IS NULL AND queue = 'crowd'`)
	k.exec(`SELECT setval('coppice.job_ids', 9000000)`)
}

// indexes are what each statement of the hot path may read its tables by.
func indexes() map[string][]string {
	return map[string][]string{
		"claim":                     {"jobs_ready", "queues_pkey", "workers_pkey"},
		"claim within":              {"jobs_pkey", "jobs_ready", "queues_pkey", "workers_pkey"},
		"careful":                   {"jobs_keyed", "limits_retry", "marks_pkey", "queues_pkey"},
		"careful within":            {"jobs_keyed", "jobs_pkey", "jobs_unparked", "limits_retry", "marks_pkey", "queues_pkey"},
		"promote":                   {"jobs_pkey", "jobs_scheduled"},
		"next due":                  {"jobs_scheduled", "limits_retry", "workers_pkey"},
		"lock":                      {"jobs_pkey"},
		"complete located":          nil,
		"complete located in trees": {"dead_jobs_pkey", "jobs_pkey", "results_pkey"},
		"lock dead":                 {"dead_jobs_pkey"},
		"complete":                  {"jobs_pkey"},
		"complete in trees":         {"dead_jobs_pkey", "jobs_pkey", "results_pkey"},
		"dead letter":               {"dead_jobs_pkey", "jobs_pkey"},
		"reschedule":                {"jobs_pkey"},
		"insert at once":            nil,
		"results":                   {"results_pkey"},
		"holds":                     {"jobs_pkey"},
		"holding":                   {"jobs_pkey"},
		"dead children":             {"dead_jobs_tree"},
	}
}

// requirePlan expects that a plan reaches tables through the given indexes alone, always with a condition on the index,
// and joins by nested loops.
func requirePlan(t *testing.T, p *node, want []string, of string) {
	t.Helper()
	got := map[string]bool{}
	p.walk(func(n *node) {
		switch {
		case n.Type == "Sort" && n.Children[0].Type == "CTE Scan": // of what the batch did, for array_agg(DISTINCT): from PostgreSQL 16 on it shows
		case strings.Contains(n.Type, "Join"), n.Type == "Hash", n.Type == "Sort":
			t.Errorf("%s: a %s", of, n.Type)
		case n.Type == "ModifyTable" || n.Type == "LockRows" || n.Table == "" || n.Place != "":
		case n.Index == "":
			t.Errorf("%s: a %s of %s", of, n.Type, n.Table)
		case n.Cond == "":
			t.Errorf("%s: all of %s", of, n.Index)
		default:
			got[n.Index] = true
		}
	})
	require.Equal(t, want, slices.Sorted(maps.Keys(got)), of)
}

// hotPath runs every statement of the hot path once, on a queue of its own, and returns the transactions that it consisted of.
func (k *kit) hotPath(w tree.WorkerID, queue string) [][]statement {
	k.t.Helper()
	s, r := k.recorded()
	var out [][]statement
	take := func() {
		out = append(out, r.sent)
		r.sent = nil
	}
	nodes := singles(4, tree.Queue(queue))
	for range 4 {
		nodes = append(nodes, tree.New(task{}, tree.OnDead(tree.Proceed)).Add(singles(2, tree.Queue(queue))...))
	}
	trees, err := tree.NewPlan(nodes...)
	require.NoError(k.t, err)
	_, err = s.Insert(k.t.Context(), trees)
	require.NoError(k.t, err)
	take()
	request := request(w, queue, 100)
	request.Promote = true
	got, err := s.Claim(k.t.Context(), request)
	require.NoError(k.t, err)
	require.Len(k.t, got.Jobs, 12)
	take()
	request.Promote, request.Within, request.UnparkedFor = false, []store.Range{{}}, time.Second
	_, err = s.Claim(k.t.Context(), request)
	require.NoError(k.t, err)
	take()
	var members, alone []store.Ending
	for i := range got.Jobs {
		c := &got.Jobs[i]
		if c.ParentID == 0 {
			alone = append(alone, completed(c))
			continue
		}
		later := failed(c)
		later.Delay = time.Hour
		members = append(members, []store.Ending{completed(c), dead(c), later}[i%3])
	}
	last := []store.Ending{completed(&got.Jobs[11])}
	for i, batch := range [][]store.Ending{members[:7], alone[1:], last, alone[:1]} {
		if i == 2 {
			s = s.Locating()
		}
		settled, err := s.Settle(k.t.Context(), w, batch)
		require.NoError(k.t, err)
		require.Empty(k.t, settled.Lost)
		take()
	}
	_, err = s.ResultsFor(k.t.Context(), store.ResultsQuery{Worker: w, Parent: store.Fence{ID: 101000}, After: 5, Limit: 100})
	require.NoError(k.t, err)
	_, _, err = s.DeadChildrenFor(k.t.Context(), w, store.Fence{ID: 101000}, 101000, 0, 5, 100)
	require.NoError(k.t, err)
	take()
	return out
}

// requireHotPath runs the hot path and holds the plans of each of its statements against what is meant.
func (k *kit) requireHotPath(t *testing.T, w tree.WorkerID, statistics string) {
	t.Helper()
	seen := map[string]bool{}
	for _, sent := range k.hotPath(w, statistics) {
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			for name, p := range k.explain(sent, mode, false) {
				seen[name] = true
				requirePlan(t, p, indexes()[name], name+", "+statistics+", "+mode)
			}
		}
	}
	require.Equal(t, slices.Sorted(maps.Keys(indexes())), slices.Sorted(maps.Keys(seen)))
}

func TestTheHotPathsPlansDoNotDependOnStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const rows = 3_000
	analyze := `ANALYZE coppice.jobs, coppice.dead_jobs, coppice.results, coppice.history, coppice.job_errors, coppice.queues, coppice.workers`
	t.Run("never analysed", func(t *testing.T) {
		t.Parallel()
		k := newSparseCrowd(t)
		w := k.worker()
		k.requireHotPath(t, w, "empty and never analysed")
		k.crowd(rows)
		k.requireHotPath(t, w, "full and never analysed")
	})
	t.Run("analysed when empty", func(t *testing.T) {
		t.Parallel()
		k := newSparseCrowd(t)
		w := k.worker()
		k.exec(analyze)
		k.requireHotPath(t, w, "empty and analysed so") // as a queue is that has been drained, until the next burst
		k.crowd(rows)
		k.requireHotPath(t, w, "full and analysed when empty")
	})
	t.Run("analysed when full", func(t *testing.T) {
		t.Parallel()
		k := newSparseCrowd(t)
		w := k.worker()
		k.crowd(rows)
		k.exec(analyze)
		k.requireHotPath(t, w, "full and analysed when full")
		k.exec(`DELETE FROM coppice.results; DELETE FROM coppice.dead_jobs WHERE queue = 'crowd'; DELETE FROM coppice.jobs WHERE queue = 'crowd'`)
		k.requireHotPath(t, w, "empty and analysed when full")
	})
	t.Run("vacuumed and analysed when one was left", func(t *testing.T) {
		t.Parallel()
		k := newSparseCrowd(t)
		w := k.worker()
		k.crowd(rows)
		k.exec(`DELETE FROM coppice.results; DELETE FROM coppice.dead_jobs WHERE queue = 'crowd'; DELETE FROM coppice.jobs WHERE queue = 'crowd'`)
		k.insert(tree.New(task{}, tree.Delay(tree.MaxDuration)))
		k.exec(`VACUUM ANALYZE`)
		k.requireHotPath(t, w, "one left and analysed so") // as after a night with next to no jobs, before a burst in the morning
	})
	t.Run("analysed when all were running", func(t *testing.T) {
		t.Parallel()
		k := newSparseCrowd(t)
		w := k.worker()
		k.crowd(rows)
		k.exec(`UPDATE coppice.jobs SET state = 'running', worker_id = $1 WHERE state <> 'waiting'`, int64(w))
		k.exec(analyze)
		k.requireHotPath(t, w, "all running and analysed so")
	})
}

// TestAClaimOfKnownJobsReadsNoOthers : they are in front of a queue of any length.
func TestAClaimOfKnownJobsReadsNoOthers(t *testing.T) {
	t.Parallel()
	const known = 100
	k := newSparseCrowd(t)
	w := k.worker()
	k.crowd(3_000)
	s, r := k.recorded()
	asked := request(w, "crowd", 1_000)
	asked.Within = only(k.places(`state = 'ready'`)[:known]...)
	got, err := s.Claim(t.Context(), asked)
	require.NoError(t, err)
	require.Len(t, got.Jobs, known)
	k.exec(`UPDATE coppice.jobs SET state = 'ready', worker_id = NULL WHERE state = 'running'`)
	p := k.explain(r.sent, "force_generic_plan", true)["claim within"]
	t.Logf("%d pages", p.buffers())
	require.Less(t, p.buffers(), 40*known)
}

// TestASettleTouchesPagesByItsSizeAndNotByTheTables is the guard against plans that look right and are quadratic.
func TestASettleTouchesPagesByItsSizeAndNotByTheTables(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const running, batch = 10_000, 1_000
	k := newSparseCrowd(t)
	w := k.worker()
	s, r := k.recorded()
	k.exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, round, pending, args)
		SELECT i, i - i % 101, nullif(i - i % 101, i), 'waiting', 'task', 'crowd', 1, 100, '{}' FROM generate_series(101, 101 * 100 + 100) i`)
	k.exec(`UPDATE coppice.jobs SET state = 'running', worker_id = $1, claim_seq = 1, attempt = 1, round = 0, pending = 0
		WHERE parent_id IS NOT NULL`, int64(w))
	require.Equal(t, running, k.number(`SELECT count(*) FROM coppice.jobs WHERE state = 'running'`))
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, worker_id, claim_seq, attempt, args)
		SELECT i, i, 'running', 'task', 'crowd', $1, 1, 1, '{}' FROM generate_series(100000, 101999) i`, int64(w))
	rows, err := k.db.Pool.Query(t.Context(), `SELECT id, coalesce(parent_id, 0) FROM coppice.jobs WHERE state = 'running' AND id % 7 = 3`)
	require.NoError(t, err)
	var claims []store.Claim
	for rows.Next() {
		c := store.Claim{Fence: store.Fence{Seq: 1}}
		require.NoError(t, rows.Scan(&c.ID, &c.ParentID))
		claims = append(claims, c)
	}
	require.NoError(t, rows.Err())
	shapes := map[string]struct {
		members bool
		end     func(*store.Claim) store.Ending
	}{
		"complete": {false, completed}, "complete in trees": {true, completed}, "dead letter": {true, dead}, "reschedule": {true, failed},
	}
	// Pages that a job may cost: the index and the row, the row's new place, and every index that has to
	// know of it. The tables have more than a thousand pages, so that one scan a job would be far above.
	const each = 60
	for name, shape := range shapes {
		var endings []store.Ending
		for i := range claims {
			if (claims[i].ParentID != 0) == shape.members && len(endings) < batch {
				endings = append(endings, shape.end(&claims[i]))
			}
		}
		if shape.members {
			require.Len(t, endings, batch)
		}
		for step, p := range k.settling(s, r, w, endings) {
			t.Logf("%s of %d: %s touches %.1f pages a job", name, len(endings), step, float64(p.buffers())/float64(len(endings)))
			require.LessOrEqual(t, p.buffers(), each*len(endings), "%s: %s", name, step)
		}
	}
}

// settling explains the steps of a settle of running jobs, whose fences are all 1, and leaves them as they are.
func (k *kit) settling(s *store.Store, r *scribe, w tree.WorkerID, endings []store.Ending) map[string]*node {
	k.t.Helper()
	// The statements are recorded from a settle under a fence to come, which changes nothing, and run with the
	// right one.
	for i := range endings {
		endings[i].Seq++
	}
	r.sent = nil
	_, err := s.Settle(k.t.Context(), w, endings)
	require.NoError(k.t, err)
	for _, st := range r.sent {
		if len(st.args) > 2 {
			st.args[1] = slices.Repeat([]int64{1}, len(endings))
		}
	}
	return k.explain(r.sent, "force_generic_plan", true)
}

// TestASettleCostsTheSameHoweverManySiblingsAJobHas compares the pages that it touches below a parent of twenty
// thousand, below one of a hundred, and without one.
func TestASettleCostsTheSameHoweverManySiblingsAJobHas(t *testing.T) {
	t.Parallel()
	const batch = 100
	k := newCrowd(t)
	w := k.worker()
	s, r := k.recorded()
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, pending, args)
		VALUES (1, 1, 'waiting', 'task', 'crowd', 1, 20000, '{}'), (200000, 200000, 'waiting', 'task', 'crowd', 1, 100, '{}')`)
	k.exec(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, worker_id, claim_seq, attempt, args)
		SELECT i, coalesce(p, i), p, CASE WHEN runs THEN 'running' ELSE 'ready' END, 'task', 'crowd', CASE WHEN runs THEN $1::bigint END, 1, 1, '{}'
		FROM (
			SELECT i, 1 AS p, i % 200 = 7 AS runs FROM generate_series(2, 20001) i
			UNION ALL SELECT i, 200000, true FROM generate_series(200001, 200100) i
			UNION ALL SELECT i, NULL, true FROM generate_series(300001, 300100) i
		) all_of_them`, int64(w))
	pages := func(parent, first, step tree.ID) (n int) {
		endings := make([]store.Ending, batch)
		for i := range endings {
			endings[i] = completed(&store.Claim{Fence: store.Fence{ID: first + tree.ID(i)*step, Seq: 1}, ParentID: parent})
		}
		for _, p := range k.settling(s, r, w, endings) {
			n += p.buffers()
		}
		return n
	}
	most, few, none := pages(1, 7, 200), pages(200000, 200001, 1), pages(0, 300001, 1)
	t.Logf("a batch of %d touches %d pages below a parent of 20,000, %d below one of 100, and %d without one", batch, most, few, none)
	require.LessOrEqual(t, 5*most, 6*few)
	require.LessOrEqual(t, few, 2*none, "the locks, the results and the parent")
}
