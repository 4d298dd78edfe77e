package program

import (
	"os"
	"syscall"
)

// Package os prepares each file and each end of a pipe for Go's poller, which takes several system calls. For a short program they
// are a large part of the worker's cost, so only the ends that the worker waits on are prepared here.

// withoutPolling is a flag for opening a regular file or a directory. The kernel ignores it, and package os need not set and clear it.
const withoutPolling = syscall.O_NONBLOCK

// smallestPipe is how many bytes every pipe holds.
const smallestPipe = 4096

// inputPipe returns a pipe for a program's standard input. If w is nil, the pipe already holds all of the input.
func inputPipe(input string) (r, w *os.File, err error) {
	if len(input) > smallestPipe {
		return os.Pipe()
	}
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return nil, nil, os.NewSyscallError("pipe2", err)
	}
	_, err = syscall.Write(ends[1], []byte(input))
	_ = syscall.Close(ends[1])
	return os.NewFile(uintptr(ends[0]), "|0"), nil, os.NewSyscallError("write", err)
}

// outputPipe returns a pipe that a program writes to, and that the worker reads with deadlines.
func outputPipe() (r, w *os.File, err error) {
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return nil, nil, os.NewSyscallError("pipe2", err)
	}
	err = syscall.SetNonblock(ends[0], true)
	return os.NewFile(uintptr(ends[0]), "|0"), os.NewFile(uintptr(ends[1]), "|1"), os.NewSyscallError("fcntl", err)
}
