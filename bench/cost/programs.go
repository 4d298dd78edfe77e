package cost

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// trueProgram does nothing. It is found in the PATH once, since it is not in /bin everywhere.
const trueProgram = "true"

// coppiceWork runs each job as a program. The time runs from the first claim to the last outcome.
func coppiceWork(t *trial) {
	leaves("coppice.history WHERE state = 'completed' AND attempt = 1")(t)
	t.timePrograms(func(ctx context.Context, program string) (took time.Duration, err error) {
		err = runCommand(exec.CommandContext(ctx, t.task.Tools[wire.Command], "work", "--until-idle",
			"--database-url", t.task.Database+"&pool_max_conns="+strconv.Itoa(Connections),
			"--kind", item{}.Kind(), "--concurrency", strconv.Itoa(slots), "--", program))
		if err == nil {
			err = t.pool.QueryRow(ctx, "SELECT max(finished_at) - min(started_at) FROM coppice.history").Scan(&took)
		}
		return took, err
	})
}

// xargs starts as many programs, without a queue.
func xargs(t *trial) {
	t.load = nothing
	t.timePrograms(func(ctx context.Context, program string) (time.Duration, error) {
		cmd := exec.CommandContext(ctx, "xargs", "-n", "1", "-P", strconv.Itoa(slots), program)
		cmd.Stdin = strings.NewReader(strings.Repeat("x\n", t.jobs))
		began := time.Now()
		err := runCommand(cmd)
		return time.Since(began), err
	})
}

// timePrograms makes run the measured part.
func (t *trial) timePrograms(run func(ctx context.Context, program string) (took time.Duration, err error)) {
	t.measure = func(ctx context.Context) (figures *wire.Figures, err error) {
		program, err := exec.LookPath(trueProgram)
		if err != nil {
			return nil, err
		}
		err = t.measured(ctx, func(ctx context.Context) error {
			took, err := run(ctx, program)
			figures = rate(t.jobs, took)
			return err
		})
		return figures, err
	}
}

func runCommand(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%.1500s", cmd.Path, err, out)
	}
	return nil
}
