package program

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"syscall"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/startgate"
)

var errSupervisorEnded = errors.New("the program's supervisor process has ended")

// startError returns the handler's error for that of a launcher. The program has not run, unless its supervisor has read the request
// and ended without a reply.
func (a *attempt) startError(path string, err error) error {
	err = fmt.Errorf("start %s: %w", path, err)
	if errors.Is(err, errSupervisorEnded) && !errors.As(err, new(*startgate.WorkerError)) {
		return err
	}
	if IsMachineFault(err) || (a.command.HasMoved != nil && a.command.HasMoved()) {
		err = &startgate.WorkerError{Err: err}
	}
	return engine.NotDone(err)
}

// IsMachineFault reports whether the system has refused a call for a reason that may pass, such as a lack of memory, processes,
// descriptors or space. A missing or forbidden file is a mistake in the job instead.
func IsMachineFault(err error) bool {
	passing := []syscall.Errno{
		syscall.EAGAIN, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE, syscall.ENOSPC, syscall.EDQUOT, syscall.EINTR, syscall.EIO,
		syscall.ESTALE, syscall.ETXTBSY,
	}
	if runtime.GOOS == "windows" {
		const (
			tooManyOpenFiles  = 4
			notEnoughMemory   = 8
			outOfMemory       = 14
			sharingViolation  = 32
			diskFull          = 112
			noSystemResources = 1450
			commitmentLimit   = 1455
		)
		passing = []syscall.Errno{tooManyOpenFiles, notEnoughMemory, outOfMemory, sharingViolation, diskFull, noSystemResources, commitmentLimit}
	}
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && slices.Contains(passing, errno)
}
