package impact_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func job(options ...tree.Option) *tree.Node { return tree.New(storetest.Task{}, options...) }

func mapping() map[string]tree.Impact {
	return map[string]tree.Impact{"checkout": tree.ImpactBlocking, "analytics": tree.ImpactNone}
}

func TestASubjectIsAffectedUntilItsJobsHaveEnded(t *testing.T) {
	t.Parallel()
	k, ctx := storetest.New(t), t.Context()
	require.NoError(t, k.SetImpacts(ctx, mapping(), storetest.Actor()))
	const user = `user:"é"`
	impact := func() store.SubjectImpact {
		t.Helper()
		got, err := k.SubjectImpact(ctx, user)
		require.NoError(t, err)
		return got
	}
	k.MustInsert(job(tree.Subject("user:2"), tree.Origin("checkout"), tree.Queue("other")), job(tree.Origin("checkout"), tree.Queue("other")))
	assert.Equal(t, store.SubjectImpact{Impact: tree.ImpactNone}, impact())
	counted := k.MustInsert(job(tree.Subject(user), tree.Origin("analytics"), tree.Queue("other")))[0]
	assert.Equal(t, tree.ImpactNone, impact().Impact)
	unmapped := k.MustInsert(job(tree.Subject(user), tree.Queue("other")))[0]
	assert.Equal(t, tree.ImpactDegraded, impact().Impact)

	w := k.Worker()
	paid := k.MustInsert(job(tree.Subject(user), tree.Origin("checkout")))[0]
	k.Kill(w, tree.DefaultQueue, 1)
	assert.Equal(t, store.SubjectImpact{Impact: tree.ImpactBlocking, Origins: []storetype.OriginImpact{
		{Origin: "checkout", Impact: tree.ImpactBlocking, Dead: 1, JobID: paid},
		{Origin: "", Impact: tree.ImpactDegraded, Live: 1, JobID: unmapped},
		{Origin: "analytics", Impact: tree.ImpactNone, Live: 1, JobID: counted},
	}}, impact())
	k.MustRestore(deadletter.RestoreOptions{}, paid)
	claim := k.MustClaim(w, tree.DefaultQueue, 1)[0]
	assert.Equal(t, storetype.OriginImpact{Origin: "checkout", Impact: tree.ImpactBlocking, Live: 1, JobID: paid}, impact().Origins[0])
	k.MustSettle(w, storetest.Completed(&claim))
	assert.Equal(t, tree.ImpactDegraded, impact().Impact)
	k.MustCancel(unmapped, store.ScopeJob)
	assert.Equal(t, tree.ImpactNone, impact().Impact)

	found, err := k.DeleteImpact(ctx, "analytics", storetest.Actor())
	require.NoError(t, err)
	assert.True(t, found)
	assert.Equal(t, tree.ImpactDegraded, impact().Impact)
	require.NoError(t, k.SetImpacts(ctx, mapping(), storetest.Actor()))
	assert.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'impact_set'`), "only changes")

	require.ErrorContains(t, k.SetImpacts(ctx, map[string]tree.Impact{"a": "none", "b": "fatal"}, storetest.Actor()),
		`invalid impact "fatal"`)
	require.ErrorContains(t, k.SetImpacts(ctx, map[string]tree.Impact{"": "none"}, storetest.Actor()), "origin is empty")
	got, err := k.Impacts(ctx)
	require.NoError(t, err)
	assert.Equal(t, mapping(), got)
	for _, option := range []tree.Option{tree.Subject(""), tree.Origin(strings.Repeat("x", 129)), tree.Meta(tree.MetaSubject, " ")} {
		assert.ErrorIs(t, storetest.ErrorOf(tree.NewPlan(job(option))), tree.ErrInvalid)
	}
}

func TestChildrenInheritTheSubjectAndOrigin(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	children := func() []*tree.Node {
		return []*tree.Node{job(tree.Meta("a", "b")), job(tree.Subject("other")).Add(job()), job(tree.Origin("mail"))}
	}
	parent := func(options ...tree.Option) *tree.Node {
		return job(append(options, tree.Subject("user"), tree.Origin("checkout"), tree.Meta("own", "x"))...)
	}
	w := k.Worker()
	fannedOut := k.MustInsert(parent())[0]
	_, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, k.MustClaim(w, tree.DefaultQueue, 1)[0].Fence, k.MustFanOut(children()...))
	require.NoError(t, err)
	open := k.MustInsert(parent(tree.Open(0)))[0]
	k.MustAddChildren(open, children()...)
	for _, root := range []tree.ID{fannedOut, open, k.MustInsert(parent().Add(children()...))[0]} {
		ids, err := k.QueryIDs(`SELECT id FROM coppice.jobs WHERE root_id = $1 AND id <> $1 ORDER BY id`, int64(root))
		require.NoError(t, err)
		var got []string
		for _, id := range ids {
			got = append(got, k.MustJob(id).Subject+" "+k.MustJob(id).Origin)
		}
		assert.Equal(t, []string{"user checkout", "other checkout", "other checkout", "user mail"}, got)
		assert.JSONEq(t, `{"a": "b", "coppice.subject": "user", "coppice.origin": "checkout"}`, string(k.MustJob(ids[0]).Meta))
	}
}

func TestDeadLettersShowAndFilterByImpact(t *testing.T) {
	t.Parallel()
	k, ctx := storetest.New(t), t.Context()
	require.NoError(t, k.SetImpacts(ctx, mapping(), storetest.Actor()))
	ids := k.MustInsert(job(tree.Subject("a"), tree.Origin("checkout")), job(tree.Subject("a")), job(tree.Origin("analytics")), job())
	k.Kill(k.Worker(), tree.DefaultQueue, 4)
	k.Exec(`UPDATE coppice.dead_jobs SET meta = '{"x": "\u0000"}' WHERE id = $1`, int64(ids[3])) // fails to parse
	letters := dlq.New(k.Store)
	for want, f := range map[string]dlq.Filter{
		"[a checkout blocking]":             {Impacts: []tree.Impact{tree.ImpactBlocking}},
		"[ analytics none   none]":          {Impacts: []tree.Impact{tree.ImpactNone}, Queue: tree.DefaultQueue},
		"[a checkout blocking a  degraded]": {Subjects: []string{"a", "b"}},
		"[ analytics none]":                 {Origins: []string{"analytics"}},
		"[]":                                {Impacts: []tree.Impact{}},
	} {
		entries, _, err := letters.List(ctx, f, dlq.Page{OldestFirst: true})
		require.NoError(t, err)
		var got []any
		for _, e := range entries {
			got = append(got, e.Subject, e.Origin, e.Impact)
		}
		assert.Equal(t, want, fmt.Sprint(got))
	}
	require.ErrorIs(t, dlq.Filter{Impacts: []tree.Impact{"bad"}}.Check(), dlq.ErrBadFilter)
	require.ErrorIs(t, dlq.Filter{Subjects: []string{""}}.Check(), dlq.ErrBadFilter)

	bulk := k.MustStartBulk(bulk.Spec{Kind: dlq.BulkDelete, Filter: deadletter.DeadFilter{Impacts: []tree.Impact{tree.ImpactNone}}})
	k.RunBulk(bulk.ID)
	left, err := k.QueryIDs(`SELECT id FROM coppice.dead_jobs ORDER BY id`)
	require.NoError(t, err)
	assert.Equal(t, ids[:2], left)
}

func TestTheQueryReadsFewRowsAndOtherJobsAreNotIndexed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k, ctx := storetest.NewWithoutAutovacuum(t), t.Context()
	many := func(options ...tree.Option) (nodes []*tree.Node) {
		for range 1_500 {
			nodes = append(nodes, job(options...))
		}
		return nodes
	}
	const size = `SELECT pg_relation_size('coppice.jobs_subject')`
	empty := k.QueryInt(size)
	k.MustInsert(many(tree.Meta("trace", "1"))...)
	assert.Equal(t, empty, k.QueryInt(size))

	k.MustInsert(append(many(tree.Subject("a"), tree.Origin("bulk")), job(tree.Subject("a"), tree.Origin("checkout")))...)
	require.NoError(t, k.SetImpacts(ctx, mapping(), storetest.Actor()))
	st, recorder := k.WithRecorder()
	got, err := st.SubjectImpact(ctx, "a")
	require.NoError(t, err)
	assert.Equal(t, tree.ImpactBlocking, got.Impact)
	assert.Equal(t, 100, got.Origins[1].Live)
	query := recorder.Sent[slices.IndexFunc(recorder.Sent, func(s storetest.Statement) bool { return len(s.Args) > 0 })]
	for range 2 {
		plan := k.ExplainFixed(query, "force_generic_plan")
		indexes := map[string]bool{}
		plan.Walk(func(n *storetest.Node) {
			assert.NotEqual(t, "Sort", n.Type)
			if strings.HasSuffix(n.Table, "jobs") {
				indexes[n.Index] = true
				assert.Contains(t, n.Cond, "coppice.subject")
			}
		})
		assert.Equal(t, []string{"dead_jobs_subject", "jobs_subject"}, slices.Sorted(maps.Keys(indexes)))
		k.Exec(`ANALYZE coppice.jobs, coppice.dead_jobs`)
	}
}
