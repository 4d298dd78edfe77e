package program

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
)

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
