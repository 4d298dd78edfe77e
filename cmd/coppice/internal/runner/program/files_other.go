//go:build !linux

package program

import "os"

// These are the plain forms of what files_linux.go does with fewer system calls.

const withoutPolling = 0

func inputPipe(string) (r, w *os.File, err error) { return os.Pipe() }

func outputPipe() (r, w *os.File, err error) { return os.Pipe() }
