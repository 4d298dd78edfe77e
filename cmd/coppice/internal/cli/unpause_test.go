//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestTheEndOfAPauseOrHoldWarnsOfOutdatedInputs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const warning = "warning: report:mail for " + hazardDay + " would run on outdated work: "
	for changed, input := range map[string]string{"orders": "report:sum", "people": "lists:build"} { // by after, and by a need
		for name, test := range map[string]struct{ stop, lift, path string }{
			"queue":  {"queue pause report", "queue resume report", "/queues/report/resume"},
			"tree":   {"tree hold ROOT", "tree release ROOT", "/trees/ROOT/release"},
			"filter": {"job hold MAIL", "job release --held --queue report", "/jobs/MAIL/release"},
		} {
			t.Run(changed+" "+name, func(t *testing.T) {
				t.Parallel()
				h := newHazardReport(t)
				h.reachMail()
				h.do(test.stop + " --yes")
				preview := func() string { return h.runWords(h.fill(test.lift) + " --dry-run").err }
				require.NotContains(t, preview(), "outdated")

				h.complete(changed)
				require.Contains(t, preview(), warning+input)
				inAPI := findingsIn(t, h.callAPI(h.fill(test.path), `{"dry_run": true}`))
				assert.Equal(t, []tree.FindingCode{tree.FindingOutdatedInput}, codesOfFindings(inAPI))
				h.do("queue pause orders --yes")
				assert.NotContains(t, h.runWords("queue resume orders --yes").err, "outdated", "another queue")
				require.Empty(t, h.jobs.MustClaim(h.worker, "report", 1), "a dry run lifts nothing")

				assert.Contains(t, h.runWords(h.fill(test.lift)+" --yes").err, warning+input)
				assert.Len(t, h.jobs.MustClaim(h.worker, "report", 1), 1, "it only warns")
			})
		}
	}
}

func TestResumingAQueueWarnsOfAStepThatIsHalfDoneOnOldWork(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("payouts", "pay orders:load")
	load := func() {
		f.start("orders", 2)
		f.drain("orders")
	}
	load()
	f.start("payouts", 2)
	fence := f.jobs.MustClaim(f.worker, "payouts", 1)[0].Fence
	_, err := enqueue.FanOut(t.Context(), pgdb.Of(f.store), f.worker, fence, f.jobs.MustFanOut(storetest.Tasks(2, tree.Queue("payouts"))...))
	require.NoError(t, err)
	f.jobs.CompleteNext(f.worker, "payouts", 1)
	f.runWords("queue pause payouts --yes").ok()
	require.NotContains(t, f.runWords("queue resume payouts --dry-run").err, "warning")

	load()
	assert.Contains(t, f.runWords("queue resume payouts --dry-run").err, "payouts:pay for 2025-03-02 would go on, although it began on work that has changed")
}

func TestARetryNamesTheStepThatWouldRunOnOutdatedWork(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	h := newHazardReport(t)
	h.arrange("outdated_dependency")
	assert.Regexp(t, `stop: report:mail for \S+ would run on outdated work: report:sum .*--downstream`, h.runWords(h.fill("dlq retry MAIL")).err)
}
