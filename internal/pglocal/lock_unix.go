//go:build unix

package pglocal

import (
	"fmt"

	"github.com/gofrs/flock"
)

// tryLock locks path with flock(2), or fails with errLocked.
func tryLock(path string, mode lockMode) (unlock func(), err error) {
	lock := flock.New(path, flock.SetFlag(mode.openFlags()))
	try := lock.TryLock
	if mode == shared {
		try = lock.TryRLock
	}
	locked, err := try()
	if err != nil {
		return nil, fmt.Errorf("pglocal: lock %s: %w", path, err)
	}
	if !locked {
		return nil, errLocked
	}
	return func() { _ = lock.Unlock() }, nil
}
