//go:build unix

package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/supervisor"
	"github.com/coppicehq/coppice/internal/startgate"
)

// launcher starts programs through a supervisor process, which kills them when the connection to the worker closes.
type launcher struct {
	dir     string
	conn    *net.UnixConn
	replies chan supervisor.Reply // closed when the supervisor has closed the connection
	ended   chan struct{}         // closed when it has exited
	pid     int                   // of the current program
	retired bool
	unread  bool   // the supervisor ended without reading its last request; set before replies is closed
	hungUp  bool   // SIGHUP has ended it; set before ended is closed
	message []byte // reused for each request

	killAfter time.Duration // of the current program
}

func newLauncher(dir string) (*launcher, error) {
	l := new(launcher)
	if err := l.launch(dir); err != nil {
		return nil, err
	}
	return l, nil
}

// launch starts a supervisor. Any earlier one must have ended.
func (l *launcher) launch(dir string) error {
	syscall.ForkLock.RLock() // a process that inherited our end would keep the connection open
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return fmt.Errorf("connect to a supervisor process: %w", err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "supervisor")
	defer func() { _ = theirs.Close() }()
	conn, err := unixConn(pair[0])
	if err != nil {
		return fmt.Errorf("connect to a supervisor process: %w", err)
	}
	// A session of its own is out of reach of Ctrl-C, and of a signal to the worker's process group.
	cmd := &exec.Cmd{
		Args: []string{supervisor.Name, dir}, Env: []string{"GOMAXPROCS=1"}, ExtraFiles: []*os.File{theirs},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if cmd.Path, err = supervisor.Executable(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		_ = conn.Close()
		return fmt.Errorf("start a supervisor process: %w", err)
	}
	*l = launcher{dir: dir, conn: conn, replies: make(chan supervisor.Reply, 3), ended: make(chan struct{})}
	go func() {
		r, err := supervisor.ReadReply(conn)
		for ; err == nil; r, err = supervisor.ReadReply(conn) {
			l.replies <- r
		}
		if !errors.Is(err, net.ErrClosed) { // the worker did not close the connection, so the supervisor has died
			supervisor.KillSession(cmd.Process.Pid)
		}
		l.unread = errors.Is(err, syscall.ECONNRESET)
		close(l.replies)
		_ = cmd.Wait()
		l.hungUp = endedByHangup(cmd)
		close(l.ended)
	}()
	return nil
}

// unixConn takes over a socket.
func unixConn(fd int) (*net.UnixConn, error) {
	file := os.NewFile(uintptr(fd), "socket")
	defer func() { _ = file.Close() }()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UnixConn), nil
}

func (l *launcher) usable() bool {
	select {
	case <-l.ended:
		return false
	default:
		return !l.retired
	}
}

func (l *launcher) close() {
	_ = l.conn.Close()
	<-l.ended
}

// start starts a program. A new supervisor is in the worker's process group for a moment, so a SIGHUP that was meant as a reload can end
// it. It has then read no request, and another takes its place.
func (l *launcher) start(req *request, streams [3]*os.File) error {
	for {
		err := l.send(req, streams)
		if _, unstarted := errors.AsType[*startgate.WorkerError](err); !unstarted {
			return err
		}
		l.close()
		if !l.hungUp || l.launch(l.dir) != nil {
			return err
		}
	}
}

func (l *launcher) send(req *request, streams [3]*os.File) error {
	l.message = (*supervisor.Request)(req).Encode(l.message)
	rights := syscall.UnixRights(int(streams[0].Fd()), int(streams[1].Fd()), int(streams[2].Fd()))
	n, _, err := l.conn.WriteMsgUnix(l.message, rights, nil)
	if err == nil && n < len(l.message) {
		_, err = l.conn.Write(l.message[n:])
	}
	if err != nil {
		l.retired = true
		return &startgate.WorkerError{Err: fmt.Errorf("%w: %w", errSupervisorEnded, err)}
	}
	switch r, ok := <-l.replies; {
	case !ok:
		l.retired = true
		if l.unread {
			return &startgate.WorkerError{Err: errSupervisorEnded}
		}
		return errSupervisorEnded
	case r.Errno != 0:
		return syscall.Errno(r.Errno)
	default:
		l.pid, l.killAfter = int(r.PID), req.KillAfter
		return nil
	}
}

// wait waits for the program and its descendants, and stops them when ctx ends. Descendants that outlast the program may
// still be writing its result, so they are stopped only once its standard output is closed, or after killAfter.
func (l *launcher) wait(ctx context.Context, outputClosed <-chan struct{}) (exit, error) {
	var written <-chan struct{} // these two are set while descendants linger
	var overdue <-chan time.Time
	var interrupted, cut bool
	for stop := ctx.Done(); ; {
		select {
		case <-stop:
			interrupted = !isClosed(outputClosed)
		case <-written:
		case <-overdue:
			cut = !isClosed(outputClosed)
		case r, ok := <-l.replies:
			if r.Lingering {
				written, overdue = outputClosed, time.After(l.killAfter)
				continue
			}
			l.retired = !ok || r.Survivors
			if !ok {
				_ = syscall.Kill(-l.pid, syscall.SIGKILL)
				return exit{}, errSupervisorEnded
			}
			status := syscall.WaitStatus(r.Status)
			ended := exit{Code: status.ExitStatus(), Stopped: r.Stopped || interrupted, OutputCut: cut}
			if status.Signaled() {
				ended.Signal = cmp.Or(unix.SignalName(status.Signal()), status.Signal().String())
			}
			return ended, nil
		}
		stop, written, overdue = nil, nil, nil
		_, _ = io.WriteString(l.conn, supervisor.Stop) // if it fails, replies is closed
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// drainPipe copies what a pipe holds, without waiting for more.
func drainPipe(w io.Writer, pipe *os.File, buffer []byte) error {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return err
	}
	const largestPipe = 1 << 20
	return raw.Control(func(fd uintptr) {
		for total := 0; total <= largestPipe; {
			n, err := syscall.Read(int(fd), buffer)
			if n <= 0 && !errors.Is(err, syscall.EINTR) {
				return
			}
			_, _ = w.Write(buffer[:max(n, 0)]) // the writers do not fail
			total += max(n, 0)
		}
	})
}
