//go:build unix && !linux

package supervisor

import (
	"os"
	"syscall"
)

func Executable() (string, error) { return os.Executable() }

// adoptOrphans does nothing: here, a process that leaves its process group is out of reach.
func adoptOrphans() {}

func processAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// killGroupOnExit does nothing: here, only the worker can kill the group if the supervisor is killed.
func killGroupOnExit(int) (release func()) { return func() {} }

// KillSession does nothing: here, the worker can kill only the process group that the supervisor has reported.
func KillSession(int) {}

// hasOrphans reports whether processes remain that are not below the supervisor.
func (g *group) hasOrphans() bool { return syscall.Kill(-g.pid, 0) == nil }

func (g *group) signal(sig syscall.Signal) { _ = syscall.Kill(-g.pid, sig) }
