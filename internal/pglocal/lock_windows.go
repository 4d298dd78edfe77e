package pglocal

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/windows"
)

// lockedByte lies far beyond a lock file's content, because other programs cannot read a locked range.
func lockedByte() *windows.Overlapped { return &windows.Overlapped{Offset: 1 << 30} }

// tryLock locks path, or fails with errLocked. It does not use gofrs/flock, which locks the first byte: that would
// make the program's name in a user file unreadable.
func tryLock(path string, mode lockMode) (unlock func(), err error) {
	file, err := os.OpenFile(path, mode.openFlags(), 0o600)
	if err != nil {
		return nil, fmt.Errorf("pglocal: lock %s: %w", path, err)
	}
	handle, flags := windows.Handle(file.Fd()), uint32(windows.LOCKFILE_FAIL_IMMEDIATELY)
	if mode == exclusive {
		flags |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	if err := windows.LockFileEx(handle, flags, 0, 1, 0, lockedByte()); err != nil {
		_ = file.Close()
		if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
			return nil, errLocked
		}
		return nil, fmt.Errorf("pglocal: lock %s: %w", path, err)
	}
	return func() {
		_ = windows.UnlockFileEx(handle, 0, 1, 0, lockedByte())
		_ = file.Close()
	}, nil
}
