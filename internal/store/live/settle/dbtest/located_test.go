package dbtest_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func allCompleted(claims []claim.Claim) []settle.Outcome {
	out := make([]settle.Outcome, len(claims))
	for i := range claims {
		out[i] = storetest.Completed(&claims[i])
	}
	return out
}

func TestSettleByLocationMatchesSettleByID(t *testing.T) {
	t.Parallel()
	results := []string{``, `1`, `"é \u00e9 \" \\ 🌳"`, ``, `{"b": 1,  "a": [1e400]}`, `""`, ``}
	run := func(mode pgx.QueryExecMode, located bool) (tables string, all []*settle.Result) {
		k := storetest.New(t)
		w := k.Worker()
		config, err := pgxpool.ParseConfig(k.DB.URL)
		require.NoError(t, err)
		r := &storetest.Recorder{}
		config.ConnConfig.DefaultQueryExecMode, config.ConnConfig.Tracer = mode, r
		s, _ := k.WithConfig(config)
		s = storetest.SettlingByLocation(s)
		keyed := storetest.Tree(tree.New(storetest.Task{}, tree.Key("a")),
			tree.New(storetest.Task{}, tree.Key("b"), tree.Dedup("d")), storetest.Tree(storetest.Tasks(7)...))
		ids := k.MustInsert(append(storetest.Tasks(7), keyed,
			storetest.Tree(storetest.Tree(), tree.New(storetest.Task{}, tree.Delay(tree.MaxDuration))))...)
		_, err = notify.Await(t.Context(), pgdb.Of(k), []notify.Awaited{{ID: ids[1]}, {ID: ids[7]}})
		require.NoError(t, err)
		for claims := k.MustClaim(w, tree.DefaultQueue, 100); len(claims) > 0; claims = k.MustClaim(w, tree.DefaultQueue, 100) {
			batch := allCompleted(claims)
			for i := range batch {
				e := &batch[i]
				if e.Keep, e.Result = e.ID%3 != 0, nil; results[e.ID%7] != "" {
					e.Result = []byte(results[e.ID%7])
				}
				if !located {
					e.Location = jobsql.Location{}
				}
			}
			got, err := settle.Settle(t.Context(), pgdb.Of(s), w, batch)
			require.NoError(t, err)
			for _, ready := range got.Ready {
				for i := range ready {
					ready[i] = jobsql.Position{ID: ready[i].ID}
				}
			}
			all = append(all, got)
			const varying = `- '{claim_seq,run_at,created_at,started_at,finished_at}'::text[]`
			tables += k.QueryText(`SELECT concat_ws(E'\n',
				(SELECT string_agg(concat(to_jsonb(h) ` + varying + ` - 'result', result), E'\n' ORDER BY id)
				FROM (SELECT * FROM coppice.history) h),
				(SELECT string_agg((to_jsonb(j) ` + varying + `)::text, E'\n' ORDER BY id) FROM coppice.jobs j),
				(SELECT string_agg(r::text, E'\n' ORDER BY child_id) FROM coppice.results r))`)
		}
		if located {
			require.NotContains(t, r.StatementNames(), "complete in trees")
		}
		return tables, all
	}
	wantTables, want := run(pgx.QueryExecModeCacheStatement, false)
	require.Len(t, want, 3)
	require.Contains(t, wantTables, results[4])
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		tables, got := run(mode, true)
		require.Equal(t, wantTables, tables, mode)
		require.Equal(t, want, got, mode)
	}
}

func TestOnlyLargeBatchesAreSettledByLocation(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	s, r := k.WithRecorder()
	for _, c := range []struct {
		completions, failures int
		want                  []string
	}{
		{settle.MinLocated - 1, 1, []string{"lock", "complete", "dead letter"}},
		{settle.MinLocated, 0, []string{"complete located"}},
		{settle.MinLocated, 1, []string{"complete located", "lock", "dead letter"}},
	} {
		k.MustInsert(storetest.Tasks(c.completions + c.failures)...)
		claims := k.MustClaim(w, tree.DefaultQueue, 1_000)
		batch := allCompleted(claims)
		for i := range c.failures {
			batch[i] = storetest.Dead(&claims[i])
		}
		r.Sent = nil
		got, err := settle.Settle(t.Context(), pgdb.Of(s), w, batch)
		require.NoError(t, err)
		require.Empty(t, got.Lost)
		require.Equal(t, c.want, r.StatementNames())
	}
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
}

func TestStaleLocationStillSettlesTheRightJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, move := range map[string]func(k *storetest.Fixture, batch []settle.Outcome, other *claim.Claim){
		"the rows were updated": func(k *storetest.Fixture, _ []settle.Outcome, _ *claim.Claim) {
			k.Exec(`UPDATE coppice.jobs SET progress = 0.5 WHERE id % 2 = 0`)
		},
		"the table was rewritten and is shorter": func(k *storetest.Fixture, _ []settle.Outcome, _ *claim.Claim) {
			k.Exec(`VACUUM FULL coppice.jobs`)
		},
		"jobs of the batch have swapped places": func(_ *storetest.Fixture, batch []settle.Outcome, _ *claim.Claim) {
			batch[0].Location, batch[1].Location = batch[1].Location, batch[0].Location
		},
		"another job of the worker is there": func(_ *storetest.Fixture, batch []settle.Outcome, other *claim.Claim) {
			batch[len(batch)-1].Location = other.Location
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			k.MustInsert(storetest.Tree(storetest.Tasks(settle.MinLocated)...), tree.New(storetest.Task{}))
			k.Exec(`UPDATE coppice.jobs SET claim_seq = 0`) // only the id tells the jobs apart
			claims := k.MustClaim(w, tree.DefaultQueue, 1_000)
			batch, other := allCompleted(claims[:settle.MinLocated]), &claims[settle.MinLocated]
			move(k, batch, other)
			got := k.MustSettle(w, batch...)
			require.Empty(t, got.Lost)
			require.Len(t, got.Ready[tree.DefaultQueue], 1)
			require.Equal(t, tree.Running, k.MustJob(other.ID).State)
			require.Equal(t, settle.MinLocated,
				k.QueryInt(`SELECT count(*) FROM coppice.results WHERE (value ->> 'id')::bigint = child_id`))
		})
	}
}

func TestSettleByLocationChecksFence(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Store = storetest.SettlingByLocation(k.Store)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(1)...)
	valid := storetest.Completed(&k.MustClaim(w, tree.DefaultQueue, 1)[0])
	old := valid
	old.Seq, old.Result = old.Seq-1, []byte(`"old"`)
	for worker, e := range map[tree.WorkerID]settle.Outcome{w: old, k.Worker(): valid} {
		got, err := k.Settle(t.Context(), worker, []settle.Outcome{e})
		require.NoError(t, err)
		require.Equal(t, []jobsql.Fence{e.Fence}, got.Lost)
	}
	got, err := k.Settle(t.Context(), w, []settle.Outcome{valid, old})
	require.NoError(t, err)
	require.Equal(t, []jobsql.Fence{old.Fence}, got.Lost)
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.history WHERE result IS NULL`))
}

func TestLockedJobDoesNotBlockRestOfLargeBatch(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Tree(storetest.Tasks(settle.MinLocated)...))
	batch := allCompleted(k.MustClaim(w, tree.DefaultQueue, 1_000))
	locked := batch[7]
	commit := k.Lock(fmt.Sprintf(`SELECT FROM coppice.jobs WHERE id = %d FOR UPDATE`, locked.ID))
	got, err := settle.Settle(t.Context(), pgdb.Of(k.Store), w, batch)
	require.True(t, store.IsLockedOut(err), err)
	require.Equal(t, []jobsql.Fence{locked.Fence}, got.Lost, "only the locked job must be sent again")
	require.Equal(t, settle.MinLocated-1, k.QueryInt(`SELECT count(*) FROM coppice.history`))
	commit()
	require.Len(t, k.MustSettle(w, locked).Ready[tree.DefaultQueue], 1)
}
