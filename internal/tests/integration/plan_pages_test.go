package integration_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// query is a call that operators, workers or reapers make on large tables.
type query struct {
	do        func(*store.Store) error
	statement string // a substring that selects the statements to measure; empty for all
	counts    bool   // the planner may choose a sequential scan if that is cheapest
}

// largeTables returns tables of over a thousand pages, with the rows of interest at the end. analysed says when ANALYZE ran.
func largeTables(t *testing.T, analysed string) *storetest.Fixture {
	t.Helper()
	const jobs = deadletter.MaxRestoreEntries + 200 // more than a restore plan examines
	k := storetest.NewSparse(t)
	busy, dead := k.Worker(), k.Worker()
	if analysed == "when empty" {
		k.Exec(`ANALYZE`)
	}
	k.SeedJobs(jobs)
	k.Exec(`INSERT INTO coppice.history (id, root_id, state, kind, queue, args) SELECT i, i, 'completed', 'task', 'crowd', '1' FROM generate_series(2000000, 2005000) i`)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, effect, fingerprint, args)
		SELECT i, 3000000, 3000000, 'dead', 'task', 'crowd', 'fatal', 'charge', 'card', '1' FROM generate_series(3000001, 3000020) i`)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, fingerprint, kept, failed_at, args)
		SELECT i, i, 'dead', 'task', 'few', 'fatal', 'few', true, now() - interval '1 day', '1' FROM generate_series(3100001, 3100020) i`)
	k.Exec(`UPDATE coppice.jobs SET tags = '{album:7, summer}', held = true WHERE id BETWEEN 101050 AND 101080`)
	// Of the live jobs some run, some have a key, and next to none wait for a limit.
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, worker_id, claim_seq, attempt, dedup_key, limit_key, args)
		SELECT i, i, 'running', 'task', 'crowd', CASE WHEN i < 3200100 THEN $1::bigint ELSE $2::bigint END, 1, 1, 'key ' || i, CASE WHEN i = 3200001 THEN 'l' END, '1'
		FROM generate_series(3200001, 3200110) i`, int64(busy), int64(dead))
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 hour', beat_at = now() - interval '1 hour' WHERE id = $1`, int64(dead))
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, limit_key, parked, args) SELECT i, i, 'ready', 'task', 'crowd', 'l', true, '1' FROM generate_series(3300001, 3300010) i`)
	k.Exec(`INSERT INTO coppice.limits (key, max_running, burst) VALUES ('l', 1, 1)`)
	k.Exec(`INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error) SELECT i, i, 1, 0, 'error', 'no such file' FROM generate_series(101000, 111000) i`)
	k.Exec(`INSERT INTO coppice.audit (root_id, action, actor) SELECT i, 'release', 'ann' FROM generate_series(1, 10000) i`)
	k.Exec(`INSERT INTO coppice.queues (name) SELECT 'unused ' || i FROM generate_series(1, 10) i`)
	k.MustSetDeadRetention("few", time.Hour)
	k.Exec(`SELECT setval('coppice.job_ids', 4000000)`)
	if analysed == "when full" {
		k.Exec(`ANALYZE`)
	}
	return k
}

// requirePages runs each query, and executes its statements again to count the pages that they touch.
func requirePages(t *testing.T, k *storetest.Fixture, queries map[string]query) {
	t.Helper()
	s, r := k.WithRecorder()
	require.NoError(t, cluster.Check(t.Context(), pgdb.Of(s))) // or the first query would ask whether this is a cluster
	for name, a := range queries {
		t.Run(name, func(t *testing.T) {
			r.Sent = nil
			require.NoError(t, a.do(s))
			sent := []storetest.Statement{{SQL: "BEGIN"}}
			for _, st := range r.Sent {
				savepoint := strings.Contains(strings.ToLower(st.SQL), "savepoint") ||
					strings.HasPrefix(st.SQL, "ROLLBACK TO ") || strings.HasPrefix(st.SQL, "RELEASE ")
				if (strings.Contains(st.SQL, a.statement) || st.Settings() != "") && !savepoint {
					sent = append(sent, st)
				}
			}
			require.Greater(t, len(sent), 1)
			mode := "force_generic_plan"
			if a.counts {
				mode = "force_custom_plan" // the generic plan costs more, so the server does not use it
			}
			k.PagesWithMode(sent, mode) // a connection's first call of a function also reads hundreds of catalog pages
			for sql, pages := range k.PagesWithMode(sent, mode) {
				require.Less(t, pages, 400, "pages of %s", sql)
			}
		})
	}
	require.Greater(t, k.QueryInt(`SELECT least(pg_relation_size('coppice.jobs'), pg_relation_size('coppice.dead_jobs')) / 8192`), 1_000)
}

func TestDeadLetterQueriesReadFewPages(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	for _, analysed := range []string{"never", "when empty", "when full"} {
		t.Run(analysed, func(t *testing.T) {
			t.Parallel()
			k := largeTables(t, analysed)
			// A trigger rolls back this actor's deletes, so the rows still exist when the statements run again.
			k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not now'; END $$;
				CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON coppice.audit DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (new.actor = 'rejected') EXECUTE FUNCTION refuse()`)
			rejected := store.By{Actor: "rejected"}
			ctx := t.Context()
			ids := []tree.ID{3000001, 3000002, 3000003}
			queries := map[string]query{
				"delete": {do: func(s *store.Store) error {
					_, err := deadletter.DeleteDead(ctx, pgdb.Of(s), ids, rejected)
					require.ErrorContains(t, err, "not now")
					return nil
				}},
				"without a handler": {do: func(s *store.Store) error {
					found, err := lease.FindUnhandled(ctx, pgdb.Of(s), []string{"crowd", "default", "nothing"})
					require.Len(t, found, 1)
					return err
				}},
				"past retention": {do: func(s *store.Store) error { _, err := deadletter.CountExpired(ctx, pgdb.Of(s)); return err }},
			}
			for name, f := range map[string]deadletter.DeadFilter{
				"all": {All: true}, "tree": {RootID: 3000000}, "parent": {ParentID: 3000000}, "queue": {Queue: "crowd"}, "fingerprint": {Fingerprint: "card"}, "text": {Text: "x", Kind: "task"},
			} {
				queries["delete by "+name] = query{do: func(s *store.Store) error {
					_, err := deadletter.DeleteStillMatching(ctx, pgdb.Of(s), f, ids[:1], rejected, &deadletter.Skipped{})
					return err
				}}
			}
			for name, f := range map[string]deadletter.DeadFilter{
				"tree": {RootID: 3000000}, "queue": {Queue: "few"}, "fingerprint": {Fingerprint: "card"}, "fingerprint in a queue": {Fingerprint: "card", Queue: "crowd", Kind: "task"}, "ids": {IDs: ids},
			} {
				queries["list by "+name] = query{do: func(s *store.Store) error {
					_, _, err := deadletter.DeadLetters(ctx, pgdb.Of(s), f, deadletter.DeadPage{})
					return err
				}}
				queries["plan of a delete by "+name] = query{do: func(s *store.Store) error {
					plan, err := deadletter.PlanDelete(ctx, pgdb.Of(s), f)
					require.NotZero(t, plan.Matched)
					return err
				}}
				queries["plan of a retry by "+name] = query{do: func(s *store.Store) error {
					_, _, err := deadletter.PlanMatching(ctx, pgdb.Of(s), f, deadletter.RestoreOptions{})
					return err
				}}
				queries["past retention by "+name] = query{counts: true, do: func(s *store.Store) error { _, err := deadletter.PlanUnkeep(ctx, pgdb.Of(s), f); return err }}
				queries["groups by "+name] = query{counts: true, do: func(s *store.Store) error { _, _, err := deadletter.DeadGroups(ctx, pgdb.Of(s), f); return err }}
				queries["start of a bulk by "+name] = query{counts: true, do: func(s *store.Store) error {
					spec := bulk.Spec{Kind: dlq.BulkDelete, Filter: f}
					if f.IDs != nil {
						spec = bulk.Spec{Kind: dlq.BulkDelete, IDs: f.IDs}
					}
					b, err := bulk.Start(ctx, pgdb.Of(s), spec, storetest.Actor())
					require.NoError(t, err)
					_, err = bulk.Cancel(ctx, pgdb.Of(s), b.ID, storetest.Actor())
					return err
				}}
			}
			requirePages(t, k, queries)
		})
	}
}

