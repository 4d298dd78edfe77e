package cost

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"time"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

// clientBatches is the case of a client's batch handler. The script's path is relative to the harness.
func clientBatches(name, language, tool, script string) Case {
	return Case{
		Name: name, Title: "The same in " + language + ", through `coppice serve`", Jobs: 20_000, Sleep: 2 * brief,
		Needs: []string{wire.Command, tool}, both: leaves("coppice.history WHERE state = 'completed' AND attempt = 1"),
		with: clientWorker(tool, script, 100), without: all(clientWorker(tool, script, 1), fewer(100)),
	}
}

// clientWorker runs a script, whose calls have up to size jobs. The time runs from the first claim to the last outcome.
func clientWorker(tool, script string, size int) setting {
	return func(t *trial) {
		t.measure = func(ctx context.Context) (*wire.Figures, error) {
			api, err := drive.ServeAPI(ctx, t.task)
			if err != nil {
				return nil, err
			}
			defer api.Close()
			worker := exec.CommandContext(ctx, t.task.Tools[tool], script, strconv.Itoa(size), fmt.Sprint(t.sleep.Seconds()), strconv.Itoa(t.jobs))
			worker.Env = api.ClientEnvironment()
			if err := t.measured(ctx, func(context.Context) error { return runCommand(worker) }); err != nil {
				return nil, err
			}
			var took time.Duration
			err = t.pool.QueryRow(ctx, "SELECT max(finished_at) - min(started_at) FROM coppice.history").Scan(&took)
			return rate(t.jobs, took), err
		}
	}
}
