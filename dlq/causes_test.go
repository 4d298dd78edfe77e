package dlq_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// die inserts n dead letters, a second apart and in the past, and returns their ids. text gives the error of each.
func (f *fixture) die(n int, queue, kind string, reason tree.Reason, text func(i int) string) (ids []tree.ID) {
	f.t.Helper()
	var first int64
	require.NoError(f.t, f.db.Pool.QueryRow(f.t.Context(),
		`SELECT 1 + greatest((SELECT max(id) FROM coppice.dead_jobs), (SELECT max(id) FROM coppice.jobs), 0)`).Scan(&first))
	texts, fingerprints := make([]string, n), make([]string, n)
	for i := range n {
		texts[i] = text(i)
		ids, fingerprints[i] = append(ids, tree.ID(first)+tree.ID(i)), tree.Fingerprint(texts[i])
	}
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, args, queue, kind, reason, error, fingerprint, failed_at)
		SELECT $1 + n - 1, $1 + n - 1, 'dead', '{}', $2, $3, $4, error, fingerprint, now() - interval '1 day' + ($1 + n) * interval '1 second'
		FROM unnest($5::text[], $6::text[]) WITH ORDINALITY AS u(error, fingerprint, n)`,
		first, queue, kind, string(reason), texts, fingerprints)
	return ids
}

func (f *fixture) causes(filter dlq.Filter) *dlq.Causes {
	f.t.Helper()
	list, err := f.Causes(f.t.Context(), filter, 0)
	require.NoError(f.t, err)
	return list
}

// causeWith returns the only cause whose template contains text.
func (f *fixture) causeWith(text string) dlq.Cause {
	f.t.Helper()
	found := slices.DeleteFunc(f.causes(dlq.Filter{}).Causes, func(c dlq.Cause) bool { return !strings.Contains(c.Template, text) })
	require.Len(f.t, found, 1, text)
	return found[0]
}

// requireCausesPartition checks that each cause selects what was counted for it, and that together they select every match once.
func (f *fixture) requireCausesPartition(filter dlq.Filter) {
	f.t.Helper()
	list := f.causes(filter)
	var all []tree.ID
	for _, c := range list.Causes {
		one := filter
		one.Causes = []string{c.ID}
		ids := f.matching(one)
		n, err := f.Count(f.t.Context(), one)
		require.NoError(f.t, err)
		require.Equal(f.t, []int64{c.Count, c.Count}, []int64{int64(len(ids)), n}, c.Template)
		require.Contains(f.t, ids, c.Sample)
		require.False(f.t, c.Estimated || c.MoreTrees)
		all = append(all, ids...)
	}
	slices.Sort(all)
	require.Equal(f.t, f.matching(filter), all)
	require.Equal(f.t, []int64{int64(len(all)), 0}, []int64{list.Total, list.Other})
}

func letters(seed, n int) string {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	r, out := rand.New(rand.NewPCG(1, uint64(seed))), make([]byte, n)
	for i := range out {
		out[i] = alphabet[r.IntN(len(alphabet))]
	}
	return string(out)
}

func httpError(status int) func(int) string {
	return func(i int) string {
		return fmt.Sprintf(`send: HTTP %d: {"retry": true} (request req_%s)`, status, letters(i, 14))
	}
}

func sameError(text string) func(int) string { return func(int) string { return text } }

func oneOf(format string, values ...string) func(int) string {
	return func(i int) string { return fmt.Sprintf(format, values[i%len(values)]) }
}

func TestCausesSelectWhatTheyCount(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx, by := newFixture(t), t.Context(), dlq.By{Actor: "ann"}
	require.Equal(t, &dlq.Causes{}, f.causes(dlq.Filter{}))
	unavailable := f.die(60, "mail", "send", tree.ReasonFatal, httpError(503))
	throttled := f.die(40, "mail", "send", tree.ReasonFatal, httpError(429))
	f.die(2, "mail", "send", tree.ReasonFatal, httpError(302))
	refused := oneOf("dial tcp %s: connect: connection refused", "10.0.0.7:5432", "[2001:db8::7]:5432", "db.internal:5432")
	f.die(20, "media", "resize", tree.ReasonFatal, refused)
	f.die(10, "mail", "send", tree.ReasonLost, refused)
	f.die(9, "media", "upload", tree.ReasonFatal, oneOf("put s3://%s/a.png: access denied", "eu/raw", "us/thumbs", "archive"))
	f.die(6, "media", "album", tree.ReasonFailFast, oneOf("%s", "job 1 died", "it was asked to stop", refused(0)))
	f.exec(`UPDATE coppice.dead_jobs SET root_id = 1, parent_id = 1 WHERE id IN (62, 63)`)
	f.exec(`UPDATE coppice.dead_jobs SET dead = 2, round = 1 WHERE id = 1`)

	var got []string
	for _, c := range f.causes(dlq.Filter{}).Causes {
		got = append(got, fmt.Sprint(c.Count, " ", c.Trees, " ", c.Kinds, " ", c.Template))
	}
	require.Equal(t, []string{
		"60 60 [send] send: HTTP 503: {#: true} (request #)",
		"40 39 [send] send: HTTP 429: {#: true} (request #)",
		"30 30 [resize send] dial tcp #: connect: connection refused",
		"9 9 [upload] put #: access denied",
		"6 6 [album] stopped because another job in the tree died",
		"2 2 [send] send: HTTP #: {#: true} (request #)",
	}, got)
	for _, filter := range []dlq.Filter{{}, {Queue: "mail"}, {Text: "db.internal"}, {RootID: 1}, {ParentID: 1}} {
		f.requireCausesPartition(filter)
	}
	top, err := f.Causes(ctx, dlq.Filter{}, 1)
	require.NoError(t, err)
	require.Equal(t, []any{true, int64(87), httpError(503)(59)}, []any{top.More, top.Other, top.Causes[0].Error})

	// Ids from an earlier list include later deaths.
	both := dlq.Filter{Causes: []string{strings.ToUpper(f.causeWith("503").ID), f.causeWith("429").ID}}
	later := f.die(30, "sms", "text", tree.ReasonFatal, func(i int) string { return httpError(503)(1000 + i) })
	require.Equal(t, slices.Concat(unavailable, throttled, later), f.matching(both))
	require.Len(t, f.causes(both).Causes, 2)

	require.Empty(t, f.matching(dlq.Filter{Causes: []string{}}))
	require.Empty(t, f.matching(dlq.Filter{Causes: []string{"00000000", f.causeWith("refused").ID + "-503"}}))
	for _, bad := range []string{"", "refused", "00000000-", "00000000-200", "0000000"} {
		require.ErrorIs(t, dlq.Filter{Causes: []string{bad}}.Check(), dlq.ErrBadFilter, bad)
	}

	// Each action takes its cause and nothing else.
	sms := dlq.Filter{Causes: both.Causes[:1], Queue: "sms"}
	_, matched, err := f.PlanMatching(ctx, dlq.Options{}, sms)
	require.NoError(t, err)
	require.EqualValues(t, 30, matched)
	retried, err := f.RetryMatching(ctx, by, dlq.Options{}, sms, nil)
	require.NoError(t, err)
	require.Equal(t, 30, retried.Jobs)
	deleted, err := f.DeleteMatching(ctx, by, dlq.Filter{Causes: []string{f.causeWith("refused").ID}}, nil)
	require.NoError(t, err)
	require.Equal(t, 30, deleted.Entries)

	bulk, err := f.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Causes: both.Causes[1:]}})
	require.NoError(t, err)
	bulk, err = f.Run(ctx, bulk.ID, nil)
	require.NoError(t, err)
	var stored string
	require.NoError(t, f.db.Pool.QueryRow(ctx, `SELECT filter::text FROM coppice.bulks WHERE id = $1`, bulk.ID).Scan(&stored))
	require.JSONEq(t, `{"causes": ["`+both.Causes[1]+`"]}`, stored, "it has forgotten the rules of the cause")
	require.Equal(t, []int64{40, 40}, []int64{bulk.Matched, bulk.Jobs})
	require.Equal(t, unavailable, f.matching(both))
	require.EqualValues(t, 77, f.causes(dlq.Filter{}).Total)
}

func TestCausesRevealNothingOfHiddenQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	visible := f.die(2, "mail", "send", tree.ReasonFatal, sameError("card declined: HTTP 402"))
	hidden := f.die(3, "pay", "charge", tree.ReasonFatal, oneOf("card %s", "declined: HTTP 402", "declined: HTTP 403", "was stolen"))
	f.exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('pay', true)`)
	revealed := f.causes(dlq.Filter{}).Causes
	f.Letters = dlq.New(f.store.Redacted())
	list := f.causes(dlq.Filter{}).Causes
	require.Len(t, list, 2)
	require.Equal(t, []string{"(hidden)", "(hidden)", "", revealed[0].ID},
		[]string{list[0].Template, list[0].Error, list[0].Status, list[0].ID})
	require.Equal(t, hidden, f.matching(dlq.Filter{Causes: []string{list[0].ID}}))
	require.Equal(t, visible, f.matching(dlq.Filter{Causes: []string{list[1].ID}}))
	require.Empty(t, f.matching(dlq.Filter{Causes: []string{list[0].ID + "-402"}}))
}

