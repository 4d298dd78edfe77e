package drive

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/coppicehq/coppice/bench/wire"
)

// Coppice returns a call of the coppice command on the task's database.
func Coppice(ctx context.Context, task wire.Task, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, task.Tools[wire.Command], args...)
	// None of the user's own settings, such as a schema or encryption keys.
	for _, setting := range os.Environ() {
		if !strings.HasPrefix(setting, "COPPICE_") {
			cmd.Env = append(cmd.Env, setting)
		}
	}
	cmd.Env = append(cmd.Env, "COPPICE_DATABASE_URL="+task.Database)
	return cmd
}

// API is a running "coppice serve".
type API struct {
	URL    string
	Token  string // of a worker
	server *exec.Cmd
}

// ServeAPI starts a server on the task's database.
func ServeAPI(ctx context.Context, task wire.Task) (*API, error) {
	token, err := Coppice(ctx, task, "token", "create", "bench", "--role", "worker").Output()
	if err != nil {
		return nil, fmt.Errorf("create a token: %w", err)
	}
	a := &API{Token: strings.TrimSpace(string(token)), server: Coppice(ctx, task, "serve", "--listen", "127.0.0.1:0")}
	log, err := a.server.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := a.server.Start(); err != nil {
		return nil, err
	}
	if a.URL, err = awaitAddress(log); err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// ClientEnvironment returns the environment of a script that uses one of the shipped clients.
func (a *API) ClientEnvironment() []string {
	return append(os.Environ(), "COPPICE_API_URL="+a.URL, "COPPICE_API_TOKEN="+a.Token, "PYTHONPATH=../clients/python/src")
}

// Close kills the server.
func (a *API) Close() { _, _ = a.server.Process.Kill(), a.server.Wait() }

// awaitAddress reads the server's log until it has the URL, and passes the rest on.
func awaitAddress(log io.Reader) (string, error) {
	announcement := regexp.MustCompile(`^serving .* at (http://127\.0\.0\.1:\d+)/`)
	var seen []string
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if m := announcement.FindStringSubmatch(lines.Text()); m != nil {
			go func() { _, _ = io.Copy(os.Stderr, log) }()
			return m[1], nil
		}
		seen = append(seen, lines.Text())
	}
	return "", errors.New("coppice serve did not start: " + strings.Join(seen, "\n"))
}
