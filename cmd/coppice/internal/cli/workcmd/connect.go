package workcmd

import (
	"context"
	"log/slog"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
)

// Connect connects as "coppice work" does, and returns a runner whose programs inherit none of the connection's secrets.
func Connect(ctx context.Context, a *app.App, config *workconfig.Config, logger *slog.Logger, showStderr bool) (*program.Runner, error) {
	r := &workRun{App: a, logger: logger}
	if err := r.connectForJobs(ctx); err != nil {
		return nil, err
	}
	return r.newPrograms(&setup{Config: config}, showStderr)
}
