package integration_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestReadOnlyRoleReadsEverythingAndChangesNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ctx := t.Context()
	reader := k.WithRole(`GRANT USAGE ON SCHEMA coppice TO {role}; GRANT SELECT ON ALL TABLES IN SCHEMA coppice TO {role}`)

	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	c := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	k.MustSettle(w, storetest.Dead(&c))
	live := ids[2]
	for name, read := range map[string]func() error{
		"check":   func() error { _, err := reader.Check(ctx, store.CheckOptions{History: true}); return err },
		"trees":   func() error { _, _, err := reader.Trees(ctx, store.TreeFilter{Finished: true}); return err },
		"a job":   func() error { _, err := reader.Job(ctx, live); return err },
		"explain": func() error { _, err := reader.Explain(ctx, live); return err },
		"a tree":  func() error { _, err := reader.ExplainTree(ctx, ids[0], 10); return err },
		"dead letters": func() error {
			_, _, err := deadletter.DeadLetters(ctx, pgdb.Of(reader), deadletter.DeadFilter{}, deadletter.DeadPage{})
			return err
		},
		"groups": func() error {
			_, _, err := deadletter.DeadGroups(ctx, pgdb.Of(reader), deadletter.DeadFilter{})
			return err
		},
		"a plan": func() error {
			_, err := deadletter.PlanRestore(ctx, pgdb.Of(reader), []tree.ID{c.ID}, deadletter.RestoreOptions{})
			return err
		},
		"reach":      func() error { _, err := reader.Reach(ctx, ids[0], store.ScopeTree); return err },
		"queues":     func() error { _, err := reader.Queues(ctx, store.QueueFilter{}); return err },
		"workers":    func() error { _, err := reader.Workers(ctx, 0, 0); return err },
		"limits":     func() error { _, err := reader.Limits(ctx, "", 10); return err },
		"audit feed": func() error { _, _, err := reader.AuditAfter(ctx, 0, store.AuditFilter{}); return err },
		"the audit":  func() error { _, _, err := reader.Audit(ctx, store.AuditFilter{}); return err },
		"bulks":      func() error { _, err := reader.Bulks(ctx, 0, 10); return err },
	} {
		require.NoError(t, read(), name)
	}
	for name, write := range map[string]func() error{
		"insert": func() error {
			_, err := reader.Insert(ctx, storetest.PlanOf(t, tree.New(storetest.Task{})))
			return err
		},
		"cancel": func() error { _, err := reader.Cancel(ctx, ids[0], store.ScopeTree, storetest.Actor()); return err },
		"hold":   func() error { _, err := reader.Hold(ctx, live, store.ScopeJob, storetest.Actor()); return err },
		"restore": func() error {
			_, err := deadletter.Restore(ctx, pgdb.Of(reader), []tree.ID{c.ID}, deadletter.RestoreOptions{}, storetest.Actor())
			return err
		},
		"delete": func() error {
			_, err := deadletter.DeleteDead(ctx, pgdb.Of(reader), []tree.ID{c.ID}, storetest.Actor())
			return err
		},
		"edit": func() error {
			return deadletter.EditDead(ctx, pgdb.Of(reader), c.ID, deadletter.Edit{Args: []byte("1")}, storetest.Actor())
		},
		"pause":  func() error { _, err := reader.PauseQueue(ctx, tree.DefaultQueue, storetest.Actor()); return err },
		"repair": func() error { _, err := reader.Repair(ctx, storetest.Actor()); return err },
	} {
		var rejected *pgconn.PgError
		require.ErrorAs(t, write(), &rejected, name)
		require.Equal(t, "42501", rejected.Code, "%s: %v", name, rejected)
	}
	require.Equal(t, 0, k.QueryInt(`SELECT count(*) FROM coppice.audit`))
	require.Equal(t, tree.Ready, k.MustJob(live).State)
	require.Equal(t, tree.Dead, k.MustJob(c.ID).State)
}

