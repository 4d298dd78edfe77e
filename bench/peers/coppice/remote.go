package main

import (
	"context"
	"os/exec"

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

// served is a system with an API server and a reaper.
type served struct {
	*system
	api  *drive.API
	stop func()
}

func serve(ctx context.Context, env drive.Env) (*served, error) {
	opened, err := open(ctx, env)
	if err != nil {
		return nil, err
	}
	s := &served{system: opened.(*system)}
	upkeep, err := reaper.New(s.client.Store(), reaper.Config{})
	if err != nil {
		return nil, err
	}
	if s.api, err = drive.ServeAPI(ctx, env.Task); err != nil {
		return nil, err
	}
	s.stop = func() { _ = upkeep.Stop(ctx) }
	if err := upkeep.Start(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *served) Close() {
	s.stop()
	s.api.Close()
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
	cmd.Env = s.api.ClientEnvironment()
	return cmd
}
