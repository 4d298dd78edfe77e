package deploy_test

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// guestPatience limits each command and each wait.
const guestPatience = 3 * time.Minute

// guest is a Debian that boots under systemd-nspawn. It has only a loopback interface, and cannot write the kernel's settings.
type guest struct {
	t       *testing.T
	root    string
	cgroups []string      // of its own, one in each hierarchy that systemd manages
	env     []string      // overrides the variables of its scripts
	init    string        // the process ID of its systemd
	down    chan struct{} // closed when it has shut down
}

// newGuest unpacks a system without PostgreSQL, whose apt can install it from a folder.
func newGuest(t *testing.T) *guest {
	t.Helper()
	g := &guest{t: t, root: filepath.Join(t.TempDir(), "root")}
	g.onHost(`archive=$(DOWNLOAD=postgresql .ci/debian-root systemd-sysv dbus sudo iproute2)
		mkdir -m 755 "$ROOT"
		cd "$ROOT"
		tar --numeric-owner --exclude './dev/*' --exclude './var/lib/apt/lists/*' -xf "$archive"
		echo localhost >etc/hostname
		echo '127.0.0.1 localhost' >etc/hosts
		: >etc/resolv.conf
		echo 'deb [trusted=yes] file:/srv ./' >etc/apt/sources.list
		echo 'APT::Get::Assume-Yes "true";' >etc/apt/apt.conf.d/yes
		cd srv
		for file in ../var/cache/apt/archives/*.deb; do
			name=$(basename "${file%%_*}").deb
			mv "$file" "$name"
			dpkg-deb --field "$name"
			printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' "$name" "$(stat -c %s "$name")" "$(sha256sum "$name")"
		done >Packages`)
	for parent := range strings.FieldsSeq(g.onHost(`findmnt -nlo TARGET -t cgroup2; findmnt -nlo TARGET -O name=systemd || true`)) {
		cgroup := fmt.Sprintf("%s/coppice-guest-%d-%s", parent, os.Getpid(), t.Name())
		require.NoError(t, os.Mkdir(cgroup, 0o755))
		g.cgroups = append(g.cgroups, cgroup)
	}
	t.Cleanup(g.removeCgroups)
	return g
}

func (g *guest) removeCgroups() {
	var folders []string
	for _, cgroup := range g.cgroups {
		assert.NoError(g.t, filepath.WalkDir(cgroup, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				folders = append(folders, path)
			}
			return err
		}))
	}
	for _, folder := range slices.Backward(folders) {
		assert.NoError(g.t, os.Remove(folder))
	}
}

// onHost runs a script in the repository, with the guest's folder in $ROOT.
func (g *guest) onHost(script string) string {
	g.t.Helper()
	cmd := exec.CommandContext(g.t.Context(), "sh", "-euc", script)
	cmd.Dir = "../../.."
	cmd.Env = append(os.Environ(), "ROOT="+g.root)
	cmd.Stderr = g.t.Output()
	out, err := cmd.Output()
	require.NoError(g.t, err, "%s\n%s", script, out)
	return string(out)
}

func (g *guest) boot() {
	g.t.Helper()
	const script = `for cgroup; do echo $$ >"$cgroup/cgroup.procs"; done
		mount -t tmpfs tmpfs /run
		exec systemd-nspawn --quiet --boot --directory "$0" --private-network --register=no --keep-unit --link-journal=no \
			--resolv-conf=off --timezone=off --console=passive --kill-signal=SIGKILL`
	cmd := exec.Command("unshare", append([]string{"--mount", "sh", "-euc", script, g.root}, g.cgroups...)...)
	cmd.Stderr = g.t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	require.NoError(g.t, cmd.Start())
	down := make(chan struct{})
	g.down = down
	go func() {
		_ = cmd.Wait() // a reboot has an exit code too
		close(down)
	}()
	g.t.Cleanup(func() {
		if g.t.Failed() && g.down == down && !g.isDown() {
			journal, _ := g.try(`journalctl --lines 40 --unit 'coppice-*'; systemctl list-jobs`)
			g.t.Log(journal)
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-down
	})
	require.Eventually(g.t, func() bool {
		child, _ := exec.Command("pgrep", "--parent", fmt.Sprint(cmd.Process.Pid), "--exact", "systemd").Output()
		g.init = strings.TrimSpace(string(child))
		return g.init != "" || g.isDown()
	}, guestPatience, 200*time.Millisecond)
	require.False(g.t, g.isDown(), "systemd-nspawn did not boot the guest")
	g.await("systemctl is-active multi-user.target")
}

func (g *guest) isDown() bool {
	select {
	case <-g.down:
		return true
	default:
		return false
	}
}

// try runs a script in the guest, as root in $HOME, and returns all its output.
func (g *guest) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(g.t.Context()), guestPatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--target", g.init, "--all", "--root", "bash", "-ec", "cd; "+script)
	cmd.Env = []string{"HOME=/root", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive"}
	cmd.Env = append(cmd.Env, g.env...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (g *guest) run(script string) string {
	g.t.Helper()
	out, err := g.try(script)
	require.NoError(g.t, err, "%s\n%s", script, out)
	return out
}

func (g *guest) fails(script string) string {
	g.t.Helper()
	out, err := g.try(script)
	require.Error(g.t, err, "%s\n%s", script, out)
	return out
}

// await repeats a script until it succeeds.
func (g *guest) await(script string) {
	g.t.Helper()
	require.EventuallyWithT(g.t, func(c *assert.CollectT) {
		out, err := g.try(script)
		assert.NoError(c, err, "%s\n%s", script, out)
	}, guestPatience, 500*time.Millisecond)
}

func (g *guest) write(path, text string) {
	g.t.Helper()
	require.NoError(g.t, os.WriteFile(filepath.Join(g.root, path), []byte(text), 0o644))
}

// block returns the first block of commands under a heading of the deployment page.
func (g *guest) block(heading string) string {
	g.t.Helper()
	_, section, found := strings.Cut(g.onHost("cat docs/operations/deployment.md"), "# "+heading+"\n")
	require.True(g.t, found, heading)
	_, block, _ := strings.Cut(section, "```sh\n")
	block, _, _ = strings.Cut(block, "```")
	return block
}

// follow runs the commands of a block, and returns their number and their output.
func (g *guest) follow(heading string) (count int, out string) {
	g.t.Helper()
	for line := range strings.Lines(g.block(heading)) {
		command, _, _ := strings.Cut(line, " #")
		require.NotRegexp(g.t, "[;&|]", command, "a line is one command")
		out += g.run(command) + "\n"
		count++
	}
	return count, out
}