func TestCauseWithMoreFingerprintsThanAreRead(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.die(9000, "mail", "send", tree.ReasonFatal, httpError(503))
	missing := f.die(3000, "media", "resize", tree.ReasonFatal, func(i int) string {
		return "größe: no bucket " + letters(i, 20) + " here"
	})
	rare := f.die(5, "mail", "send", tree.ReasonFatal, sameError("invalid address"))
	list := f.causes(dlq.Filter{})
	require.Len(t, list.Causes, 3)
	require.EqualValues(t, 12_005, list.Total)
	for i, want := range []int64{9000, 3000, 5} {
		n, err := f.Count(t.Context(), dlq.Filter{Causes: []string{list.Causes[i].ID}})
		require.NoError(t, err)
		require.Equal(t, want, n)
		require.InEpsilon(t, want, list.Causes[i].Count, 0.1)
		require.Equal(t, want > 5, list.Causes[i].Estimated)
	}
	require.Equal(t, missing, f.matching(dlq.Filter{Causes: []string{list.Causes[1].ID}}))
	require.EqualValues(t, 3000, f.causes(dlq.Filter{Queue: "media"}).Causes[0].Count)

	spec := dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Causes: []string{list.Causes[0].ID, list.Causes[1].ID}}}
	bulk, err := f.Start(t.Context(), dlq.By{Actor: "ann"}, spec)
	require.NoError(t, err)
	_, err = f.Run(t.Context(), bulk.ID, nil)
	require.NoError(t, err)
	require.Equal(t, rare, f.matching(dlq.Filter{}))
}

