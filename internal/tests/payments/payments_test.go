//go:build unix

package payments_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

const (
	orders = 2_000
	wave   = 500 // orders that arrive together
	shops  = 16  // a bulk rerun selects one
)

func TestNoOrderIsPaidTwiceWhoeverRetriesWhat(t *testing.T) {
	testspeed.Slow(t)
	s := newSite(t)
	b := newBank(t)
	supervise(t, s.server.URL(), b)

	// Each wave meets an outage at the bank. When half of its refusals are dead letters, the bank recovers, and everybody tries to help
	// while the rest of the wave is being paid.
	for n := wave; n <= orders; n += wave {
		b.setOutage(true)
		s.insert(n)
		if n-wave < crashAt && crashAt < n {
			select {
			case <-b.crashDue:
			case <-time.After(patience):
				t.Fatal("the payments have stopped before the crash")
			}
			s.crash()
			close(b.crashOver)
		}
		s.await("the dead letters of the outage", func() bool {
			return s.count(`coppice.dead_jobs WHERE (args ->> 'Order')::integer >= $1 AND error LIKE '503%'`, n-wave) >= wave/20
		})
		b.setOutage(false)
		var helpers sync.WaitGroup
		helpers.Go(func() { s.insert(n) })
		helpers.Go(s.retryAll)
		helpers.Go(func() { s.rerunShop(n / wave) })
		helpers.Wait()
	}
	s.awaitRest()
	s.retryAll()
	s.insert(orders)
	s.awaitRest()

	payments, cutOff := b.ledger()
	letters := s.checkAgainst(payments)
	for order := range cutOff {
		assert.True(t, slices.ContainsFunc(letters[order], letter.isUndecided), "order %d was interrupted, and must wait for a decision", order)
	}
	assert.Subset(t, slices.Collect(maps.Values(cutOff)), []bool{true, false}, "kills after a payment, and before one")
	assert.Contains(t, s.serverLog(), "automatic recovery in progress")
	const isRerun = `id IN (SELECT root_id FROM coppice.reruns)`
	for what, rows := range map[string]string{
		"interrupted payments":         `coppice.dead_jobs WHERE error NOT LIKE 'not run%' AND reason = 'effect_in_flight'`,
		"duplicates that have asked":   `coppice.dead_jobs WHERE error LIKE 'not run%'`,
		"retried dead letters":         `coppice.history WHERE restores > 0`,
		"duplicates that were skipped": `coppice.history WHERE skipped AND NOT ` + isRerun,
		"reruns that were skipped":     `coppice.history WHERE skipped AND ` + isRerun,
	} {
		n := s.count(rows)
		t.Logf("%s: %d", what, n)
		assert.GreaterOrEqual(t, n, len(cutOff), what)
	}

	s.decide(letters, payments)
	s.awaitRest()
	payments, _ = b.ledger()
	s.checkAgainst(payments)
	for order := range orders {
		assert.Equal(t, isDeclined(order), payments[order] == 0, "whether order %d is unpaid after the decisions", order)
	}
	// A dead letter that a rerun has superseded cannot be completed. Its rerun has asked in its place.
	assert.Zero(t, s.count(`coppice.dead_jobs WHERE reason = 'effect_in_flight' AND id NOT IN (SELECT original_id FROM coppice.reruns)`))
	testcheck.AssertInvariants(t, s.client.Store())
	assert.NotContains(t, s.serverLog(), "deadlock detected")
}

// retryAll is the operator who does not read what the command says. It fails if it has left out a dead letter.
func (s *site) retryAll() {
	out, err := s.try("dlq", "retry", "--all", "--yes")
	if err != nil {
		assert.Contains(s.t, out, "may have happened", "%v", err)
	}
}

// rerunShop repeats the orders of a shop. It fails if it has left out one that is still being paid.
func (s *site) rerunShop(shop int) {
	out, err := s.try("tree", "rerun", "--where", fmt.Sprint("args.Shop=", shop), "--again", "--yes")
	assert.Equal(s.t, strings.Contains(out, "not_ended"), err != nil, "%v: %s", err, out)
}

// letter is a dead letter of an order.
type letter struct {
	ID     tree.ID
	Order  int
	Reason tree.Reason
	Error  string
}

func (l letter) isUndecided() bool { return l.Reason == tree.ReasonEffectInFlight }

// checkAgainst compares the jobs with the bank's ledger, and returns the dead letters by order.
func (s *site) checkAgainst(payments map[int]int) map[int][]letter {
	t := s.t
	rows, _ := s.pool.Query(t.Context(), `SELECT id, (args ->> 'Order')::integer, reason::text, error FROM coppice.dead_jobs`)
	dead, err := pgx.CollectRows(rows, pgx.RowToStructByPos[letter])
	require.NoError(t, err)
	letters := map[int][]letter{}
	for _, l := range dead {
		letters[l.Order] = append(letters[l.Order], l)
		wasDeclined := isDeclined(l.Order) && strings.HasPrefix(l.Error, "402")
		assert.True(t, l.isUndecided() || wasDeclined, "a retry has left %+v", l)
	}
	var completed map[int]int
	require.NoError(t, s.pool.QueryRow(t.Context(), `SELECT json_object_agg(o, n)
		FROM (SELECT args ->> 'Order' AS o, count(*) AS n FROM coppice.history WHERE state = 'completed' GROUP BY 1) c`).Scan(&completed))
	for order := range orders {
		require.LessOrEqual(t, payments[order], 1, "the payments of order %d", order)
		require.False(t, completed[order] > 0 && payments[order] == 0, "order %d is unpaid, but has a job that completed or was skipped", order)
		require.Positive(t, completed[order]+len(letters[order]), "order %d has neither completed nor a dead letter", order)
	}
	return letters
}

// decide answers every undecided dead letter from the ledger. An unpaid order has several, which are all retried together.
func (s *site) decide(letters map[int][]letter, payments map[int]int) {
	retry := []string{"dlq", "retry", "--yes"}
	complete := []string{"dlq", "complete", "--yes", "--result", "null", "--why", "the bank has paid it"}
	for _, l := range slices.Concat(slices.Collect(maps.Values(letters))...) {
		switch {
		case !l.isUndecided():
		case payments[l.Order] == 0:
			retry = append(retry, fmt.Sprint(l.ID))
		default:
			complete = append(complete, fmt.Sprint(l.ID))
		}
	}
	s.coppice(retry...)
	s.coppice(complete...)
}
