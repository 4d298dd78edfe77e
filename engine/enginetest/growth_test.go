package enginetest_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/access/credentials"
	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const oneDay = 24 * time.Hour

// unusedTables says what bounds each table to which the simulation does not write.
func unusedTables() map[string]string {
	return map[string]string{
		"origins":          "one row for each origin that an operator describes",
		"limits":           "one row for each limit that an operator sets",
		"declared_limits":  "one row for each limit that a service declares",
		"imported_records": "one row for each job that an operator imports",
		"keeps":            "one row for each job that an operator keeps, until that job is gone",
		"kind_aliases":     "a worker adds a row only for an alias that has none",
		"kind_secrets":     "one row for each name that a file of kinds lists as a secret",
		"completions":      "a worker deletes its rows when it reads them, and those of workers that are gone",
		"bulk_children":    "a bulk step deletes the rows that it has counted, and the rest go when the outcomes are final",
		"expected_logs":    "a reaper deletes a row when its log has arrived or its job is gone",
		"period_changes":   "a transaction deletes its rows when it commits",
		"need_steps":       "its rows are deleted with their row of period_runs",
		"need_edges":       "its rows are deleted with their row of period_runs",
		"waiting_runs":     "any scheduler deletes a row when its run stops waiting",
		"need_checks":      "any scheduler deletes its rows",
		"need_repeats":     "its rows are deleted when their bulk operation ends",
		"bulk_parts":       "its rows are deleted when their tree has returned, or their bulk operation ends",
		"bulk_holds":       "its rows are deleted when their tree has returned, or their bulk operation ends",
		"bulk_trees":       "its rows are deleted when their tree has returned, or their bulk operation ends",
		"archive_batches":  "a queue is not purged until the archive has accepted its rows",
	}
}

// The tables come from the catalog. A new one fails this test until the simulation writes to it and it stops growing.
func TestEveryTableLevelsOff(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	days, window, incidentEvery, keep := 8, 2, 2, 12*time.Hour
	if testspeed.All(t) {
		days, window, incidentEvery, keep = 400, 100, 10, 30*oneDay+12*time.Hour
	}
	s := newSite(t, keep)
	for day := range days {
		if s.day = day; day%incidentEvery == 0 {
			s.outage()
			s.unattendedFailures()
			s.interruptedLocalRun()
			s.useAPI()
			s.payOnce()
			if testspeed.All(t) { // the question outlasts its dead letter by 30 days
				s.dismissInterruptedPayment()
			}
		}
		s.RunUntilBlocked(t)
		s.noteWrites()
		s.must(s.Pool().Exec(t.Context(), s.db.SQL(ageStatsSQL), 400/days))
		s.Advance(t, oneDay)
		s.countRows()
	}
	for table, rows := range s.rows {
		before, after := slices.Max(rows[days-2*window:days-window]), slices.Max(rows[days-window:])
		t.Logf("%s: at most %d rows, then %d", table, before, after)
		switch table {
		case "schedule_runs":
			before = max(before, 100) // a schedule keeps that many, which the short form does not reach
		case "once_work":
			// The reaper looks at a row again after a quarter of its age, so the peaks vary a little. A leak would add a row for each incident.
			before += window / incidentEvery / 2
		}
		if after > before {
			t.Errorf("%s keeps growing; its rows by day: %v", table, rows)
		}
		if !s.written[table] && unusedTables()[table] == "" {
			t.Errorf("nothing wrote to %s: use it in the simulation, or state its bound in unusedTables", table)
		}
	}
}

// ageStatsSQL makes the statistics older, which the Env does not. Their retention is fixed, so they age by 400 days in either form.
const ageStatsSQL = `WITH old AS (DELETE FROM {s}.queue_stats RETURNING *)
	INSERT INTO {s}.queue_stats SELECT r.* FROM unnest(ARRAY(SELECT to_jsonb(old)
		|| jsonb_build_object('starts_at', starts_at - $1::integer * interval '24 hours') FROM old)) j,
		jsonb_populate_record(NULL::{s}.queue_stats, j) r`

// site is a deployment with a nightly pipeline, and with every retention set.
type site struct {
	*enginetest.Env
	t       *testing.T
	db      *pgdb.DB
	store   *store.Store
	letters *dlq.Letters
	by      engine.By

	day     int
	down    bool             // the steps named "load" die
	rows    map[string][]int // of each table, by day
	written map[string]bool  // the tables that have ever had a row
}

