package dlq_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func (f *fixture) breakdown(filter dlq.Filter) *dlq.Breakdown {
	f.t.Helper()
	b, err := f.Breakdown(f.t.Context(), filter, 0)
	require.NoError(f.t, err)
	return b
}

// largestDetail returns the detail of the largest cause.
func (f *fixture) largestDetail(filter dlq.Filter) dlqtype.CauseDetail {
	f.t.Helper()
	b := f.breakdown(filter)
	return b.Details[b.List.Causes[0].ID]
}

func (f *fixture) refuse(n, status int, detail string) []tree.ID {
	f.t.Helper()
	return f.die(n, "pay", "payout", tree.ReasonFatal, func(i int) string {
		return fmt.Sprintf(`payout %d: HTTP %d: {"code":"refused","detail":%q}`, i, status, detail)
	})
}

func TestVariantSelectsItsDeadLetters(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	offline, closed := f.refuse(200, 402, "bank_offline"), f.refuse(2, 402, "account_closed")
	d := f.largestDetail(dlq.Filter{})
	require.False(t, d.Sampled)
	require.Len(t, d.Varies, 1)
	common, rare := d.Varies[0].Variants[0], d.Varies[0].Variants[1]
	require.Equal(t, dlqtype.Variant{
		ID: rare.ID, Value: "account_closed", Count: 2, Sample: closed[1], Headline: "payout 1: HTTP 402: refused: account_closed",
	}, rare)
	require.Equal(t, offline, f.matching(dlq.Filter{ExcludeCauses: []string{rare.ID}}))
	require.ErrorIs(t, dlq.Filter{Causes: []string{rare.ID[:len(rare.ID)-1]}}.Check(), dlq.ErrBadFilter)

	shares, err := causes.Split(t.Context(), pgdb.Of(f.store), deadletter.DeadFilter{IDs: closed})
	require.NoError(t, err)
	require.Equal(t, []causes.Share{{ID: rare.ID, Cause: f.causeWith("payout").ID, Headline: rare.Headline, Variant: rare.Value, Count: 2}}, shares)

	bulk, err := f.Start(t.Context(), dlq.By{Actor: "ann"}, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Causes: []string{common.ID}}})
	require.NoError(t, err)
	_, err = f.Run(t.Context(), bulk.ID, nil)
	require.NoError(t, err)
	require.Equal(t, closed, f.matching(dlq.Filter{}))
	require.Equal(t, closed, f.matching(dlq.Filter{Causes: []string{rare.ID}}), "although nothing varies any more")
	require.Empty(t, f.matching(dlq.Filter{Causes: []string{common.ID}}))
}

