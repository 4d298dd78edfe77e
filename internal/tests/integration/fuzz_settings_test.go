package integration_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// requireNoServerError expects that an error, if there is one, is not the server's.
func requireNoServerError(t testing.TB, err error) {
	t.Helper()
	var pg *pgconn.PgError
	require.NotErrorAs(t, err, &pg)
}

// FuzzSettings changes queue and limit settings with any name, numbers, actor and reason. A change is either rejected by the client,
// with nothing written, or is read back as set and audited.
func FuzzSettings(f *testing.F) {
	for i, text := range edgeCaseTexts() {
		f.Add(text, "me", "", i, 1.5, int64(time.Hour))
		f.Add("q", text, text, -i, float64(i), int64(i))
	}
	for _, x := range []float64{math.NaN(), math.Inf(1), -1, 1e-300, 1e300, 0, 1.0 / 86_400} {
		f.Add("q", "me", "", math.MaxInt32+1, x, int64(math.MaxInt64))
		f.Add("q", "me", "", math.MinInt, x, int64(math.MinInt64))
	}
	in := storetest.NewInserter(f)
	f.Fuzz(func(t *testing.T, name, actor, reason string, n int, x float64, span int64) {
		by, keep := store.By{Actor: actor, Reason: reason}, time.Duration(span)
		byValid := actor != "" && (len(actor) <= store.MaxActorBytes && tree.CleanText(actor, len(actor)) == actor) &&
			(len(reason) <= store.MaxReasonBytes && tree.CleanText(reason, len(reason)) == reason)
		nameValid := byValid && validName(name, tree.MaxQueueBytes)
		before := in.AuditCount(t)
		// set requires that a change was applied if it is valid, and rejected otherwise.
		set := func(done bool, changed bool, err error) {
			t.Helper()
			requireNoServerError(t, err)
			require.Equal(t, done, err == nil && changed, "%v", err)
			if !done {
				require.Error(t, err)
				require.Less(t, len(err.Error()), 1_000)
				require.Equal(t, before, in.AuditCount(t), "nothing is written")
				return
			}
			rows, _, err := in.Audit(t.Context(), store.AuditFilter{Limit: 1})
			require.NoError(t, err)
			require.Equal(t, []string{actor, reason}, []string{rows[0].Actor, rows[0].Reason})
			before = in.AuditCount(t)
		}
		_, err := in.DB.Pool.Exec(t.Context(), `DELETE FROM coppice.queues; DELETE FROM coppice.limits`)
		require.NoError(t, err)

		changed, err := in.LimitQueue(t.Context(), name, n, by)
		if n != 0 || !nameValid {
			set(nameValid && n > 0 && n <= claim.MaxLimitRunning, changed, err)
		}
		changed, err = in.PauseQueue(t.Context(), name, by)
		set(nameValid, changed, err)
		keepValid := keep >= time.Second && keep <= tree.MaxDuration
		changed, err = deadletter.SetDeadRetention(t.Context(), pgdb.Of(in), name, &keep, by)
		set(nameValid && keepValid, changed, err)
		changed, err = in.SetHistoryRetention(t.Context(), name, &keep, by)
		set(nameValid && (keepValid || keep == 0), changed, err)
		if nameValid {
			settings, err := queues.ReadSettings(t.Context(), pgdb.Of(in), []string{name})
			require.NoError(t, err)
			require.True(t, settings[name].Paused)
			got, err := in.Retention(t.Context(), name)
			require.NoError(t, err)
			if keepValid {
				require.Less(t, (*got.Dead - keep).Abs(), time.Microsecond, "stored in microseconds")
			}
		}

		limit := store.Limit{MaxRunning: n, Rate: x}
		err = in.SetLimit(t.Context(), name, limit, by)
		limitValid := byValid && validName(name, tree.MaxKeyBytes) && n >= 0 && n <= claim.MaxLimitRunning && (x == 0 && n > 0 || x >= 1.0/86_400 && x <= claim.MaxLimitRate)
		set(limitValid, true, err)
		if limitValid {
			rows, err := in.Limits(t.Context(), "", 10)
			require.NoError(t, err)
			require.Len(t, rows, 1)
			require.Equal(t, fmt.Sprint(name, n, x), fmt.Sprint(rows[0].Key, rows[0].MaxRunning, rows[0].Rate))
		}
	})
}

