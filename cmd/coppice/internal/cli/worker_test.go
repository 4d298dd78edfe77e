package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
)

func TestWorkerListShowsQueuesAndHandlers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("worker", "list").err, "no workers found")
	require.Equal(t, "[]\n", f.run("worker", "list", "--json").ok())
	f.addAlbumTree()
	f.exec(`INSERT INTO {s}.workers (id, beat_at, expires_at, pid, name, host, queues, kinds, finalizes)
		VALUES (10, now() - interval '2 hours', now() - interval '1 hour', 7, 'old', 'h2', '{media,mail}', '{resize}', '{album}')`)
	out := f.run("worker", "list").ok()
	require.Regexp(t, `(?m)^ +9 +w +h/1 +held +\S+ +1 .* media$`, out)
	require.Regexp(t, `(?m)^ +10 +old +h2/7 +over +2h +0 .* media mail +resize \(album\)$`, out)
	got := readJSON[[]view.Worker](f.run("worker", "list", "--json"))
	require.Equal(t, store.LeaseOver, got[1].Lease)
	require.Equal(t, []string{}, got[0].Kinds)
}
