package ops

import (
	"context"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
)

// AddJobWarnings adds the warnings that workers have recorded for a job.
func (s *Session) AddJobWarnings(ctx context.Context, job *view.Job) (err error) {
	job.Warnings, err = attempt.JobWarnings(ctx, s.db(), job.Tree, job.ID)
	return err
}