func TestVariantsRevealNothingOfAHiddenQueue(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.refuse(9, 402, "bank_offline")
	f.refuse(2, 402, "account_closed")
	id := f.largestDetail(dlq.Filter{}).Varies[0].Variants[1].ID
	suffix := id[len(f.causeWith("payout").ID):]
	f.exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('pay', true)`)
	require.Empty(t, f.largestDetail(dlq.Filter{}).Varies)
	require.Empty(t, f.matching(dlq.Filter{Causes: []string{id, f.causes(dlq.Filter{}).Causes[0].ID + suffix}}))
}

// Go finds the variants and PostgreSQL selects them, so both must split any text alike.
func TestVariantsCountWhatTheySelect(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	r := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"key", "key", "keys", " ", " ", `"`, `'`, `\`, `":"`, `='`, "\n", "é", "語", "[", "]", "-", "7", "?", "`", "/", "\u00a0"}
	for kind := range 15 {
		texts := make([]string, 4)
		for i := range texts {
			for range 25 {
				texts[i] += pieces[r.IntN(len(pieces))]
			}
		}
		f.die(40, "q", fmt.Sprint("k", kind), tree.ReasonFatal, func(int) string { return texts[r.IntN(2)] + " key" + texts[2+r.IntN(2)] })
	}
	f.exec(`UPDATE coppice.dead_jobs SET fingerprint = kind`)
	f.exec(storetest.RecountDeadSQL)
	checked := 0
	for _, d := range f.breakdown(dlq.Filter{}).Details {
		for _, p := range d.Varies {
			for _, v := range p.Variants {
				n, err := f.Count(t.Context(), dlq.Filter{Causes: []string{v.ID}})
				require.NoError(t, err)
				require.Equal(t, v.Count, n, "%+v", v)
				checked++
			}
		}
	}
	require.Greater(t, checked, 50)
}

func TestSampleFindsMinoritiesThatDiedInOneInstant(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.refuse(15_000, 503, "bank_offline")
	closed, gone := f.refuse(600, 503, "account_closed"), f.refuse(600, 410, "bank_offline")
	f.refuse(43_800, 503, "bank_offline")
	f.exec(`UPDATE coppice.dead_jobs SET failed_at = (SELECT failed_at FROM coppice.dead_jobs WHERE id = $1) WHERE id BETWEEN $1 AND $2`,
		closed[0], gone[599])
	for _, filter := range []dlq.Filter{{}, {RootsOnly: true}} {
		b := f.breakdown(filter)
		require.Len(t, b.List.Causes, 2)
		require.InDelta(t, 600, b.List.Causes[1].Count, 200)
		d := b.Details[b.List.Causes[0].ID]
		require.True(t, d.Sampled)
		require.Less(t, d.Examined, 4_000)
		rare := d.Varies[0].Variants[1]
		require.InDelta(t, 600, rare.Count, 300)
		n, err := f.Count(t.Context(), dlq.Filter{Causes: []string{rare.ID}})
		require.NoError(t, err)
		require.EqualValues(t, 600, n)
	}
}

// dieAfter inserts dead letters with two attempts.
func (f *fixture) dieAfter(n int, kind string, reason tree.Reason, first, last func(int) string) {
	f.t.Helper()
	ids, texts := pgdb.Bigints(f.die(n, "q", kind, reason, last)), make([]string, n)
	for i := range texts {
		texts[i] = first(i)
	}
	f.exec(`WITH d AS (UPDATE coppice.dead_jobs SET attempt = 2 WHERE id = ANY ($1) RETURNING *)
		INSERT INTO coppice.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		SELECT id, id, failed_at, 2, 0, 'error', error FROM d
		UNION ALL SELECT id, id, failed_at - interval '1s', 1, 0, 'error', u.error FROM d JOIN unnest($1::bigint[], $2::text[]) u(id, error) USING (id)`,
		ids, texts)
}

func TestCausesThatTheSameJobsMetAreRelated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := rand.New(rand.NewPCG(1, 2))
	texts := []string{
		"context deadline exceeded", "read tcp 10.0.0.1:443: connection reset by peer", "dial tcp: connection refused", "unexpected EOF",
		"HTTP 502: <html><title>Bad Gateway</title>", `HTTP 503: {"error":"busy"}`, `HTTP 504: {"error":"slow"}`, "TLS handshake timeout",
	}
	const spent = tree.ReasonAttemptsSpent
	for i, action := range []string{"charge", "send the refund", "read balance"} {
		outage := func(int) string { return action + ": " + texts[r.IntN(len(texts))] }
		f.dieAfter(150, fmt.Sprint("kind", i), spent, outage, outage)
	}
	disk, bug, gateway := sameError("disk full"), sameError("nil map"), sameError("charge: unexpected EOF")
	f.dieAfter(57, "charge", spent, disk, disk)
	f.dieAfter(3, "charge", spent, gateway, disk)
	f.dieAfter(38, "charge", spent, bug, bug)
	f.dieAfter(2, "charge", spent, disk, bug)
	f.dieAfter(20, "charge", tree.ReasonFatal, gateway, sameError("the card is stolen"))

	b := f.breakdown(dlq.Filter{})
	var got []string
	for _, set := range b.Related {
		var deaths int64
		for _, n := range set.Deaths {
			deaths += n
		}
		require.Equal(t, set.Count, deaths)
		got = append(got, fmt.Sprint(len(set.Causes), " ", set.Count))
	}
	require.Equal(t, []string{"8 150", "8 150", "8 150", "1 60", "1 40", "1 20"}, got)
	require.Equal(t, 23, slices.Index(b.Related[5].Deaths, 20))

	f.exec(`UPDATE coppice.dead_jobs SET attempt = 1`) // as if they had been retried between the attempts
	require.Len(t, f.breakdown(dlq.Filter{}).Related, 27)
}

func TestUnselectedVariantIsNamedAmongManyGroupsUnlessHidden(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.refuse(2_000, 402, "bank_offline")
	plan := new(deadletter.RestorePlan)
	plan.Unselected, plan.UnselectedIDs = 2, f.refuse(2, 402, "account_closed")
	f.die(8_000, "noisy", "k", tree.ReasonFatal, func(int) string { return "the disk is full" })
	f.exec(`UPDATE coppice.dead_jobs SET fingerprint = md5(id::text)`)
	f.exec(storetest.RecountDeadSQL)
	ctx := deadletter.ClassifyOnce(t.Context())
	for range 2 {
		shares, err := causes.Unselected(ctx, pgdb.Of(f.store), plan)
		require.NoError(t, err)
		require.Len(t, shares, 1)
		require.Equal(t, "account_closed", shares[0].Variant)
	}
	f.exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('pay', true)`)
	shares, err := causes.Unselected(deadletter.ClassifyOnce(t.Context()), pgdb.Of(f.store), plan)
	require.NoError(t, err)
	require.Len(t, shares, 1)
	require.Empty(t, shares[0].Variant)
}
