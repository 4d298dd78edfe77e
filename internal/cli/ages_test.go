package cli

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// A reader sees rows whose transaction began after its own. Times in the future stand in for them.
func TestNoCommandPrintsANegativeAge(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.album()
	w.run("job", "hold", "5").ok()
	w.exec(`UPDATE {s}.jobs SET created_at = created_at + '1h', started_at = started_at + '1h', stalled_at = stalled_at + '1h';
		UPDATE {s}.dead_jobs SET created_at = created_at + '1h', failed_at = failed_at + '1h';
		UPDATE {s}.job_errors SET at = at + '1h';
		UPDATE {s}.audit SET at = at + '1h';
		UPDATE {s}.workers SET beat_at = beat_at + '1 minute'`)
	for _, command := range []string{"dlq groups", "dlq groups --text file", "dlq list", "dlq show 4", "job list", "job show 6", "tree list", "audit", "worker list"} {
		require.NotRegexp(t, `\s-[<\d]`, w.run(strings.Fields(command)...).ok(), command)
		require.NotRegexp(t, `: -\d`, w.run(strings.Fields(command+" --json")...).ok(), command)
	}
	require.Contains(t, w.run("job", "show", "7").ok(), "stalled for 0s")
}

func TestTheLastDueTimeIsValidJSONInEveryZone(t *testing.T) {
	t.Parallel()
	last := time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC).In(time.FixedZone("east", 3600))
	var out strings.Builder
	require.NoError(t, (&App{Out: &out}).writeJSON(view.NewJob(&store.JobRow{RunAt: last, SealBy: &last, DeadlineAt: &last}, nil)))
	require.Contains(t, out.String(), `"run_at": "9999-12-31T23:59:59Z"`)
}

func TestDurationsBeyondTheirRangeSaySo(t *testing.T) {
	t.Parallel()
	require.Equal(t, ">292y", duration(math.MaxInt64))
	require.Equal(t, "->292y", duration(math.MinInt64))
}
