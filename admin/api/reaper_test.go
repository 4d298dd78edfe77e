//go:build unix

package api_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestGroupsAreCountedAndExpiredOnesPurgedOnRequest(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.deadIn("mail", `{}`, "timeout")
	f.deadIn("mail", `{}`, "timeout")
	other := f.deadIn("pay", `{}`, "declined")
	largest := decode[view.DeadGroups](f.get("/dead-letters/groups?limit=1"))
	require.Equal(t, []any{1, int64(2), true}, []any{len(largest.Groups), largest.Groups[0].Count, largest.More})
	require.Equal(t, other, decode[view.DeadGroups](f.get("/dead-letters/groups?queue=pay")).Groups[0].Sample)

	decode[object](f.post("/queues/mail/retention", object{"dead": "1d"}))
	f.Exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '2 days'`)
	f.Exec(`UPDATE coppice.audit SET at = now() - interval '10 years'`)
	require.Equal(t, view.NewReaperRun(2, true), decode[view.ReaperRun](f.post("/reaper/run", object{"dry_run": true})))
	require.Len(t, f.listedDead(""), 3)
	for i, drain := range []bool{false, true} {
		got := decode[view.ReaperRun](f.post("/reaper/run", object{"drain": drain}))
		require.Equal(t, []string{"rescue", "upkeep", "purge", "history"}, view.List(got.Passes, func(p view.Pass) string { return p.Pass }))
		require.EqualValues(t, 2-2*i, got.Expired)
		require.Equal(t, []tree.ID{other}, f.listedDead(""))
	}
	require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'dead_retention'`))
}

func TestEveryRetentionCanBeSet(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const path = "/reaper/retention"
	f.post(path, object{}).requireProblem(422, "invalid-request")
	f.post(path, object{"keep_tokens": "1d", "keep_audit": 0}).requireProblem(422, "invalid-request")
	plan := decode[view.ReaperRetentions](f.post(path, object{"keep_tokens": "1d", "dry_run": true}))
	require.Equal(t, []string{"revoked and expired tokens after 1d (0 rows at once)"}, plan.Shortened)
	require.Zero(t, f.QueryInt(`SELECT count(*) FROM coppice.retentions`))
	body := object{}
	for i, r := range plan.Retentions {
		body["keep_"+r.Name] = 7200 + i
	}
	decode[object](f.post(path, body))
	for i, r := range decode[view.ReaperRetentions](f.get(path)).Retentions {
		require.Equal(t, view.ReaperRetention{Name: r.Name, Seconds: new(float64(7200 + i))}, r.ReaperRetention)
	}
	var tables []string
	for _, d := range decode[view.Storage](f.get("/reaper/storage")).Data {
		tables = append(tables, d.Tables...)
	}
	catalog := f.QueryText(`SELECT string_agg(relname, ' ') FROM pg_class
		WHERE relnamespace = 'coppice'::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition`)
	require.ElementsMatch(t, strings.Fields(catalog), tables)
}

func TestStorageAddsUpTheNodes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := testcluster.New(t, 2)
	f := serveFixture(t, &storetest.Fixture{T: t, Store: c.Store})
	decode[object](f.post("/reaper/retention", object{"keep_audit": "1d", "keep_tokens": "1d", "keep_dismissed": "1d", "keep_local_runs": "1d"}))
	for i, rows := range []int{10_500, 1} {
		db := pgdb.Of(c.Nodes[i].Store)
		_, err := db.Pool().Exec(t.Context(), db.SQL(`WITH earlier AS (DELETE FROM {s}.audit) INSERT INTO {s}.audit (at, action, actor)
			SELECT now() - interval '3 days', 'old', 'ann' FROM generate_series(1, $1::integer)`), rows)
		require.NoError(t, err)
	}
	audit := func() view.StoredData {
		all := decode[view.Storage](f.get("/reaper/storage")).Data
		return all[slices.IndexFunc(all, func(d view.StoredData) bool { return d.Name == "audit" })]
	}
	got := audit()
	require.Equal(t, []any{"1d", int64(10_001), true}, []any{got.Bound, got.Overdue, got.AtLeast})
	decode[object](f.post("/reaper/run", object{"drain": true}))
	require.Zero(t, audit().Overdue)
}

func TestReaperRunWarnsThatThePurgeIsBehind(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.Exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('mail', '1 day');
		INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args, failed_at, kept)
		SELECT id, id, 'dead', 'fatal', 'k', 'mail', '{}', now() - interval '2 days', id = 1
		FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, 1003)) i`)
	require.Equal(t, []string{"the purge of queue mail is behind by at least 2 expired dead letters, because a pass removes at most 1,000"},
		decode[view.ReaperRun](f.post("/reaper/run", object{})).Warnings)
}
