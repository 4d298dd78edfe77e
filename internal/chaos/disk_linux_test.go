package chaos_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/tree"
)

// zeros never end.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

// revive starts the server as often as it takes until it writes again. One that is found running may be about
// to stop, because its recovery has just run out of room.
func (s *server) revive() {
	s.t.Helper()
	try := func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
		defer cancel()
		if err := s.tryStart(ctx); err != nil {
			return err
		}
		conn, err := pgx.Connect(ctx, s.up.URL())
		if err != nil {
			return err
		}
		_, err = conn.Exec(ctx, `CHECKPOINT`)
		return errors.Join(err, conn.Close(ctx))
	}
	var err error
	waitFor(2*time.Minute, func() bool {
		err = try()
		return err == nil
	})
	require.NoError(s.t, err)
}

// TestNothingIsLostWhenTheServersDiskIsFull has a server on a small file system that something else fills. PostgreSQL refuses to write
// then, or stops altogether, until there is room.
func TestNothingIsLostWhenTheServersDiskIsFull(t *testing.T) {
	t.Parallel()
	folder := testdb.ServerFolder(t)
	if err := syscall.Mount("tmpfs", folder, "tmpfs", 0, "size=256m,mode=755"); err != nil {
		t.Skip("only root may mount a small file system: ", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(folder, syscall.MNT_DETACH)) })
	s := newServerIn(t, folder)
	watch := open(t, s.up.URL(), 4)
	r := newRig(t, s.up.URL(), engine.WorkerConfig{Lease: 3 * time.Second, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 20}}})
	inserts := insertUntilStopped(t, r.client, watch, time.Millisecond, 500)
	full := &fault{t: t, name: "the server's disk is full", pool: watch}
	told := func() int { // nobody inserts while there is enough to do
		lines := r.log.lines()
		return int(inserts.repeats.Load()) + lines["coppice: claim failed; trying again"] + lines["coppice: outcomes not written yet; trying again"]
	}
	for range either(1, 5) {
		<-time.After(500 * time.Millisecond)
		r.journal.crashing(t, watch, func() int {
			session, err := pgx.Connect(t.Context(), s.up.URL())
			require.NoError(t, err)
			defer func() { _ = session.Close(context.Background()) }()
			crashed := func() bool { return session.Ping(t.Context()) != nil }
			before := told()
			ballast, err := os.Create(filepath.Join(folder, "ballast"))
			require.NoError(t, err)
			_, err = io.Copy(ballast, zeros{})
			require.ErrorIs(t, err, syscall.ENOSPC)
			require.True(t, waitFor(time.Minute, func() bool { return told() > before }), "somebody is told")
			require.True(t, waitFor(2*time.Minute, func() bool { // a server that stops tells only its own log why
				const why = "No space left on device"
				return r.log.has(why) || strings.Contains(fmt.Sprint(inserts.refusal.Load()), why) || crashed()
			}), "the error says what is wrong")
			<-time.After(either(500*time.Millisecond, 5*time.Second))
			require.NoError(t, errors.Join(ballast.Close(), os.Remove(ballast.Name())))
			s.revive()
			full.over()
			if crashed() {
				return 100 // it restarts by itself, and its log has had no room to say how often
			}
			return 0
		})
	}
	inserts.end()
	jobs := drained(t, watch, r.client.Store(), int(inserts.jobs.Load()), 30*time.Second)
	t.Logf("%d inserts repeated, log %v", inserts.repeats.Load(), r.log.lines())
	full.tell(jobs, r.journal.check(t, watch))
}
