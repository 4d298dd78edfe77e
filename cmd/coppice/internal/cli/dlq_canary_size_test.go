package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestThePlanGivesTheRealSizeOfACanary(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.jobs (id, root_id, state, kind, queue, args, round, dead, stalled_at) VALUES (1, 1, 'waiting', 'k', 'q', '{}', 1, 349, now());
		INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args)
		SELECT i, 1, 1, 'dead', 'fatal', 'k', 'q', '{}' FROM generate_series(2, 350) i; SELECT setval('{s}.job_ids', 1000)`)
	plan := func(flags string) result {
		return f.run(strings.Fields("dlq retry --all --canary 5 --rate 10 --dry-run " + flags)...)
	}
	require.Contains(t, plan("").ok(), "1 large tree returns in parts, to keep to the rate; finalizers wait for the last part\n")
	for _, tolerated := range []string{"0", "348"} {
		f.exec(`UPDATE {s}.jobs SET tolerate_count = ` + tolerated)
		for _, flags := range []string{"--json --strict", "--json --strict --only"} {
			require.Equal(t, 5, readJSON[view.Retry](plan(flags)).Canary.Jobs, flags)
		}
	}
	require.Contains(t, f.do("dlq retry --all --canary 5 --dry-run"), "1 large tree returns in parts if the canary reaches it")
	require.NotContains(t, f.do("dlq retry --all --canary 349 --rate 349 --dry-run"), "in parts")
	require.NotContains(t, f.do("dlq retry --all --dry-run"), "in parts")

	f.exec(`DELETE FROM {s}.dead_jobs WHERE id > 21; UPDATE {s}.jobs SET dead = 20, tolerate_count = 0`)
	require.Regexp(t, `the canary of 5 restores 20 jobs, .* makes it 5 \(use --only\)\n`, plan("").ok())
}