// One member of the owner's role creates the partitions. Another member purges them, and so does a role that owns nothing.
func TestRolesShareHistoryPartitions(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	ctx := t.Context()
	worker := k.WithRole(storetest.WorkerGrants)
	one, other := k.WithRole(`GRANT {owner} TO {role}`), k.WithRole(`GRANT {owner} TO {role}`)
	_, err := retention.EnsurePartitions(ctx, pgdb.Of(worker))
	require.ErrorContains(t, err, "permission denied")
	made, err := retention.EnsurePartitions(ctx, pgdb.Of(one))
	require.NoError(t, err)
	require.Equal(t, 8, made)
	k.MustSetHistoryRetention("a", new(time.Duration(0)))
	for n, purger := range []*store.Store{other, worker} {
		k.Exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args) VALUES ($1, $1, 'completed', 'a', 'k', '{}')`, n+1)
		k.Exec(`UPDATE coppice.history_parts SET due_at = '-infinity'`)
		got, err := retention.PurgeHistory(ctx, pgdb.Of(purger), retention.DefaultPurgePages)
		require.NoError(t, err)
		require.Equal(t, int64(1), got.Rows)
	}
	for _, days := range []int{9, 40} { // whole partitions, which only their owner can drop
		k.SeedHistory(days, days*100, 10, "a")
		got, err := retention.PurgeHistory(ctx, pgdb.Of(worker), retention.DefaultPurgePages)
		require.ErrorContains(t, err, "must be owner")
		require.Equal(t, int64(10), got.Rows)
	}
	got, err := retention.PurgeHistory(ctx, pgdb.Of(other), retention.DefaultPurgePages)
	require.NoError(t, err)
	require.Equal(t, 2, got.Dropped)
}

func TestInsertOnlyRoleCanEnqueue(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	const inserts = `GRANT USAGE ON SCHEMA coppice TO {role}; GRANT INSERT ON coppice.jobs TO {role}; GRANT USAGE ON SEQUENCE coppice.job_ids TO {role}`
	insertOnly, keyed := k.WithRole(inserts), k.WithRole(inserts+`; GRANT SELECT ON coppice.jobs TO {role}`)
	many := tree.New(storetest.Task{})
	for range 500 {
		many.Add(tree.New(storetest.Task{}))
	}
	for _, node := range []*tree.Node{tree.New(storetest.Task{}), tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})), many} {
		_, err := insertOnly.Insert(t.Context(), storetest.PlanOf(t, node))
		require.NoError(t, err)
	}
	for n := range 2 {
		got, err := keyed.Insert(t.Context(), storetest.PlanOf(t, tree.New(storetest.Task{}, tree.Dedup("once"))))
		require.NoError(t, err)
		require.Equal(t, n == 1, got[0].Duplicate)
	}
	_, err := keyed.Insert(t.Context(), storetest.PlanOf(t, tree.New(storetest.Task{}, tree.DedupByArgs())))
	require.NoError(t, err)
	_, err = insertOnly.Insert(t.Context(), storetest.PlanOf(t, tree.New(storetest.Task{}, tree.Dedup("once"))))
	require.ErrorContains(t, err, "permission denied")
}

// The role's connection limit leaves none beside the pool, whose only connection is in use for a while.
func TestHeartbeatFallsBackToPoolAtConnectionLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	config := k.WithRole(storetest.WorkerGrants + `; ALTER ROLE {role} CONNECTION LIMIT 1`).Pool().Config()
	connects := make(chan struct{}, 10)
	config.MaxConns = 1
	config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error { connects <- struct{}{}; return nil }
	s, pool := k.WithConfig(config)
	taken, err := pool.Acquire(t.Context())
	require.NoError(t, err)
	<-connects
	w, held := k.Worker(), make(chan error, 1)
	startedAt := k.StartedAt(w)
	go func() {
		_, err := lease.Heartbeat(t.Context(), pgdb.Of(s), w, startedAt, time.Second, false)
		held <- err
	}()
	<-connects // the extra connection, which the server rejects
	taken.Release()
	require.NoError(t, <-held)
}
