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
	require.Regexp(t, `the canary of 5 restores 349 jobs, .* makes it 5 \(use --only\)\n`, plan("").ok())
	only := readJSON[view.Retry](plan("--only --json"))
	require.Equal(t, 5, only.Canary.Jobs)
	require.Empty(t, only.Warnings)

	f.exec(`UPDATE {s}.jobs SET tolerate_count = 348`)
	require.Regexp(t, `the canary of 5 restores 349 jobs, .* together\n`, plan("").ok(), "--only would not help")
}
