package chaos_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// labFolder holds every file of a test in namespaces. It is in memory, and invisible outside them.
const labFolder = "/run/lab"

// unshare returns a command that runs in new namespaces. When it ends, the kernel ends its processes and removes its
// networks, mounts and shared memory. The shell is the init process, which reaps orphans.
func unshare(ctx context.Context, command ...string) *exec.Cmd {
	const script = `mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs /dev/shm && mkdir -m 1777 ` + labFolder + ` && "$@"; exit $?`
	args := []string{"--net", "--mount", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", script, "sh"}
	cmd := exec.CommandContext(ctx, "unshare", append(args, command...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// rerunInNamespaces runs the test again, in namespaces of its own and with more environment variables.
//
// The hosts stand for machines of their own, and the test holds them to the recovery time that the manual promises. They get a
// higher priority than other work on this machine, whose CPU time would otherwise count as theirs.
func rerunInNamespaces(t *testing.T, env ...string) {
	t.Helper()
	runtime.LockOSThread() // Pdeathsig fires when the thread ends
	defer runtime.UnlockOSThread()
	cmd := unshare(t.Context(), "nice", "-n", "-15", os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$", "-test.timeout", "12m")
	cmd.Env = append(append(os.Environ(), "TMPDIR="+labFolder), env...)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	require.NoError(t, cmd.Run())
}

// skipWithoutNamespaces skips the test unless it can make the networks of a lab.
func skipWithoutNamespaces(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: network namespaces need root")
	}
	const try = `ip netns add a && ip link add name hub type bridge && ip link add name port type veth peer name eth0 netns a`
	if out, err := unshare(t.Context(), "sh", "-c", try).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: this machine does not provide namespaces, bridges or veth devices: %v: %s", err, out)
	}
}

// lab is a set of hosts on one bridge. Each is a network namespace.
type lab struct {
	t     *testing.T
	hosts []*host
}

// host is a machine of a lab.
type host struct {
	lab           *lab
	name, ip, mac string
}

// newLab creates the named hosts. The first is the namespace of the test itself, which has the bridge.
func newLab(t *testing.T, names ...string) *lab {
	t.Helper()
	l := &lab{t: t}
	for i, name := range names {
		h := &host{l, name, fmt.Sprint("192.0.2.", i+1), fmt.Sprintf("02:00:00:00:00:%02x", i+1)}
		if l.hosts = append(l.hosts, h); i == 0 {
			l.ip("", "netns attach "+name+" "+strconv.Itoa(os.Getpid()), "link add name eth0 address "+h.mac+" type bridge")
		} else {
			l.ip("", "netns add "+name, fmt.Sprintf("link add name to-%s type veth peer name eth0 address %s netns %[1]s", name, h.mac),
				"link set dev to-"+name+" master eth0 up")
		}
		l.ip(name, "address add "+h.ip+"/24 dev eth0", "link set dev eth0 up", "link set dev lo up")
	}
	l.heal()
	t.Cleanup(func() {
		if t.Failed() {
			l.printLogs()
		}
	})
	return l
}

// ip runs commands of ip(8) on a host, or in the test's namespace if the name is empty.
func (l *lab) ip(name string, commands ...string) {
	l.t.Helper()
	args := []string{"-batch", "-"}
	if name != "" {
		args = append([]string{"-netns", name}, args...)
	}
	cmd := exec.CommandContext(l.t.Context(), "ip", args...)
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	out, err := cmd.CombinedOutput()
	require.NoError(l.t, err, "%s: %s", commands, out)
}

// named returns the hosts whose names begin with prefix.
func (l *lab) named(prefix string) (hosts []*host) {
	for _, h := range l.hosts {
		if strings.HasPrefix(h.name, prefix) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// neighbor returns the command that sends the packets for h to a hardware address. The entry is permanent, because a failed
// lookup would tell the sender that h is unreachable.
func (h *host) neighbor(mac string) string {
	return "neighbor replace " + h.ip + " lladdr " + mac + " dev eth0 nud permanent"
}

// cut silently drops all packets between h and the others, by sending them to a hardware address that nobody has.
func (l *lab) cut(h *host, others ...*host) {
	l.t.Helper()
	const nobody = "02:00:00:00:ff:ff"
	var commands []string
	for _, other := range others {
		if other != h {
			commands = append(commands, other.neighbor(nobody))
		}
	}
	l.ip(h.name, commands...)
	for _, other := range others {
		if other != h {
			l.ip(other.name, h.neighbor(nobody))
		}
	}
}

// heal lets all hosts reach each other.
func (l *lab) heal() {
	l.t.Helper()
	var commands []string
	for _, h := range l.hosts {
		commands = append(commands, h.neighbor(h.mac))
	}
	for _, h := range l.hosts {
		l.ip(h.name, commands...)
	}
}

func (h *host) logPath() string { return filepath.Join(labFolder, h.name+".log") }

// start runs a program on the host until the test ends or the host is killed.
func (h *host) start(env []string, command ...string) {
	t := h.lab.t
	t.Helper()
	log, err := os.OpenFile(h.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer func() { _ = log.Close() }()
	cmd := exec.CommandContext(t.Context(), "ip", append([]string{"netns", "exec", h.name}, command...)...)
	// Nothing is inherited, so that variables such as PGHOST and HTTP_PROXY have no effect.
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + labFolder, "LANG=C.UTF-8"}, env...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = labFolder, log, log
	// Linux may divide the CPU among sessions before it looks at priorities. Each of PostgreSQL's processes is a session, so in the
	// test's session, all hosts together would get as much as one connection.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	require.NoError(t, cmd.Start())
	go func() { _ = cmd.Wait() }()
}

// kill ends all processes of the host with SIGKILL.
func (h *host) kill() {
	t := h.lab.t
	t.Helper()
	require.True(t, waitFor(recoveryTimeout, func() bool {
		out, err := exec.CommandContext(t.Context(), "ip", "netns", "pids", h.name).Output()
		require.NoError(t, err)
		for field := range strings.FieldsSeq(string(out)) {
			pid, err := strconv.Atoi(field)
			require.NoError(t, err)
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		return len(out) == 0
	}), "the processes of %s end", h.name)
}

// printLogs prints the end of each host's log.
func (l *lab) printLogs() {
	for _, h := range l.hosts[1:] {
		text, _ := os.ReadFile(h.logPath())
		lines := strings.Split(string(text), "\n")
		l.t.Logf("the log of %s (%s):\n%s", h.name, h.ip, strings.Join(lines[max(0, len(lines)-80):], "\n"))
	}
}
