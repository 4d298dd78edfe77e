package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Executable returns a path that works even after the file has been replaced.
func Executable() (string, error) {
	const self = "/proc/self/exe"
	if _, err := os.Lstat(self); err != nil {
		return os.Executable()
	}
	return self, nil
}

// adoptOrphans makes this process the parent of descendants whose own parent ends, so that a daemon cannot escape.
func adoptOrphans() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	_ = os.WriteFile("/proc/self/comm", []byte(Name), 0)
}

func processAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// killGroupOnExit makes the kernel kill a process group if the supervisor is killed too. When one end of a pipe closes,
// the owner of the other gets the signal that was chosen for it.
func killGroupOnExit(group int) (release func()) {
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC) != nil {
		return func() {}
	}
	for _, fd := range ends {
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETOWN, -group)
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETSIG, int(unix.SIGKILL))
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_ASYNC)
	}
	return func() { _, _ = unix.Close(ends[0]), unix.Close(ends[1]) }
}

// hasOrphans reports whether processes remain that are not below the supervisor. It adopts them all.
func (*group) hasOrphans() bool { return false }

// signal signals the process group, and the descendants that have left it.
func (g *group) signal(sig syscall.Signal) {
	inGroup := !g.exited // once the group is empty, its number may be reused
	for _, p := range descendants() {
		if p.group == g.pid {
			inGroup = true
		} else {
			_ = syscall.Kill(p.pid, sig)
		}
	}
	if inGroup {
		_ = syscall.Kill(-g.pid, sig)
	}
}

// KillSession kills the process groups in the session of a supervisor that has died. A program runs before its supervisor can
// report it or call killGroupOnExit, but it is in that session from the start. The supervisor must not have been waited for, so
// that its number cannot have been reused.
func KillSession(supervisor int) {
	for _, children := range processesByParent() {
		for _, p := range children {
			if p.session == supervisor && p.group > 1 {
				_ = syscall.Kill(-p.group, syscall.SIGKILL)
			}
		}
	}
}

type process struct{ pid, group, session int }

func processesByParent() map[int][]process {
	entries, _ := os.ReadDir("/proc")
	children := map[int][]process{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat") // it may have ended
		var state string
		var parent, group, session int
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent, &group, &session); err == nil {
			children[parent] = append(children[parent], process{pid, group, session})
		}
	}
	return children
}

// descendants lists the processes below this one.
func descendants() []process {
	children := processesByParent()
	found := []process{{pid: os.Getpid()}}
	for i := 0; i < len(found); i++ {
		parent := found[i].pid
		found = append(found, children[parent]...)
		delete(children, parent)
	}
	return found[1:]
}
