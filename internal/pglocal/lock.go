package pglocal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// errLocked reports that another program holds a lock.
var errLocked = errors.New("locked by another program")

// pollInterval is how often a lock, a starting server or an exiting process is checked.
const pollInterval = 10 * time.Millisecond

// lockMode is the mode of a file lock. The kernel releases a lock when its program ends, even by SIGKILL.
type lockMode int

const (
	exclusive lockMode = iota // creates the file if it is missing
	shared                    // fails with os.ErrNotExist if the file is missing
)

func (m lockMode) openFlags() int {
	if m == exclusive {
		return os.O_RDWR | os.O_CREATE
	}
	return os.O_RDWR
}

// lockFile takes an exclusive lock on path, waiting for it until ctx is done.
func lockFile(ctx context.Context, path string) (unlock func(), err error) {
	for {
		unlock, err := tryLock(path, exclusive)
		if !errors.Is(err, errLocked) {
			return unlock, err
		}
		if backoff.Sleep(ctx, pollInterval) != nil {
			return nil, fmt.Errorf("pglocal: wait for the program that is starting or stopping the database: %w", context.Cause(ctx))
		}
	}
}
