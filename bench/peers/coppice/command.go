package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

const (
	helpCalls  = 50
	startCalls = 5
)

// Measure runs the command-line cases.
func (s *system) Measure(ctx context.Context) (*wire.Figures, error) {
	folder, err := os.MkdirTemp(s.env.Task.Folder, "command-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)                      //nolint:errcheck // the parent folder is removed too
	if err := os.Chmod(folder, 0o755); err != nil { //nolint:gosec // the account that runs PostgreSQL needs access
		return nil, err
	}
	if strings.HasPrefix(s.env.Task.Case, "import/") {
		return s.importRows(ctx, folder)
	}
	binary := s.env.Task.Tools[wire.Command]
	command := func(name string, args ...string) error {
		cmd := exec.CommandContext(ctx, name, args...)
		cmd.Env = append(os.Environ(), "COPPICE_CACHE_DIR="+folder)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s %v: %w\n%s", filepath.Base(name), args, err, out)
		}
		return nil
	}
	if s.env.Task.Case == "commands/help" {
		return timeCalls(helpCalls, func() error { return command(binary, "--help") }, nil)
	}
	// The first time makes the database.
	stop := func() error { return command(binary, "db", "stop") }
	if err := command(binary, "db", "start"); err != nil {
		return nil, err
	}
	if err := stop(); err != nil {
		return nil, err
	}
	return timeCalls(startCalls, func() error { return command(binary, "db", "start") }, stop)
}

// timeCalls times several calls of do. It calls after, if not nil, after each one, off the clock.
func timeCalls(calls int, do, after func() error) (*wire.Figures, error) {
	took := make([]float64, calls)
	for i := range took {
		began := time.Now()
		if err := do(); err != nil {
			return nil, err
		}
		took[i] = float64(time.Since(began)) / float64(time.Millisecond)
		if after != nil {
			if err := after(); err != nil {
				return nil, err
			}
		}
	}
	waits := drive.Percentiles(took)
	return &wire.Figures{Jobs: calls, Percentiles: waits, Values: map[string]float64{wire.P50: waits[50], wire.P99: waits[99]}}, nil
}
