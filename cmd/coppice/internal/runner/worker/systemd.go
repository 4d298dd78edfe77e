package worker

import (
	"context"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/internal/util/human"
)

// systemdSocket is the address at which systemd expects the state of a unit of Type=notify. If it is empty, nothing is sent.
type systemdSocket string

// takeSystemdSocket also removes the variable, so that programs do not mistake themselves for the service.
func takeSystemdSocket() systemdSocket {
	const name = "NOTIFY_SOCKET"
	address := os.Getenv(name)
	_ = os.Unsetenv(name)
	return systemdSocket(address)
}

// ready ends "systemctl start".
func (s systemdSocket) ready() { s.send("READY=1") }

// reloaded reports the outcome of a reload. The time makes each status differ from the last, which the package's script waits for.
func (s systemdSocket) reloaded(err error) {
	now := time.Now().Format("2006-01-02 15:04:05.000")
	if err != nil {
		s.send(fmt.Sprintf("ERRNO=%d\nSTATUS=reload failed at %s: %s", syscall.EINVAL, now, human.OneLine(err.Error(), 500)))
		return
	}
	s.send("ERRNO=0\nSTATUS=reloaded at " + now)
}

// stopping keeps systemd from sending its own SIGTERM to a worker that drains already. That second signal would interrupt the jobs.
func (s systemdSocket) stopping() { s.send("STOPPING=1\nSTATUS=waiting for running jobs") }

// send ignores errors, because jobs must not depend on the service manager.
func (s systemdSocket) send(message string) {
	if s == "" {
		return
	}
	conn, err := new(net.Dialer).DialContext(context.Background(), "unixgram", string(s))
	if err != nil {
		return
	}
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	_, _ = conn.Write([]byte(message))
	_ = conn.Close()
}
