//go:build unix

package supervisor

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// Name is the supervisor's name in lists of processes. It lacks "coppice", so that a command that kills the
// worker by its name leaves the supervisor to clean up.
const Name = "job-supervisor"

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

func init() { //nolint:gochecknoinits // see the package's comment
	if len(os.Args) == 2 && os.Args[0] == Name {
		go serve() // this goroutine is locked to its thread, which makes each wake-up a switch between threads
		select {}
	}
}

// serve runs the worker's programs, and exits. No goroutine may end while it is locked to a thread: the thread would end too,
// and the signal for the death of a parent is tied to the thread that forked.
func serve() {
	const firstExtraFile = 3
	syscall.CloseOnExec(firstExtraFile)
	if syscall.SetNonblock(firstExtraFile, true) != nil {
		os.Exit(1)
	}
	adoptOrphans()
	s := &supervisor{orders: make(chan *order), childEnded: make(chan os.Signal, 1), conn: os.NewFile(firstExtraFile, "worker")}
	signal.Notify(s.childEnded, syscall.SIGCHLD)
	// Only the worker decides when to stop. These are caught, because programs would inherit that they are ignored.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM)
	go s.receive()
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
	conn       *os.File
	body       []byte // reused for each request
}

type order struct {
	Request
	streams []int
}

func (s *supervisor) receive() {
	defer close(s.orders)
	for {
		o, err := s.readOrder()
		if err != nil {
			return
		}
		s.orders <- o
	}
}

func (s *supervisor) readOrder() (*order, error) {
	raw, err := s.conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	header, control := make([]byte, len(Stop)), make([]byte, syscall.CmsgSpace(3*4))
	var n, controlLen int
	waitErr := raw.Read(func(fd uintptr) bool {
		n, controlLen, _, _, err = syscall.Recvmsg(int(fd), header, control, 0)
		return !errors.Is(err, syscall.EAGAIN)
	})
	if err = cmp.Or(waitErr, err); err == nil {
		_, err = io.ReadFull(s.conn, header[n:])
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
	s.body = slices.Grow(s.body[:0], int(size))[:size]
	if _, err := io.ReadFull(s.conn, s.body); err != nil {
		return nil, err
	}
	o.Request = decodeRequest(s.body)
	return o, nil
}

func (s *supervisor) run(o *order) {
	attr := &syscall.ProcAttr{Dir: o.Dir, Env: o.Env, Sys: processAttr()}
	for _, fd := range o.streams {
		syscall.CloseOnExec(fd)
		attr.Files = append(attr.Files, uintptr(fd))
	}
	pid, err := syscall.ForkExec(o.Path, o.Args, attr) //nolint:gosec // G204: the user names the program
	for _, fd := range o.streams {
		_ = syscall.Close(fd)
	}
	if err != nil {
		errno, _ := errors.AsType[syscall.Errno](err)
		s.reply(Reply{Errno: int32(cmp.Or(errno, syscall.EINVAL))})
		return
	}
	release := killGroupOnExit(pid)
	s.reply(Reply{PID: int32(pid)})
	g := &group{pid: pid}
	survivors := s.watch(g, o.KillAfter)
	release()
	s.reply(Reply{Status: uint32(g.status), Stopped: g.stopped, Survivors: survivors})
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
			g.stopped, killAt = !g.exited, time.Now().Add(grace)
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
			s.reply(Reply{Lingering: true})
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
	pid     int
	exited  bool
	stopped bool
	status  syscall.WaitStatus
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
			g.exited, g.status = true, status
		}
	}
}
