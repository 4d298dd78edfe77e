// Package worker runs the worker of "coppice work". It reads the files, serves their kinds and schedules, reloads them at SIGHUP, and
// drains. Start with [Options.Read], and pass the result to [Run].
package worker

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Options are the flags of "coppice work", whose help documents the fields.
type Options struct {
	Host
	Given func(flag string) bool // whether the user has set a flag, which then overrides the files

	Configs []string // files and folders
	Program []string // with its arguments; nil with Configs
	Nodes   []int    // of a cluster; empty: all

	Kinds, Queues, Env, FatalCodes        []string
	Timeout, Grace, Health, AppVersion    string
	Concurrency, TotalConcurrency         int
	KillAfter, Lease, DueWithin           time.Duration
	UntilIdle, ShowStderr, DryRun, Reload bool

	hangups chan os.Signal // nil without Reload
}

// Host is what a worker needs of the command that runs it.
type Host struct {
	Err      io.Writer // the log; safe for concurrent use
	Getenv   func(name string) string
	Hint     func(format string, args ...any) // writes a line to the log
	Command  func(args ...string) string      // returns a command line that uses the same database
	ReadFile func(context.Context, *workconfig.Each) ([]tabular.Row, error)
	Codec    store.Codec     // nil: no keys
	Archiver reaper.Archiver // nil: none
}

// Database is a worker's connection.
type Database struct {
	Pool        *pgxpool.Pool
	Schema      string
	Description string   // for the log
	Secrets     []string // the URL, the password and the keys, which programs must not inherit
	ProgramEnv  []string // NAME=VALUE for every program
	PollOnly    bool     // a pooler is in between, so LISTEN may not work
	StoreOfAll  func(context.Context) (*store.Store, error)
}

// apply overrides the settings of the whole worker with the flags that were given, and fills in the defaults.
func (f *Options) apply(config *setup) (err error) {
	changed := f.Given
	for _, d := range []struct {
		name             string
		value, low, high time.Duration
	}{
		{"kill-after", f.KillAfter, 0, workconfig.MaxGrace},
		{"lease", f.Lease, time.Second, time.Hour},
		{"due-within", f.DueWithin, 0, tree.MaxDuration},
	} {
		if d.value < d.low || d.value > d.high {
			return fmt.Errorf("invalid --%s %v: expected %v to %v", d.name, d.value, d.low, d.high)
		}
	}
	if changed("grace") || config.Grace == nil {
		grace, err := workconfig.Grace(f.Grace, input.Duration)
		if err != nil {
			return fmt.Errorf("invalid --grace: %w", err)
		}
		config.Grace = &grace
	}
	if changed("kill-after") || config.KillAfter == nil {
		config.KillAfter = &f.KillAfter
	}
	if changed("lease") {
		config.Lease = f.Lease
	}
	if changed("timeout") {
		if config.Timeout, err = workconfig.Timeout(f.Timeout); err != nil {
			return fmt.Errorf("--timeout: %w", err)
		}
		for _, file := range config.pipelines {
			file.Timeout = config.Timeout
		}
	}
	if len(f.Queues) > 0 {
		inFile := config.Queues
		config.Queues = map[string]int{}
		for _, name := range f.Queues {
			if err := validate.Queue(name); err != nil {
				return fmt.Errorf("--queue: %w", err)
			}
			config.Queues[name] = inFile[name]
		}
	}
	switch {
	case changed("concurrency"):
		config.Concurrency = f.Concurrency
		for name := range config.Queues {
			config.Queues[name] = 0
		}
	case config.Concurrency > 0:
	case config.hasCommands():
		config.Concurrency = runtime.GOMAXPROCS(0) // which respects a container's limit
	default:
		config.Concurrency = engine.DefaultMaxRunning
	}
	return nil
}
