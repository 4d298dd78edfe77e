package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// A reader sees rows whose transaction began after its own. Times in the future stand in for them.
func TestNoCommandPrintsANegativeAge(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.run("job", "hold", "5").ok()
	f.exec(`UPDATE {s}.jobs SET created_at = created_at + '1h', started_at = started_at + '1h', stalled_at = stalled_at + '1h';
		UPDATE {s}.dead_jobs SET created_at = created_at + '1h', failed_at = failed_at + '1h';
		UPDATE {s}.job_errors SET at = at + '1h';
		UPDATE {s}.audit SET at = at + '1h';
		UPDATE {s}.workers SET beat_at = beat_at + '1 minute'`)
	for _, command := range []string{
		"dlq causes --by-fingerprint", "dlq causes --by-fingerprint --text file", "dlq list",
		"dlq show 4", "job list", "job show 6", "tree list", "audit", "worker list",
	} {
		require.NotRegexp(t, `\s-[<\d]`, f.run(strings.Fields(command)...).ok(), command)
		require.NotRegexp(t, `: -\d`, f.run(strings.Fields(command+" --json")...).ok(), command)
	}
	require.Contains(t, f.run("job", "show", "7").ok(), "stalled for 0s")
}

func TestDeadLetterNewerThanTheReadHasNoNegativeAge(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1})
	f.exec(`UPDATE {s}.dead_jobs SET failed_at = now() + '1h'`)
	letter, err := dlq.New(f.store).Get(t.Context(), 1)
	require.NoError(t, err)
	require.Zero(t, letter.DeadFor)
}
