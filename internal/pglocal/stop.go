package pglocal

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// Close releases the server, even if it returns an error. The last user stops the server, unless it was started with
// StartDetached. Further calls do nothing.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.release == nil {
		return nil
	}
	unlock, err := lockFile(ctx, s.folder.lock())
	s.release()
	s.release = nil
	if err != nil {
		return err
	}
	defer unlock()
	users, err := s.folder.pruneUsers()
	if err != nil || len(users) > 0 || s.folder.kept() {
		return err
	}
	if err = s.folder.ensureStopped(ctx, s.bin); err == nil && s.unwatched {
		collect(s.info.PID)
	}
	return err
}

// Stop stops the server that o selects, even one started with StartDetached. It does nothing if no server is running.
// While any program uses the server, it fails with an *[InUseError] unless o.Force is set.
func Stop(ctx context.Context, o Options) error {
	return withClusterLock(ctx, o, func(f folder, b binaries) error { return f.ensureStopped(ctx, b) })
}

// Reset stops the server that o selects and deletes its cluster with all data and the
// log. While programs use the server it fails as Stop does.
func Reset(ctx context.Context, o Options) error {
	return withClusterLock(ctx, o, func(f folder, b binaries) error {
		if err := f.ensureStopped(ctx, b); err != nil {
			return err
		}
		// Keep the lock file. Otherwise a waiting program would lock a deleted file, which the next program cannot see.
		for _, path := range []string{f.data(), f.run(), f.password(), f.config(), f.hba(), f.log(), f.log() + ".1"} {
			if err := os.RemoveAll(path); err != nil {
				return fmt.Errorf("pglocal: delete the database: %w", err)
			}
		}
		f.removePartialInits()
		return nil
	})
}

// withClusterLock calls do while no program may start to use the cluster.
func withClusterLock(ctx context.Context, o Options, do func(folder, binaries) error) error {
	t, err := choose(ctx, o)
	if err != nil {
		return err
	}
	f := t.folder
	if _, err := os.Stat(string(f)); errors.Is(err, os.ErrNotExist) {
		return nil // there is nothing to stop or delete
	}
	if err := f.prepare(); err != nil {
		return err
	}
	unlock, err := lockFile(ctx, f.lock())
	if err != nil {
		return err
	}
	defer unlock()
	users, err := f.pruneUsers()
	if err != nil {
		return err
	}
	if len(users) > 0 && !o.Force {
		return &InUseError{Users: users}
	}
	// The binaries may be missing, and Reset must work then. Only Windows needs them to stop a server.
	b, _ := t.installed(ctx, o)
	return do(f, b)
}

// ensureStopped stops the server if it runs. The caller holds the cluster's lock.
func (f folder) ensureStopped(ctx context.Context, b binaries) error {
	if err := os.Remove(f.keep()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("pglocal: remove the keep file: %w", err)
	}
	p := f.running()
	if p == nil {
		return nil
	}
	return shutDown(ctx, f, p, b)
}
