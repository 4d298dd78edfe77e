package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/bench/wire"
)

// DefaultFolder is where the folder of a benchmark run is made: on a disk, which /tmp may not be.
const DefaultFolder = "/var/tmp"

// servers are those that peers keep their jobs in.
type servers struct {
	folder   string
	postgres *postgres
	redis    *redis // while a run needs it
}

// startServers starts the shared servers in a subfolder of the options' folder. The subfolder's name is fixed, so that the next
// benchmark run can clean up after a killed one.
func startServers(ctx context.Context, o Options) (*servers, error) {
	folder := filepath.Join(cmp.Or(o.Folder, DefaultFolder), "coppice-bench-"+strconv.Itoa(os.Getuid()))
	// The account that runs PostgreSQL needs access.
	if err := os.MkdirAll(folder, 0o755); err != nil { //nolint:gosec // see above
		return nil, fmt.Errorf("make the folder for the servers: %w", err)
	}
	p, err := startPostgres(ctx, folder, o)
	if err != nil {
		if !errors.Is(err, errBusy) {
			err = errors.Join(err, os.RemoveAll(folder))
		}
		return nil, err
	}
	s := &servers{folder: folder, postgres: p}
	if err := stopStaleRedis(ctx, folder); err != nil {
		return nil, errors.Join(err, s.stop(context.WithoutCancel(ctx)))
	}
	return s, nil
}

// stop ends the servers and deletes the folder.
func (s *servers) stop(ctx context.Context) error {
	return errors.Join(s.stopRedis(), s.postgres.stop(ctx), os.RemoveAll(s.folder))
}

func (s *servers) stopRedis() error {
	if s.redis == nil {
		return nil
	}
	err := s.redis.stop()
	s.redis = nil
	return err
}

// resetStore gives a task its empty store.
func (s *servers) resetStore(ctx context.Context, v wire.Variant, task *wire.Task) (err error) {
	if err := s.stopRedis(); err != nil {
		return err
	}
	if !v.Redis {
		return s.postgres.resetDatabases(ctx, task)
	}
	if s.redis, err = startRedis(ctx, s.folder); err != nil {
		return err
	}
	task.Redis = s.redis.socket()
	return nil
}

// processorTime is what the servers have used, in seconds.
func (s *servers) processorTime() float64 {
	total := preciseProcessorTime(s.postgres.server.Info().PID)
	if s.redis != nil {
		total += processorTime(s.redis.cmd.Process.Pid)
	}
	return total
}

// settings are those of all servers.
func (s *servers) settings(ctx context.Context) (map[string]string, error) {
	out, err := s.postgres.settings(ctx)
	if err != nil {
		return nil, err
	}
	if version := redisVersion(ctx); version != "" {
		out["Redis version"] = version
		for options := redisOptions(); len(options) > 1; options = options[2:] {
			out["Redis "+strings.TrimPrefix(options[0], "--")] = options[1]
		}
	}
	return out, nil
}
