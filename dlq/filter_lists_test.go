package dlq_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// resetToThreeOrphans replaces the dead letters with 11, 12 and 13, which differ in everything, and whose parents are gone.
func (f *fixture) resetToThreeOrphans() {
	f.exec(`DELETE FROM coppice.dead_jobs; DELETE FROM coppice.jobs`)
	for i, reason := range []string{"fatal", "lost", "by_hand"} {
		n := i + 1
		f.put(row{
			"id": 10 + n, "root_id": n, "parent_id": n, "queue": fmt.Sprint("q", n), "kind": fmt.Sprint("k", n),
			"reason": reason, "fingerprint": fmt.Sprint("f", n), "error": []string{"red green", "green red", "green"}[i],
			"args": []string{`{"a":null,"b":1}`, `{"b":1,"a":null}`, `{"b":1}`}[i],
		})
	}
	f.exec(`SELECT setval('coppice.job_ids', 100)`)
}

func TestFilterListsApplyToEveryOperation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx, by := newFixture(t), t.Context(), dlq.By{Actor: "ann"}
	for _, filter := range []dlq.Filter{
		{Queues: []string{"q1", "q2"}},
		{Kinds: []string{"k1", "k2"}},
		{Reasons: []tree.Reason{"fatal", "lost"}},
		{Fingerprints: []string{"f1", "f2"}},
		{RootIDs: []tree.ID{1, 2}},
		{RootIDs: []tree.ID{1, 2}, IDs: []tree.ID{11, 12, 13}},
		{ParentIDs: []tree.ID{1, 2}},
		{Text: "green", AllTexts: []string{"RED"}},
		{AllArgs: []json.RawMessage{[]byte(`{"a":null}`), []byte(`{"b":1}`)}},
	} {
		for _, spec := range []dlq.BulkSpec{{Kind: dlq.BulkDelete}, {Kind: dlq.BulkRetry, Options: dlq.Options{Detach: true}}} {
			f.resetToThreeOrphans()
			require.Equal(t, []tree.ID{11, 12}, f.matching(filter), "%+v", filter)
			groups, _, err := f.Groups(ctx, filter)
			require.NoError(t, err)
			require.Len(t, groups, 2)
			plan, err := f.PlanDelete(ctx, filter)
			require.NoError(t, err)
			require.EqualValues(t, 2, plan.Matched)

			spec.Filter = filter
			b, err := f.Start(ctx, by, spec)
			require.NoError(t, err)
			require.Equal(t, filter, *b.Filter)
			_, err = f.Run(ctx, b.ID, nil)
			require.NoError(t, err)
			require.Equal(t, []tree.ID{13}, f.matching(dlq.Filter{}), "%+v", filter)
		}
	}
}

func TestEmptyListMatchesNothingAndEmptyValueIsRejected(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.resetToThreeOrphans()
	for _, filter := range []dlq.Filter{
		{Queues: []string{}}, {Reasons: []tree.Reason{}}, {Fingerprints: []string{}}, {RootIDs: []tree.ID{}}, {ParentIDs: []tree.ID{}},
	} {
		b, err := f.Start(t.Context(), dlq.By{Actor: "ann"}, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: filter})
		require.NoError(t, err)
		_, err = f.Run(t.Context(), b.ID, nil)
		require.NoError(t, err)
	}
	require.Len(t, f.matching(dlq.Filter{}), 3)
	for _, filter := range []dlq.Filter{
		{Queues: []string{""}}, {RootIDs: []tree.ID{0}}, {AllTexts: []string{""}}, {AllArgs: []json.RawMessage{nil}},
	} {
		require.ErrorIs(t, filter.Check(), dlq.ErrBadFilter)
	}
	require.True(t, dlq.Filter{AllTexts: []string{}, AllArgs: []json.RawMessage{}}.IsZero())
}

func TestAStoredFilterWithAnUnknownFieldSelectsNothing(t *testing.T) {
	t.Parallel()
	f, ctx, by := newFixture(t), t.Context(), dlq.By{Actor: "ann"}
	f.resetToThreeOrphans()
	b, err := f.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Queue: "q1", Kinds: []string{"k1", "k3"}}})
	require.NoError(t, err)
	f.exec(`UPDATE coppice.bulks SET filter = replace(filter::text, 'kinds', 'unknown')::json WHERE id = $1`, b.ID)
	_, err = bulk.Step(ctx, pgdb.Of(f.store), b.ID)
	require.ErrorContains(t, err, "needs a newer version")
	require.Len(t, f.matching(dlq.Filter{}), 3)
	_, err = bulk.Cancel(ctx, pgdb.Of(f.store), b.ID, by)
	require.NoError(t, err)
	rows, _, err := f.store.Audit(ctx, store.AuditFilter{Action: "bulk_cancel"})
	require.NoError(t, err)
	require.Equal(t, "q1", rows[0].Queue)
}

func TestSeveralParentsAreFoundThroughTheirTrees(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id := 1; id <= 3; id++ {
		f.put(row{"id": id, "round": 1, "dead": 1})
		f.put(row{"id": 10 + id, "root_id": id, "parent_id": id})
	}
	f.exec(`SELECT setval('coppice.job_ids', 100)`)
	require.Equal(t, []tree.ID{11, 13}, f.matching(dlq.Filter{ParentIDs: []tree.ID{1, 3}}))
	require.Equal(t, []tree.ID{13}, f.matching(dlq.Filter{ParentIDs: []tree.ID{3, 99}}))
}
