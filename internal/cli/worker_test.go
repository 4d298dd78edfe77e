package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func TestWorkersAreListedWithWhatTheyServe(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	require.Contains(t, w.run("worker", "list").err, "no workers found")
	require.Equal(t, "[]\n", w.run("worker", "list", "--json").ok())
	w.album()
	w.exec(`INSERT INTO {s}.workers (id, beat_at, expires_at, pid, name, host, queues, kinds, finalizes)
		VALUES (10, now() - interval '2 hours', now() - interval '1 hour', 7, 'old', 'h2', '{media,mail}', '{resize}', '{album}')`)
	out := w.run("worker", "list").ok()
	require.Regexp(t, `(?m)^ +9 +w +h/1 +held +\S+ +1 .* media$`, out)
	require.Regexp(t, `(?m)^ +10 +old +h2/7 +over +2h00m +0 .* media mail +resize \(album\)$`, out)
	got := readJSON[[]view.Worker](w.run("worker", "list", "--json"))
	require.Equal(t, store.LeaseOver, got[1].Lease)
	require.Equal(t, []string{}, got[0].Kinds)
}
