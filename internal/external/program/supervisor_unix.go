//go:build unix

package program

import (
	"cmp"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"io"
	"net"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// supervisorName is the supervisor's name in lists of processes. It lacks "coppice", so that a command that kills the
// worker by its name leaves the supervisor to clean up.
const supervisorName = "job-supervisor"

const (
	// lingerTime is how long descendants may outlast the program before the worker is told, and decides when they stop.
	lingerTime = 250 * time.Millisecond
	// lingerKillAfter limits their time between SIGTERM and SIGKILL.
	lingerKillAfter = time.Second
	// killTimeout is when processes are given up that SIGKILL does not end, such as those of another user.
	killTimeout = 5 * time.Second
	// checkInterval is how often the remaining descendants are checked for.
	checkInterval = 20 * time.Millisecond
)

// Supervise does nothing, unless a [Runner] started this process as a supervisor. It then serves the runner, and exits.
func Supervise() {
	if len(os.Args) != 2 || os.Args[0] != supervisorName {
		return
	}
	const firstExtraFile = 3
	conn, err := unixConn(firstExtraFile)
	if err != nil {
		os.Exit(1)
	}
	runtime.LockOSThread() // the signal for the death of a parent is tied to the thread that forked
	adoptOrphans()
	s := &supervisor{orders: make(chan *order), childEnded: make(chan os.Signal, 1), replies: gob.NewEncoder(conn)}
	signal.Notify(s.childEnded, syscall.SIGCHLD)
	// Only the worker decides when to stop. These are caught, because programs would inherit that they are ignored.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM)
	go s.receive(conn)
	for o := range s.orders {
		if o != nil { // a request to stop may arrive after the end
			s.run(o)
		}
	}
	_ = os.RemoveAll(os.Args[1]) //nolint:gosec // G703: the worker created it for this supervisor
	os.Exit(0)
}

// supervisor runs one program at a time, so all of its descendants belong to that program.
type supervisor struct {
	orders     chan *order // nil: stop the program; closed when the worker is gone
	childEnded chan os.Signal
	replies    *gob.Encoder
}

type order struct {
	request
	streams []int
}

func (s *supervisor) receive(conn *net.UnixConn) {
	defer close(s.orders)
	for {
		o, err := readOrder(conn)
		if err != nil {
			return
		}
		s.orders <- o
	}
}

func readOrder(conn *net.UnixConn) (*order, error) {
	header, control := make([]byte, 4), make([]byte, syscall.CmsgSpace(3*4))
	n, controlLen, _, _, err := conn.ReadMsgUnix(header, control)
	if err == nil {
		_, err = io.ReadFull(conn, header[n:])
	}
	size := binary.BigEndian.Uint32(header)
	if err != nil || size == 0 {
		return nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:controlLen])
	if err != nil || len(messages) != 1 {
		return nil, cmp.Or(err, io.ErrUnexpectedEOF)
	}
	o := new(order)
	if o.streams, err = syscall.ParseUnixRights(&messages[0]); err != nil {
		return nil, err
	}
	err = gob.NewDecoder(io.LimitReader(conn, int64(size))).Decode(&o.request)
	return o, err
}

func (s *supervisor) run(o *order) {
	attr := &syscall.ProcAttr{Dir: o.Dir, Env: o.Env, Sys: processAttr()}
	for _, fd := range o.streams {
		_ = syscall.SetNonblock(fd, false)
		attr.Files = append(attr.Files, uintptr(fd))
	}
	pid, err := syscall.ForkExec(o.Path, o.Args, attr) //nolint:gosec // G204: the user names the program
	for _, fd := range o.streams {
		_ = syscall.Close(fd)
	}
	if err != nil {
		_ = s.replies.Encode(reply{Error: err.Error()}) // if the worker is gone, orders is closed
		return
	}
	release := killGroupOnExit(pid)
	_ = s.replies.Encode(reply{PID: pid})
	g := &group{pid: pid}
	survivors := s.watch(g, o.KillAfter)
	release()
	_ = s.replies.Encode(reply{Exit: g.exit, Survivors: survivors})
}

// watch returns when all processes have ended, or reports that some cannot be killed.
func (s *supervisor) watch(g *group, killAfter time.Duration) (survivors bool) {
	var reportAt, killAt time.Time // zero: not planned
	var reported bool
	terminate := func(grace time.Duration) {
		if reported {
			grace = min(grace, lingerKillAfter)
		}
		if killAt.IsZero() {
			g.exit.Stopped, killAt = !g.exited, time.Now().Add(grace)
			g.signal(syscall.SIGTERM)
			g.signal(syscall.SIGCONT)
		}
	}
	for orders := s.orders; g.reap(); {
		var check <-chan time.Time
		switch now := time.Now(); {
		case !killAt.IsZero() && now.After(killAt.Add(killTimeout)):
			return true
		case !killAt.IsZero() && !now.Before(killAt):
			g.signal(syscall.SIGKILL)
		case g.exited && reportAt.IsZero():
			reportAt = now.Add(lingerTime)
		case g.exited && now.After(reportAt) && !reported && killAt.IsZero():
			reported = true
			_ = s.replies.Encode(reply{Lingering: true})
		}
		if g.exited || !killAt.IsZero() {
			check = time.After(checkInterval)
		}
		select {
		case <-s.childEnded:
		case <-check:
		case _, connected := <-orders:
			switch {
			case !connected: // another worker will run the job again, so there is no grace
				orders, killAt = nil, time.Now()
			case g.reap():
				terminate(killAfter)
			}
		}
	}
	return false
}

// group is a program, which leads a process group, and its descendants.
type group struct {
	pid    int
	exited bool
	exit   exit
}

// reap collects the children that have ended, and reports whether any process remains.
func (g *group) reap() bool {
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil); {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return g.hasOrphans()
		case pid == 0:
			return true
		case pid == g.pid && !g.exited:
			g.exited, g.exit.Code = true, status.ExitStatus()
			if status.Signaled() {
				g.exit.Signal = cmp.Or(unix.SignalName(status.Signal()), status.Signal().String())
			}
		}
	}
}