func newSite(t *testing.T, keep time.Duration) *site {
	t.Helper()
	s := &site{t: t, by: engine.By{Actor: "ada", Reason: "outage"}, rows: map[string][]int{}, written: map[string]bool{}}
	reg := engine.NewRegistry()
	engine.MustWork(reg, s.work)
	engine.MustFinalize(reg, func(context.Context, *engine.Job[stamped], *engine.Children) (string, error) { return "ok", nil })
	pipeline := tree.New(stamped{}, tree.OnFailure(tree.New(stamped{"alert"}))).
		Add(stamp("extract"), stamp("load", "extract"), stamp("pay", "extract").With(tree.Once()))
	s.Env = enginetest.New(t, reg, enginetest.Config{
		Client:        engine.ClientConfig{Logger: slog.New(slog.DiscardHandler)},
		Worker:        engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {}}},
		Schedules:     []schedule.Definition{{Name: "nightly", Cron: "0 4 * * *", Job: pipeline, Overlap: schedule.OverlapSkip}},
		SchedulesFrom: time.Date(2025, time.January, 1, 4, 1, 0, 0, time.UTC),
	})
	s.store = s.Client().Store()
	s.db, s.letters = pgdb.Of(s.store), dlq.New(s.store)
	periods := retention.Periods{}
	for _, records := range retention.AllRecords() {
		periods[records.Name] = keep
	}
	require.NoError(t, retention.Set(t.Context(), s.db, periods, s.by))
	s.must(s.letters.SetRetention(t.Context(), s.by, tree.DefaultQueue, keep))
	s.must(s.store.SetHistoryRetention(t.Context(), tree.DefaultQueue, &keep, s.by))
	// A real reaper fills its log within a day.
	s.must(s.Pool().Exec(t.Context(), s.db.SQL(`INSERT INTO {s}.passes (name, host, pid, ended_at)
		SELECT name, 'h', 1, now() FROM unnest('{rescue,upkeep,purge,history}'::text[]) name, generate_series(1, $1::integer)`), retention.MaxPasses))
	s.Advance(t, oneDay)
	return s
}

func (s *site) must(_ any, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
}

func (s *site) work(_ context.Context, job *engine.Job[stamped]) (string, error) {
	job.Logger().Info("started")
	switch name := job.Args.Name; {
	case name == "bad", name == "load" && s.down:
		return "", engine.Fatal(fmt.Errorf("day %d: %w", s.day, errDown))
	case name == "crash":
		panic("the bank has not answered")
	case name == "load":
		return "", engine.FanOut(stamp("part"))
	}
	return "ok", nil
}

func (s *site) runBulk(b *dlq.Bulk, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
	require.Positive(s.t, b.Matched)
	s.must(s.letters.Run(s.t.Context(), b.ID, nil))
	s.RunUntilBlocked(s.t)
}

// outage fails the night's run and some other jobs. An operator retries them too early, dismisses one tree, retries the rest, and
// reruns the night's runs.
func (s *site) outage() {
	t, ctx := s.t, s.t.Context()
	s.down = true
	for range 2 {
		s.Insert(t, tree.New(stamped{"load"}, tree.Deadline(time.Hour), tree.Meta("product", fmt.Sprint(s.day))))
	}
	obsolete := s.Insert(t, tree.New(stamped{}, tree.OnDead(tree.Fail)).Add(stamp("extract"), stamp("load", "extract")))
	s.RunUntilBlocked(t)
	retry := dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Where: []string{"args.Name=load"}}}
	s.runBulk(s.letters.Start(ctx, s.by, retry))
	s.must(s.letters.Dismiss(ctx, s.by, dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{obsolete, obsolete + 2}}}))
	s.down = false
	retry.Options = dlq.Options{Again: true, SupersededBy: "meta.product"}
	s.runBulk(s.letters.Start(ctx, s.by, retry))

	s.must(s.Scheduler().Trigger(ctx, "nightly", "", s.by))
	s.RunUntilBlocked(t)
	s.runBulk(s.store.StartRerunBulk(ctx, store.RerunBulkSpec{
		Where: []string{"schedule=nightly", "created>now-12h"}, RerunOptions: store.RerunOptions{FromKey: "load"},
	}, s.by))
	s.must(s.Pool().Exec(ctx, s.db.SQL(`UPDATE {s}.schedules SET due_at = now()`))) // so that the second rerun gets its turn
	s.must(s.Scheduler().RunDue(ctx))

	unwanted := s.Insert(t, tree.New(stamped{}, tree.Group(fmt.Sprint(s.day))))
	s.runBulk(s.store.StartJobBulk(ctx, store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, IDs: []tree.ID{unwanted}}, s.by))
}

// unattendedFailures inserts trees that only retention will remove: one tolerates a dead child, one keeps its key, one stalls, and
// one is undone.
func (s *site) unattendedFailures() {
	s.Insert(s.t, tree.New(stamped{}, tree.Tolerate(1)).Add(stamp("part"), stamp("bad")))
	s.Insert(s.t, tree.New(stamped{"part"}, tree.DedupBy(s.day), tree.DedupFor(12*time.Hour)))
	s.Insert(s.t, stamps(stamp("bad"), stamp("report", "bad")))
	s.Insert(s.t, tree.New(stamped{"bad"}, tree.UndoOnFailure(tree.New(stamped{"undo"}))))
}