// FuzzLookups passes any text and number to every lookup. Invalid input finds nothing or is rejected by the client, and never causes
// a server error.
func FuzzLookups(f *testing.F) {
	testspeed.Slow(f)
	for _, text := range edgeCaseTexts() {
		f.Add(text, int64(len(text)))
	}
	f.Add("x", int64(math.MinInt64))
	f.Add("x", int64(math.MaxInt64))
	in := storetest.NewInserter(f)
	in.MustInsert(tree.New(storetest.Item{}).Add(tree.New(storetest.Item{})))
	f.Fuzz(func(t *testing.T, text string, n int64) {
		ctx, id := t.Context(), tree.ID(n)
		for name, lookup := range map[string]func() error{
			"trees by queue": func() error {
				_, _, err := in.Trees(ctx, store.TreeFilter{Queue: text, After: id, Finished: true})
				return err
			},
			"trees by kind": func() error { _, _, err := in.Trees(ctx, store.TreeFilter{Kind: text, StalledOnly: true}); return err },
			"audit": func() error {
				_, _, err := in.Audit(ctx, store.AuditFilter{Actor: text, Action: text, Queue: text, Before: n, RootID: id})
				return err
			},
			"limits":         func() error { _, err := in.Limits(ctx, text, int(n)); return err },
			"retention":      func() error { _, err := in.Retention(ctx, text); return err },
			"settings":       func() error { _, err := queues.ReadSettings(ctx, pgdb.Of(in), []string{text}); return err },
			"passes":         func() error { _, err := in.Passes(ctx, text, int(n)); return err },
			"forget a queue": func() error { return queues.Remove(ctx, pgdb.Of(in), text) },
			"wake-ups":       func() error { return in.Notify(ctx, []string{text}) },
			"a job":          func() error { _, err := in.Job(ctx, id); return err },
			"explain":        func() error { _, err := in.Explain(ctx, id); return err },
			"explain a tree": func() error { _, err := in.ExplainTree(ctx, id, int(n)); return err },
			"children":       func() error { _, _, err := in.Children(ctx, id, id, id, int(n)); return err },
			"errors":         func() error { _, err := in.Errors(ctx, id, int(n)); return err },
			"bulks":          func() error { _, err := in.Bulks(ctx, dlqtype.BulkID(n), int(n)); return err },
			"a bulk":         func() error { _, err := bulk.Get(ctx, pgdb.Of(in), dlqtype.BulkID(n)); return err },
			"restore": func() error {
				_, err := deadletter.Restore(ctx, pgdb.Of(in), []tree.ID{id}, deadletter.RestoreOptions{Delay: time.Duration(n), Spread: time.Duration(n)}, storetest.Actor())
				return err
			},
			"delete": func() error {
				_, err := deadletter.DeleteDead(ctx, pgdb.Of(in), []tree.ID{id}, storetest.Actor())
				return err
			},
			"priority": func() error {
				_, err := in.SetPriority(ctx, id, store.Scope(text), int(n), storetest.Actor())
				return err
			},
			"cancel": func() error {
				_, err := in.Cancel(ctx, max(id, 1_000), store.Scope(text), storetest.Actor())
				return err
			},
			"edit": func() error {
				return deadletter.EditDead(ctx, pgdb.Of(in), id, deadletter.Edit{StepDone: text, StepResult: []byte(text)}, storetest.Actor())
			},
		} {
			var pg *pgconn.PgError
			require.NotErrorAs(t, lookup(), &pg, name)
		}
	})
}