func TestLiveJobQueriesReadFewPages(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	for _, analysed := range []string{"never", "when empty", "when full"} {
		t.Run(analysed, func(t *testing.T) {
			t.Parallel()
			k := largeTables(t, analysed)
			ctx := t.Context()
			requirePages(t, k, map[string]query{
				"orphans":           {do: func(s *store.Store) error { _, err := browse.CountOrphans(ctx, pgdb.Of(s), 3000000, 10); return err }},
				"lagging sequences": {do: func(s *store.Store) error { _, err := integrity.LaggingSequences(ctx, pgdb.Of(s)); return err }},
				"live jobs": {do: func(s *store.Store) error {
					_, _, err := s.LiveJobs(ctx, store.LiveFilter{After: 101_000, Limit: 20})
					return err
				}},
				"held with a tag": {do: func(s *store.Store) error {
					found, _, err := s.LiveJobs(ctx, store.LiveFilter{After: 101_000, Limit: 20, Tags: []string{"summer"}, Held: true})
					require.Len(t, found, 20)
					return err
				}},
				"wait of a handler": {statement: "WITH RECURSIVE up", do: func(s *store.Store) error {
					_, err := enqueue.WaitsFor(ctx, pgdb.Of(s), 101_050, jobsql.Fence{ID: 101_060})
					return err
				}},
				"explained": {do: func(s *store.Store) error { _, err := s.Explain(ctx, 101_060); return err }},
				"job": {do: func(s *store.Store) error {
					_, _, err := jobsql.ReadJobAndErrors(ctx, pgdb.Of(s), 101_060, 10)
					return err
				}},
				"children": {do: func(s *store.Store) error { _, err := s.NotableChildren(ctx, 101_101, 101_101, 10); return err }},
				"states of children": {do: func(s *store.Store) error {
					_, err := browse.LiveStates(ctx, pgdb.Of(s), 101_000, 101_000, 1_000)
					return err
				}},
				"counts of a tree": {do: func(s *store.Store) error { _, err := s.TreeCounts(ctx, 101_000); return err }},
				"tally of a tree":  {do: func(s *store.Store) error { _, err := s.TreeTally(ctx, 101_000); return err }},
				"trees": {do: func(s *store.Store) error {
					_, _, err := s.Trees(ctx, store.TreeFilter{Finished: true, Limit: 20})
					return err
				}},
				"stalled trees":   {do: func(s *store.Store) error { _, _, err := s.Trees(ctx, store.TreeFilter{StalledOnly: true}); return err }},
				"workers":         {do: func(s *store.Store) error { _, err := s.Workers(ctx, 0, 10); return err }},
				"limits":          {do: func(s *store.Store) error { _, err := s.Limits(ctx, "", 10); return err }},
				"audit of a tree": {do: func(s *store.Store) error { _, _, err := s.Audit(ctx, store.AuditFilter{RootID: 9_000}); return err }},
				"audit after":     {do: func(s *store.Store) error { _, _, err := s.AuditAfter(ctx, 10, store.AuditFilter{}); return err }},
				"audit of a job":  {do: func(s *store.Store) error { _, _, err := s.Audit(ctx, store.AuditFilter{JobID: 101_060}); return err }},

				"insert with a key": {do: func(s *store.Store) error {
					_, err := s.Insert(ctx, storetest.PlanOf(t, tree.New(storetest.Task{}, tree.Dedup("new"))))
					k.Exec(`DELETE FROM coppice.jobs WHERE dedup_key = 'new'`) // so that it is new again
					return err
				}},
				"insert with a key that is held": {do: func(s *store.Store) error {
					got, err := s.Insert(ctx, storetest.PlanOf(t, tree.New(storetest.Task{}, tree.Dedup("key 3200050"))))
					require.True(t, got[0].Duplicate)
					return err
				}},

				"rescue": {do: func(s *store.Store) error {
					_, err := lease.Rescue(ctx, pgdb.Of(s), 100)
					require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE id BETWEEN 3200100 AND 3200110 AND state = 'running'`))
					return err
				}},
				"rescue of a job":          {do: func(s *store.Store) error { _, err := s.RescueJob(ctx, 3200002, storetest.Actor()); return err }},
				"unserved unpark requests": {do: func(s *store.Store) error { _, err := claim.PassOnUnservedCapacity(ctx, pgdb.Of(s)); return err }},
				"unpark":                   {do: func(s *store.Store) error { _, err := claim.Unpark(ctx, pgdb.Of(s), 100); return err }},
				"idle queues":              {do: func(s *store.Store) error { _, err := queues.RemoveIdle(ctx, pgdb.Of(s), time.Hour); return err }},
				"purge":                    {do: func(s *store.Store) error { _, err := deadletter.PurgeDead(ctx, pgdb.Of(s), "few", 10); return err }},
				"purge of errors": {do: func(s *store.Store) error {
					_, _, err := retention.PurgeErrors(ctx, pgdb.Of(s), time.Hour, 0)
					return err
				}},
				"purge of the audit": {do: func(s *store.Store) error { _, err := retention.PurgeAudit(ctx, pgdb.Of(s), time.Hour); return err }},
			})
		})
	}
}
