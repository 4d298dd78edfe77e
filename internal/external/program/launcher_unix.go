//go:build unix

package program

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// The worker sends the supervisor messages of a four-byte length and a [request], with the program's three streams
// attached. A length of zero asks the program to stop. The supervisor answers a request with two or three of these.
type reply struct {
	PID   int    // in the first: the program has started
	Error string // in the first: it has not, and there is no other

	Lingering bool // in between: the program has ended, and its descendants run until the worker asks them to stop

	Exit      exit // in the last: the program and its descendants have ended
	Survivors bool // in the last: except for some that cannot be killed
}

var errSupervisorEnded = errors.New("the program's supervisor process has ended")

// launcher starts programs through a supervisor process, which kills them when the connection to the worker closes.
type launcher struct {
	conn    *net.UnixConn
	replies chan reply    // closed when the supervisor has closed the connection
	ended   chan struct{} // closed when it has exited
	pid     int           // of the current program
	retired bool

	killAfter time.Duration // of the current program
}

func newLauncher(dir string) (*launcher, error) {
	syscall.ForkLock.RLock() // a process that inherited our end would keep the connection open
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, fmt.Errorf("connect to a supervisor process: %w", err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "supervisor")
	defer func() { _ = theirs.Close() }()
	conn, err := unixConn(pair[0])
	if err != nil {
		return nil, fmt.Errorf("connect to a supervisor process: %w", err)
	}
	// A session of its own is out of reach of Ctrl-C, and of a signal to the worker's process group.
	cmd := &exec.Cmd{
		Args: []string{supervisorName, dir}, Env: []string{"GOMAXPROCS=2"}, ExtraFiles: []*os.File{theirs},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if cmd.Path, err = executable(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("start a supervisor process: %w", err)
	}
	l := &launcher{conn: conn, replies: make(chan reply, 3), ended: make(chan struct{})}
	go func() {
		for decoder := gob.NewDecoder(conn); ; {
			var r reply
			if decoder.Decode(&r) != nil {
				break
			}
			l.replies <- r
		}
		close(l.replies)
		_ = cmd.Wait()
		close(l.ended)
	}()
	return l, nil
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

func (l *launcher) start(req *request, streams [3]*os.File) error {
	var body bytes.Buffer
	if err := gob.NewEncoder(&body).Encode(req); err != nil {
		return err
	}
	rights := syscall.UnixRights(int(streams[0].Fd()), int(streams[1].Fd()), int(streams[2].Fd()))
	_, _, err := l.conn.WriteMsgUnix(binary.BigEndian.AppendUint32(nil, uint32(body.Len())), rights, nil)
	if err == nil {
		_, err = body.WriteTo(l.conn)
	}
	if err != nil {
		l.retired = true
		return fmt.Errorf("%w: %w", errSupervisorEnded, err)
	}
	switch r, ok := <-l.replies; {
	case !ok:
		l.retired = true
		return errSupervisorEnded
	case r.Error != "":
		return errors.New(r.Error)
	default:
		l.pid, l.killAfter = r.PID, req.KillAfter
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
			r.Exit.Stopped, r.Exit.OutputCut = r.Exit.Stopped || interrupted, cut
			return r.Exit, nil
		}
		stop, written, overdue = nil, nil, nil
		_, _ = l.conn.Write(make([]byte, 4)) // if it fails, replies is closed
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
func drainPipe(w io.Writer, pipe *os.File) error {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return err
	}
	const largestPipe = 1 << 20
	return raw.Control(func(fd uintptr) {
		buffer := make([]byte, 32<<10)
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
