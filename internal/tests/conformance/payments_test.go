//go:build unix

package conformance

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestNothingIsPaidTwiceHoweverTheBankFails(t *testing.T) {
	begin(t)
	for name, p := range map[string]payer{
		"go":         goPayer(time.Hour),
		"effect":     goPayer(0, inEffect),
		"script":     scriptPayer,
		"webhook":    webhookPayer,
		"python":     clientPayer("python3", "clients/python/examples/refunds.py"),
		"typescript": clientPayer("node", "clients/typescript/test/build/examples/refunds.js"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			unclear := slices.Collect(maps.Keys(mishaps()))
			if name == "script" {
				unclear = slices.AppendSeq(unclear, maps.Keys(laterErrors()))
			}
			payEachOnce(t, p, unclear)
		})
	}
}

// payEachOnce asks for two payments that the bank confirms, and for those whose outcome stays unclear.
func payEachOnce(t *testing.T, p payer, unclear []int) {
	t.Helper()
	c, b := newCluster(t, false), newBank(t)
	request := p(t, c, b.address)
	once := map[int]int{}
	for _, order := range append([]int{plainOrder, busyOrder}, unclear...) {
		request(order)
		once[order] = 1
	}
	deadLetters := func() []string {
		return query[[]string](t, c, `SELECT array_agg(concat_ws(' ', id, reason, failed_at, error) ORDER BY id) FROM coppice.dead_jobs`)
	}
	eventually(t, "every payment has met a refused connection", func() bool {
		require.Empty(t, deadLetters())
		return query[int](t, c, `SELECT count(DISTINCT job_id) FROM coppice.job_errors`) == len(once)
	})

	b.open(t)
	c.drain(t)
	assert.Equal(t, once, b.ledger())
	questions := deadLetters()
	require.Len(t, questions, len(unclear))
	for _, question := range questions {
		assert.Contains(t, question, " "+string(tree.ReasonEffectInFlight)+" ")
	}

	out, err := c.tryCoppice("dlq", "retry", "--all", "--yes")
	c.drain(t)
	assert.Equal(t, once, b.ledger(), "after a blind retry")
	assert.Equal(t, questions, deadLetters())
	assert.ErrorContains(t, err, "exit status 1", out)
	assert.Contains(t, fmt.Sprint(out, err), "may have happened")
}

// drain cuts every backoff short, until the only live jobs are parents of dead letters.
func (c *cluster) drain(t *testing.T) {
	t.Helper()
	eventually(t, "no job is left to run", func() bool {
		// A job may become due by itself meanwhile, which is no failure.
		if ids := query[[]string](t, c, `SELECT array_agg(id::text) FROM coppice.jobs WHERE state = $1`, tree.Scheduled); len(ids) > 0 {
			_, _ = c.tryCoppice(append([]string{"job", "run-now", "--yes"}, ids...)...)
		}
		return query[bool](t, c, `SELECT NOT EXISTS (SELECT FROM coppice.jobs WHERE state <> $1)`, tree.Waiting)
	})
}
