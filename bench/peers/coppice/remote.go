package main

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

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/reaper"
)

// remoteVariants work through "coppice serve".
func remoteVariants() []drive.Variant {
	variant := func(name, settings string, wrap func(*served) drive.System, needs ...string) drive.Variant {
		return drive.Variant{
			Variant: wire.Variant{Name: name, Settings: "through coppice serve: " + settings, Minor: true, Needs: needs},
			Open: func(ctx context.Context, env drive.Env) (drive.System, error) {
				s, err := serve(ctx, env)
				if err != nil {
					return nil, err
				}
				return wrap(s), nil
			},
		}
	}
	script := func(tool, path string) func(*served) drive.System {
		return func(s *served) drive.System { return scripted{s, s.env.Task.Tools[tool], path} }
	}
	return []drive.Variant{
		variant("coppice-http-loop", "not a shipped client, but two Go loops that each claim and settle 1,000 jobs at a time, "+
			"without heartbeats, to show the server's limit", func(s *served) drive.System { return httpLoop{s} }),
		variant("coppice-python", "the Python client, with a thread for each of the case's slots, or 1,000",
			script(wire.Python, "peers/python/coppice_worker.py"), wire.Python),
		variant("coppice-python-prefetch", "the same with a prefetch of four jobs for each slot",
			script(wire.Python, "peers/python/coppice_worker.py"), wire.Python),
		variant("coppice-python-processes", "the Python client, with a process and a slot for each core",
			script(wire.Python, "peers/python/coppice_worker.py"), wire.Python),
		variant("coppice-typescript", "the TypeScript client, with the case's slots, or 1,000",
			script(wire.TypeScript, "peers/node/coppice-worker.mjs"), wire.TypeScript),
		variant("coppice-typescript-prefetch", "the same with a prefetch of four jobs for each slot",
			script(wire.TypeScript, "peers/node/coppice-worker.mjs"), wire.TypeScript),
	}
}

// command returns a call of the coppice command on the task's database.
func (s *system) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.env.Task.Tools[wire.Command], args...)
	// None of the user's own settings, such as a schema or encryption keys.
	for _, setting := range os.Environ() {
		if !strings.HasPrefix(setting, "COPPICE_") {
			cmd.Env = append(cmd.Env, setting)
		}
	}
	cmd.Env = append(cmd.Env, "COPPICE_DATABASE_URL="+s.env.Task.Database)
	return cmd
}

// served is a system with an API server and a reaper.
type served struct {
	*system
	url, token string
	stop       func()
}

func serve(ctx context.Context, env drive.Env) (*served, error) {
	opened, err := open(ctx, env)
	if err != nil {
		return nil, err
	}
	s := &served{system: opened.(*system)}
	token, err := s.command(ctx, "token", "create", "bench", "--role", "worker").Output()
	if err != nil {
		return nil, fmt.Errorf("create a token: %w", err)
	}
	s.token = strings.TrimSpace(string(token))
	upkeep, err := reaper.New(s.client.Store(), reaper.Config{})
	if err != nil {
		return nil, err
	}
	server := s.command(ctx, "serve", "--listen", "127.0.0.1:0")
	log, err := server.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := server.Start(); err != nil {
		return nil, err
	}
	s.stop = func() { _, _, _ = upkeep.Stop(ctx), server.Process.Kill(), server.Wait() }
	if s.url, err = awaitAddress(log); err == nil {
		err = upkeep.Start()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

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

func (s *served) Close() {
	s.stop()
	s.system.Close()
}

// scripted is a system whose worker is a script that uses one of the shipped clients.
type scripted struct {
	*served
	interpreter, script string
}

// WorkerCommand returns the call of the script.
func (s scripted) WorkerCommand(ctx context.Context) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.interpreter, s.script)
	cmd.Env = append(os.Environ(), "COPPICE_API_URL="+s.url, "COPPICE_API_TOKEN="+s.token,
		"PYTHONPATH=../clients/python/src")
	return cmd
}
