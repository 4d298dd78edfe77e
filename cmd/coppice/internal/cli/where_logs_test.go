//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestALogThatNeverArrivedDoesNotSelectItsJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`ALTER TABLE {s}.job_logs ADD CONSTRAINT refused CHECK (false)`)
	f.insertDocument(`{"kind": "k", "args": "accepted", "max_attempts": 1}`)
	silent := f.insertDocument(`{"kind": "k", "args": "silent", "max_attempts": 1}`)
	f.workUntilIdle(`grep -v silent >&2; exit 1`, "--kind", "k")
	f.exec(`ALTER TABLE {s}.job_logs DROP CONSTRAINT refused`)
	f.insertDocument(`{"kind": "k"}`)
	f.workUntilIdle(`echo accepted >&2; echo cancel > "$COPPICE_OUTCOME_FILE"`, "--kind", "k")

	require.Contains(t, f.runWords("job search --where log!~accepted").err, "left out 2 jobs")
	f.do("dlq retry --where log!~accepted --yes")
	require.Equal(t, silent, f.text(`SELECT string_agg(id::text, ' ') FROM {s}.jobs`))
}
