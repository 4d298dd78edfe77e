package dlq_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// releasedFilter is the filter of release 0.1.0, which reads bulks.filter with json.Unmarshal. If that fails, its step
// returns the error and writes nothing.
type releasedFilter struct {
	IDs          []tree.ID       `json:"ids,omitzero"`
	Queue        string          `json:"queue,omitempty"`
	Kind         string          `json:"kind,omitempty"`
	Reason       tree.Reason     `json:"reason,omitempty"`
	RootID       tree.ID         `json:"root_id,omitempty"`
	ParentID     tree.ID         `json:"parent_id,omitempty"`
	Fingerprint  string          `json:"fingerprint,omitempty"`
	RootsOnly    bool            `json:"roots_only,omitempty"`
	Text         string          `json:"text,omitempty"`
	Args         json.RawMessage `json:"args,omitempty"`
	Tags         []string        `json:"tags,omitempty"`
	FailedAfter  time.Time       `json:"failed_after,omitzero"`
	FailedBefore time.Time       `json:"failed_before,omitzero"`
	MinAttempts  int             `json:"min_attempts,omitempty"`
	MaxAttempts  int             `json:"max_attempts,omitempty"`
	Kept         *bool           `json:"kept,omitempty"`
	All          bool            `json:"all,omitempty"`
}

func (f *fixture) readAsReleased(id dlqtype.BulkID) (filter *releasedFilter, err error) {
	f.t.Helper()
	var stored []byte
	require.NoError(f.t, f.db.Pool.QueryRow(f.t.Context(), `SELECT filter FROM coppice.bulks WHERE id = $1`, id).Scan(&stored))
	err = json.Unmarshal(stored, &filter)
	return filter, err
}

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

func TestFilterListsApplyToEveryOperationAndOldReleasesRejectThem(t *testing.T) {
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
			_, err = f.readAsReleased(b.ID)
			require.ErrorContains(t, err, "needs a Coppice newer than 0.1.0")
			_, err = f.Run(ctx, b.ID, nil)
			require.NoError(t, err)
			require.Equal(t, []tree.ID{13}, f.matching(dlq.Filter{}), "%+v", filter)
			_, err = f.readAsReleased(b.ID)
			require.NoError(t, err, "an operation that has ended can be listed")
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

func TestStoredFiltersWorkAcrossReleases(t *testing.T) {
	t.Parallel()
	f, ctx, by := newFixture(t), t.Context(), dlq.By{Actor: "ann"}
	f.resetToThreeOrphans()
	b, err := f.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Queues: []string{"q1"}, AllTexts: []string{"red"}}})
	require.NoError(t, err)
	released, err := f.readAsReleased(b.ID)
	require.NoError(t, err)
	require.Equal(t, &releasedFilter{Queue: "q1", Text: "red"}, released, "lists of one value need no guard")

	stored, err := json.Marshal(releasedFilter{Queue: "q2", FailedAfter: time.Unix(1, 0), Args: []byte(`{"a":null}`)})
	require.NoError(t, err)
	f.exec(`UPDATE coppice.bulks SET filter = $1::text::json`, string(stored))
	f.exec(`DELETE FROM coppice.job_bulk_entries`) // earlier releases store no matches
	_, err = f.Run(ctx, b.ID, nil)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{11, 13}, f.matching(dlq.Filter{}))

	b, err = f.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Queue: "q1", Kinds: []string{"k1", "k3"}}})
	require.NoError(t, err)
	f.exec(`UPDATE coppice.bulks SET filter = replace(filter::text, 'kinds', 'unknown')::json WHERE id = $1`, b.ID)
	_, err = bulk.Step(ctx, pgdb.Of(f.store), b.ID)
	require.ErrorContains(t, err, "needs a newer version")
	_, err = bulk.Cancel(ctx, pgdb.Of(f.store), b.ID, by)
	require.NoError(t, err)
	_, err = f.readAsReleased(b.ID)
	require.NoError(t, err, "cancelling removes the guard")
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
