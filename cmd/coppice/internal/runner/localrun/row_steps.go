package localrun

import (
	"context"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// reuseRows marks what an earlier tree has done of the rows of a step with inner steps: whole rows, and the first steps of the others.
func (r *Run) reuseRows(ctx context.Context, s *workconfig.Step, rows []*treedoc.Job) error {
	work := r.record.Steps[s.Name].Work
	done, err := work.Outcomes(ctx, r.db)
	if err != nil || len(done) == 0 {
		return err
	}
	begun, err := work.PartialOutcomes(ctx, r.db)
	if err != nil {
		return err
	}
	seen := rerun.Siblings{}
	for _, row := range rows {
		fingerprint := seen.Next(row.Kind, row.Args)
		if id := done[fingerprint]; id != 0 {
			*row = treedoc.Job{Kind: row.Kind, Key: row.Key, Args: row.Args, Queue: row.Queue, Meta: rerun.Reuse(id)}
			continue
		}
		for _, step := range row.Children {
			if completed := begun[fingerprint]; stands(s.Inner(*step.Key), completed) {
				meta := rerun.Reuse(completed[step.Kind])
				maps.Copy(meta, step.Meta)
				step.Meta = meta
			}
		}
	}
	return nil
}

// stands reports whether an inner step, and all those before it, are among the completed jobs of a row.
func stands(s *workconfig.Step, completed map[string]tree.ID) bool {
	return completed[s.Kind.Name] != 0 && !slices.ContainsFunc(s.Job.After, func(name string) bool { return !stands(s.Outer.Inner(name), completed) })
}
