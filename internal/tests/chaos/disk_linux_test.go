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
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// zeros is an endless reader.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

// restartUntilWritable starts the server until it accepts writes. A running server may be about to stop, because its
// recovery has just run out of space.
func (s *server) restartUntilWritable() {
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

// The server is on a small file system that the test fills. PostgreSQL then rejects writes, or stops, until space is
// freed.
func TestNothingIsLostWhenTheServersDiskIsFull(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	folder := testdb.ServerFolder(t)
	if err := syscall.Mount("tmpfs", folder, "tmpfs", 0, "size=256m,mode=755"); err != nil {
		t.Skip("only root may mount a small file system: ", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(folder, syscall.MNT_DETACH)) })
	s := newServerIn(t, folder)
	watch := open(t, s.up.URL(), 4)
	r := newDeployment(t, s.up.URL(), engine.WorkerConfig{Lease: 3 * time.Second, Queues: defaultQueue(20)})
	inserts := insertUntilStopped(t, r.client, watch, time.Millisecond, 500)
	full := &fault{t: t, name: "the server's disk is full", pool: watch}
	reported := func() int { // the load inserts nothing while its backlog is full
		lines := r.log.lines()
		return int(inserts.retries.Load()) + lines["coppice: claim failed; trying again"] +
			lines["coppice: outcomes not written yet; trying again"]
	}
	for range byMode(1, 5) {
		time.Sleep(500 * time.Millisecond) // let work build up
		r.journal.recordCrashes(t, watch, func() int {
			session, err := pgx.Connect(t.Context(), s.up.URL())
			require.NoError(t, err)
			defer func() { _ = session.Close(context.Background()) }()
			crashed := func() bool { return session.Ping(t.Context()) != nil }
			before := reported()
			ballast, err := os.Create(filepath.Join(folder, "ballast"))
			require.NoError(t, err)
			_, err = io.Copy(ballast, zeros{})
			require.ErrorIs(t, err, syscall.ENOSPC)
			require.True(t, waitFor(time.Minute, func() bool { return reported() > before }), "the failure is reported")
			require.True(t, waitFor(2*time.Minute, func() bool { // a server that stops reports the cause only in its own log
				const why = "No space left on device"
				return r.log.has(why) || strings.Contains(fmt.Sprint(inserts.lastError.Load()), why) || crashed()
			}), "the error says what is wrong")
			time.Sleep(byMode(500*time.Millisecond, 5*time.Second)) // the length of the fault
			require.NoError(t, errors.Join(ballast.Close(), os.Remove(ballast.Name())))
			s.restartUntilWritable()
			full.awaitRecovery()
			if crashed() {
				return 100 // it restarts by itself, and had no space to log how often
			}
			return 0
		})
	}
	inserts.end()
	jobs := requireDrained(t, watch, r.client.Store(), int(inserts.jobs.Load()), 30*time.Second)
	t.Logf("%d inserts repeated, log %v", inserts.retries.Load(), r.log.lines())
	full.report(jobs, r.journal.check(t, watch))
}
