package deadletter_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// modelJob is a job of a random forest. Jobs die in the order of their ids.
type modelJob struct {
	id, parent, root int
	table, key, kind string
	held             bool
}

// drawForest replaces all jobs with a random forest. A live job holds the key "live", and a job with the key "done" has
// completed after every death. The one with the key "old" completed before them.
func drawForest(t *rapid.T, k *storetest.Fixture) map[int]*modelJob {
	jobs, children := map[int]*modelJob{}, map[int]map[string]int{}
	for id := range rapid.IntRange(4, 16).Draw(t, "jobs") {
		id++
		j := &modelJob{id: id, root: id, parent: max(0, rapid.IntRange(-1, min(id-1, 6)).Draw(t, "parent"))}
		j.table = rapid.SampledFrom([]string{"dead_jobs", "jobs", "dead_jobs", "history", "dead_jobs"}).Draw(t, "table")
		j.kind = rapid.SampledFrom([]string{"selected", "selected", "other"}).Draw(t, "kind")
		if j.table == "dead_jobs" {
			j.key = rapid.SampledFrom([]string{"", "", "", "", "live", "done", "old", "shared"}).Draw(t, "key")
		}
		j.held = j.table == "jobs" && rapid.Bool().Draw(t, "held")
		if parent := jobs[j.parent]; parent != nil {
			j.root = parent.root
			if parent.table == "history" && j.table == "jobs" {
				j.table, j.held = "dead_jobs", false
			}
		}
		jobs[id], children[id] = j, map[string]int{}
		if j.parent != 0 {
			children[j.parent][j.table]++
		}
	}
	batch := &pgx.Batch{}
	for _, table := range []string{"jobs", "dead_jobs", "history", "results", "audit"} {
		batch.Queue(`DELETE FROM coppice.` + table)
	}
	batch.Queue(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, dedup_key)
		VALUES (100, 100, 'ready', 'k', 'q', '{}', 'live')`)
	batch.Queue(`INSERT INTO coppice.history (id, root_id, state, kind, queue, args, dedup_key, finished_at)
		VALUES (101, 101, 'completed', 'k', 'q', '{}', 'done', now()),
			(102, 102, 'completed', 'k', 'q', '{}', 'old', now() - interval '2 hours')`)
	for _, j := range jobs {
		c := children[j.id]
		columns, values := "state, on_dead", "'completed', 'proceed'"
		switch {
		case j.table == "dead_jobs":
			columns = "state, reason, dropped_key, failed_at"
			values = fmt.Sprintf("'dead', 'fatal', nullif('%s', ''), now() - interval '1 hour' + interval '%d seconds'", j.key, j.id)
		case j.table == "jobs" && c["jobs"]+c["dead_jobs"] > 0:
			columns, values = "state, stalled_at", fmt.Sprintf("'waiting', CASE WHEN %d > 0 THEN now() END", c["dead_jobs"])
		case j.table == "jobs":
			values = "'ready', 'wait'"
		}
		batch.Queue(fmt.Sprintf(`INSERT INTO coppice.%s (id, root_id, parent_id, kind, queue, args, round, pending, dead, completed, held,
			hold_below, %s) VALUES ($1, $2, nullif($3::bigint, 0), $4, 'q', '{}', $5, $6, $7, $8, $9, $9, %s)`, j.table, columns, values),
			j.id, j.root, j.parent, j.kind, min(len(c), 1), c["jobs"], c["dead_jobs"], c["history"], j.held)
	}
	require.NoError(t, k.DB.Pool.SendBatch(k.T.Context(), batch).Close())
	return jobs
}

// isSuperseded reports whether a newer job has the key of a dead letter or of one in its chain of dead ancestors.
func isSuperseded(jobs map[int]*modelJob, j *modelJob) bool {
	for ; j != nil && j.table == "dead_jobs"; j = jobs[j.parent] {
		for _, other := range jobs {
			if j.key == "live" || j.key == "done" || j.key != "" && other.key == j.key && other.id > j.id {
				return true
			}
		}
	}
	return false
}

func restoreCounts(r *deadletter.Restored) map[string]int {
	return map[string]int{
		"entries": r.Entries, "trees": r.Trees, "jobs": r.Jobs, "waiting": r.Waiting, "again": r.Again, "reopened": r.Reopened,
		"detached": r.Detached, "keys": r.Keys, "left": r.Left, "held": r.Held, "released": r.Released, "skipped": r.Skipped,
	}
}

func TestAPlanPredictsTheRestoreWhateverItsBatches(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`SELECT setval('coppice.job_ids', 1000)`)
	ctx, db, filter := t.Context(), pgdb.Of(k.Store), deadletter.DeadFilter{Kind: "selected"}
	rapid.Check(t, func(rt *rapid.T) {
		jobs := drawForest(rt, k)
		flag := func(name string) bool { return rapid.Bool().Draw(rt, name) }
		o := deadletter.RestoreOptions{
			Only: flag("only"), Detach: flag("detach"), Reopen: flag("reopen"), SkipSuperseded: flag("skip"), Release: flag("release"),
		}
		plan, _, err := deadletter.PlanMatching(ctx, db, filter, o)
		require.NoError(rt, err)
		parts, _, err := deadletter.PlanInBatches(ctx, db, filter, o, rapid.IntRange(1, 3).Draw(rt, "batch"))
		require.NoError(rt, err)
		require.Equal(rt, restoreCounts(&plan.Restored), restoreCounts(&parts.Restored))
		lines := func(p *deadletter.RestorePlan) string {
			return fmt.Sprint(p.RefusedBy, p.HeldTrees, p.TreesHeld, p.OrphanGroups, p.OrphanParents, p.HeldKeys, p.KeysHeld,
				p.CompletedKeys, p.KeysCompleted, p.KeysShared, p.Superseded, p.Finalizers)
		}
		require.Equal(rt, lines(plan), lines(parts))

		sum, size := &deadletter.PartialPlan{}, rapid.IntRange(1, 6).Draw(rt, "part")
		for more := true; more; more = sum.Next != "" {
			sum, err = deadletter.PlanInSmallParts(ctx, db, filter, o, sum.Next, size)
			require.NoError(rt, err)
		}
		if sum.AtLeast {
			require.LessOrEqual(rt, sum.KeysShared, plan.KeysShared)
			sum.KeysShared = plan.KeysShared
		}
		require.Equal(rt, restoreCounts(&plan.Restored), restoreCounts(&sum.Restored))
		require.Equal(rt, lines(plan), lines(&sum.RestorePlan))
		require.ElementsMatch(rt, plan.Refused, sum.Refused)

		ids, err := k.QueryIDs(`SELECT id FROM coppice.dead_jobs WHERE kind = 'selected' ORDER BY id`)
		require.NoError(rt, err)
		got, err := deadletter.Restore(ctx, db, ids, o, storetest.Actor())
		require.NoError(rt, err)
		require.Equal(rt, restoreCounts(&plan.Restored), restoreCounts(got))
		require.ElementsMatch(rt, plan.Refused, got.Refused)
		testcheck.AssertInvariants(t, k.Store)

		held, keysHeld, keysCompleted, skipped := 0, 0, 0, 0
		for _, j := range jobs {
			if j.table != "dead_jobs" {
				continue
			}
			switch row := k.MustJob(tree.ID(j.id)); row.State {
			case tree.Dead:
				refused := slices.ContainsFunc(got.Refused, func(r deadletter.Refusal) bool { return r.ID == row.ID })
				require.Equal(rt, j.kind == "selected", refused, "job %d", j.id)
			case tree.Cancelled:
				require.True(rt, o.SkipSuperseded && isSuperseded(jobs, j), "job %d", j.id)
				skipped++
			default:
				require.False(rt, o.SkipSuperseded && isSuperseded(jobs, j), "job %d", j.id)
				require.False(rt, o.Release && row.Held, "job %d", j.id)
				held += map[bool]int{true: 1}[row.Held]
				keysHeld += map[string]int{"live": 1}[j.key]
				keysCompleted += map[string]int{"done": 1}[j.key]
			}
		}
		require.Equal(rt, []int{held, skipped, keysHeld, keysCompleted}, []int{got.Held, got.Skipped, plan.KeysHeld, plan.KeysCompleted})
	})
}

func TestAPlanInBatchesAppliesEndStatesToSingleJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 3, tree.OnFailure(tree.New(storetest.Task{}, tree.Queue("cleanup"))))
	k.Kill(w, "cleanup", 3)
	_, err := k.RerunTree(t.Context(), ids[0], store.RerunOptions{}, storetest.Actor())
	require.NoError(t, err)
	plan, _, err := deadletter.PlanInBatches(t.Context(), pgdb.Of(k.Store), deadletter.DeadFilter{All: true}, deadletter.RestoreOptions{}, 1)
	require.NoError(t, err)
	require.Equal(t, map[deadletter.RefusedBecause]int{deadletter.RefusedRerun: 1, deadletter.RefusedRelatedRun: 3}, plan.RefusedBy)
	require.Equal(t, 2, plan.Jobs)
}

// A plan in batches takes a short cut for dead letters that are whole trees. It must report all that the long way does.
func TestAPlanOnlyLooksUpTheKeysOfLoneJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`SELECT setval('coppice.job_ids', 1000);
		INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args, dropped_key, dedup_ms, keep_ms, failed_at)
		SELECT id, id, 'dead', 'fatal', 'k', 'q', '{}', key, dedup_ms, keep_ms, now() - interval '1 hour'
		FROM (VALUES (1, 'unused', NULL, NULL), (2, 'kept', 1000, NULL), (3, 'no history', NULL, 0), (4, 'twice', NULL, NULL),
			(5, 'live', NULL, NULL), (6, 'done', NULL, NULL), (7, 'done before the clock was set back', NULL, NULL), (8, 'twice', NULL, NULL)
		) AS v(id, key, dedup_ms, keep_ms);
		INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, dedup_key) VALUES (101, 101, 'ready', 'k', 'q', '{}', 'live');
		INSERT INTO coppice.history (id, root_id, state, kind, queue, args, dedup_key, finished_at) VALUES
			(102, 102, 'completed', 'k', 'q', '{}', 'done', now()),
			(103, 103, 'completed', 'k', 'q', '{}', 'done before the clock was set back', now() + interval '3 days')`)
	all := deadletter.DeadFilter{All: true}
	whole, _, err := deadletter.PlanMatching(t.Context(), pgdb.Of(k.Store), all, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, []int{8, 1, 2, 1, 2}, []int{whole.Keys, whole.KeysHeld, whole.KeysCompleted, whole.KeysUnknown, whole.KeysShared})

	s, sent := k.WithRecorder()
	inBatches, _, err := deadletter.PlanInBatches(t.Context(), pgdb.Of(s), all, deadletter.RestoreOptions{}, 3)
	require.NoError(t, err)
	require.Equal(t, whole.Findings(), inBatches.Findings())
	want, err := json.Marshal(whole)
	require.NoError(t, err)
	got, err := json.Marshal(inBatches)
	require.NoError(t, err)
	require.JSONEq(t, string(want), string(got))
	require.Equal(t, append(slices.Repeat([]string{"restore successors"}, 3), "restore plan", "restore successors"), sent.StatementNames(),
		"only the job with DedupFor, which a finding may stop, takes the long way")
}