func TestCausesOfLargeGroupAreEstimatedFromASample(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.die(5000, "mail", "send", tree.ReasonFatal, sameError("HTTP 429"))
	f.die(deadletter.CauseEntries, "mail", "send", tree.ReasonFatal, sameError("HTTP 503"))
	f.die(7, "mail", "send", tree.ReasonFatal, sameError("status 404"))
	list := f.causes(dlq.Filter{}).Causes
	require.Len(t, list, 3)
	require.Equal(t, []string{"503", "429", "404"}, []string{list[0].Status, list[1].Status, list[2].Status})
	require.True(t, list[0].Estimated && list[0].MoreTrees && list[1].Estimated)
	require.EqualValues(t, deadletter.CauseEntries+5000, list[0].Count+list[1].Count)
	require.InDelta(t, 5000, list[1].Count, 200)
	require.InDelta(t, deadletter.CauseEntries, list[0].Trees+list[1].Trees+list[2].Trees, 300, "dead letters examined")
	require.False(t, list[2].Estimated)
}

func TestCauseKeepsItsMeaningAfterItIsMerged(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first := f.die(2, "q", "k", tree.ReasonFatal, sameError("no quota left in region north"))
	north := dlq.Filter{Causes: []string{f.causeWith("north").ID}}
	others := f.die(4, "q", "k", tree.ReasonFatal, oneOf("no quota left in region %s", "south", "east"))
	require.Equal(t, slices.Concat(first, others), f.matching(dlq.Filter{Causes: []string{f.causeWith("region #").ID}}))
	require.Equal(t, first, f.matching(north))
}
