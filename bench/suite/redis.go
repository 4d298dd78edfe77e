package suite

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// redisOptions are the options that differ from Redis's defaults. Its log is synced once a second, as its documentation
// and the peers' recommend, so a crash loses up to a second of acknowledged work.
func redisOptions() []string {
	return []string{"--appendonly", "yes", "--appendfsync", "everysec", "--save", "", "--maxmemory-policy", "noeviction"}
}

func findRedis() (string, error) {
	binary, err := exec.LookPath("redis-server")
	if err != nil {
		return "", errors.New("redis-server is not installed")
	}
	return binary, nil
}

// redis is a server for one run.
type redis struct {
	cmd    *exec.Cmd
	folder string
}

// startRedis starts an empty server on a unix socket below folder.
func startRedis(ctx context.Context, folder string) (*redis, error) {
	binary, err := findRedis()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(folder, "redis-")
	if err != nil {
		return nil, err
	}
	r := &redis{folder: dir}
	// Not CommandContext: it ends with stop, whatever ended the run.
	args := append(redisOptions(), "--port", "0", "--unixsocket", r.socket(), "--dir", dir)
	r.cmd = exec.Command(binary, args...) //nolint:noctx // see above
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := r.cmd.Start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	for limit := time.Now().Add(killAfter); ; {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", r.socket())
		if err == nil {
			return r, conn.Close()
		}
		if ctx.Err() != nil || time.Now().After(limit) {
			return nil, errors.Join(fmt.Errorf("redis-server does not answer: %w", err), r.stop())
		}
		time.Sleep(10 * time.Millisecond) // poll the starting server
	}
}

func (r *redis) socket() string { return filepath.Join(r.folder, redisSocket) }

const redisSocket = "redis.sock"

// stopStaleRedis stops the servers that a killed benchmark run left in folder, and deletes their data.
func stopStaleRedis(ctx context.Context, folder string) error {
	left, err := filepath.Glob(filepath.Join(folder, "redis-*"))
	for _, dir := range left {
		if conn, failed := (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(dir, redisSocket)); failed == nil {
			_, failed = conn.Write([]byte("SHUTDOWN NOSAVE\r\n"))
			err = errors.Join(err, failed, conn.Close())
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// stop ends the server and deletes its data.
func (r *redis) stop() error {
	_ = syscall.Kill(-r.cmd.Process.Pid, syscall.SIGKILL) // with any child that is rewriting its log; its data is deleted anyway
	_ = r.cmd.Wait()
	return os.RemoveAll(r.folder)
}

// redisVersion asks the program; "" if there is none.
func redisVersion(ctx context.Context) string {
	out, err := exec.CommandContext(ctx, "redis-server", "--version").Output()
	if err != nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(out), "v=")
	version, _, _ := strings.Cut(rest, " ")
	return version
}