// payOnce leaves records of once-only work outside the schedule: of a dedup key, and of a step.
func (s *site) payOnce() {
	s.Insert(s.t, tree.New(stamped{"pay"}, tree.DedupBy("pay", s.day), tree.OnceFor(12*time.Hour)))
	s.Insert(s.t, stamps(stamp("pay").With(tree.Once())))
	s.RunUntilBlocked(s.t)
	for _, rows := range []string{"once_ms > 0", "once_ms = 0 AND schedule = ''", "schedule = 'nightly'"} {
		found, err := pgdb.QueryOne(s.t.Context(), s.db, pgdb.AdHoc(), pgx.RowTo[bool], "SELECT EXISTS (SELECT FROM {s}.once_work WHERE "+rows+")")
		require.NoError(s.t, err)
		require.True(s.t, found, "once_work has no row with %s", rows)
	}
}

// dismissInterruptedPayment leaves a question that nobody answers.
func (s *site) dismissInterruptedPayment() {
	id := s.Insert(s.t, tree.New(stamped{"crash"}, tree.DedupBy("crash", s.day), tree.OnceFor(12*time.Hour)))
	s.RunUntilBlocked(s.t)
	s.must(s.letters.Dismiss(s.t.Context(), s.by, dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{id}}}))
}

// interruptedLocalRun leaves a tree in a queue of its own. Its worker has enough kinds to get rows in worker_kinds.
func (s *site) interruptedLocalRun() {
	queue := fmt.Sprint(backlog.LocalRunPrefix, s.day)
	worker := lease.WorkerInfo{Name: "run", Queues: []string{queue}, Lease: time.Hour}
	for !lease.IndexesKinds(worker.Kinds, nil) {
		worker.Kinds = append(worker.Kinds, fmt.Sprint("step", len(worker.Kinds)))
	}
	id, _, err := lease.Register(s.t.Context(), s.db, worker)
	require.NoError(s.t, err)
	options := []tree.Option{tree.Queue(queue), tree.KeepFor(time.Hour)}
	s.Insert(s.t, tree.New(stamped{}, options...).Add(tree.New(stamped{}, options...)))
	require.NoError(s.t, lease.Unregister(s.t.Context(), s.db, id))
}

func (s *site) useAPI() {
	ctx, name := s.t.Context(), fmt.Sprint("day", s.day)
	hash := sha256.Sum256([]byte(name))
	s.must(credentials.CreateToken(ctx, s.db, credentials.Token{Name: name, Role: "admin"}, time.Hour, hash[:], s.by))
	require.NoError(s.t, credentials.CreateSession(ctx, s.db, hash[:], hash[:], time.Hour))
	_, _, err := credentials.UseNonce(ctx, s.db, hash[:], time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
	require.NoError(s.t, err)
	_, _, err = idempotency.Do(ctx, s.db, idempotency.Request{Owner: name, Key: name}, func(pgdb.Tx) ([]byte, error) { return []byte("{}"), nil })
	require.NoError(s.t, err)
}

// tables lists the schema's tables that meet a condition on their row c of pg_class.
func (s *site) tables(condition string) []string {
	names, err := pgdb.QueryAll(s.t.Context(), s.db, pgdb.AdHoc(), pgx.RowTo[string], `SELECT relname::text FROM pg_class c
		WHERE relnamespace = $1::text::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition AND `+condition, s.Schema())
	require.NoError(s.t, err)
	return names
}

// noteWrites looks for pages instead of rows, because some rows are deleted at once.
func (s *site) noteWrites() {
	for _, table := range s.tables(`coalesce((SELECT sum(pg_relation_size(relid)) FROM pg_partition_tree(c.oid)), pg_relation_size(c.oid)) > 0`) {
		s.written[table] = true
	}
}

func (s *site) countRows() {
	for _, table := range s.tables("true") {
		count := "count(*)"
		switch table { // these gain rows whenever the real clock starts a new minute or day
		case "queue_stats":
			count = "count(DISTINCT round(extract(epoch FROM now() - starts_at) / 86400))"
		case "history_parts":
			count = "count(*) FILTER (WHERE name NOT IN (SELECT relname::text FROM pg_class))"
		}
		n, err := pgdb.QueryOne(s.t.Context(), s.db, pgdb.AdHoc(), pgx.RowTo[int], "SELECT "+count+" FROM {s}."+table)
		require.NoError(s.t, err)
		s.rows[table] = append(s.rows[table], n)
	}
}
