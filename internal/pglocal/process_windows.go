package pglocal

import (
	"context"
	"fmt"
	"os/exec"

	"golang.org/x/sys/windows"
)

// launchIsServer is false because the launched process is pg_ctl, which exits with success once the server is running.
const launchIsServer = false

// launchCommand goes through pg_ctl, which drops an administrator's rights.
func launchCommand(b binaries, f folder) *exec.Cmd {
	//nolint:noctx // the server outlives this program
	return exec.Command(b.path("pg_ctl"), "start", "--wait", "-D", f.data(),
		"-o", fmt.Sprintf(`-c "config_file=%s"`, f.config()))
}

// isServer reports only whether the process is running. A connection later verifies that it is the server.
func isServer(pid int, _ string) bool {
	//nolint:gosec // process ids have 32 bits
	handle, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(pid))
	if err != nil {
		return false
	}
	defer func() { _ = windows.CloseHandle(handle) }()
	var code uint32
	const stillActive = 259
	return windows.GetExitCodeProcess(handle, &code) == nil && code == stillActive
}

// shutDown stops a running server without waiting for its clients, and returns once it
// is gone.
func shutDown(ctx context.Context, f folder, _ *postmaster, b binaries) error {
	out, err := exec.CommandContext(ctx, b.path("pg_ctl"), "stop", "--wait", "-m", "fast", "-D", f.data()).CombinedOutput()
	if err != nil {
		return fmt.Errorf("pglocal: stop the server: %w\n%s", err, out)
	}
	return nil
}

// collect does nothing, because Windows has no zombies.
func collect(int) bool { return false }
