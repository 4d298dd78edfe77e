package pipelinefile

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/util/headline"
)

func isOptional(s *workconfig.Step) bool { return s.Optional }

// checkRows fails an optional step whose rows have ended, if it lacks more of them than it tolerates. The job says whether the step is
// optional, because the file may have changed since the run began.
func checkRows(ctx context.Context, s *workconfig.Step, job *runner.Job, kids *engine.Children) error {
	if kids == nil || s.Each == nil || job.Meta()[reserved.Optional] == "" {
		return nil
	}
	lacking := kids.Total() - kids.Completed
	if lacking <= s.Job.Tolerate || float32(float64(lacking)/float64(kids.Total())) <= float32(s.Job.TolerateRatio) {
		return nil
	}
	var example string
	for row, err := range runner.DeadChildren(ctx, kids) {
		if err != nil {
			return err
		}
		example = fmt.Sprintf("; row %s: %s", row.Key, headline.Line(row.Error, 400))
		break
	}
	return engine.Fatal(fmt.Errorf("%d of %d rows did not complete%s", lacking, kids.Total(), example))
}
