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
	earlier, err := r.record.Steps[s.Name].Rows(ctx, r.db)
	if err != nil || len(earlier) == 0 {
		return err
	}
	seen := rerun.Siblings{}
	for _, row := range rows {
		old := earlier[seen.Next(row.Kind, row.Args)]
		if isWhole(s, old) {
			*row = treedoc.Job{Kind: row.Kind, Key: row.Key, Args: row.Args, Queue: row.Queue, Meta: rerun.Reuse(old.Done)}
			continue
		}
		for _, step := range row.Children {
			if stands(s.Inner(*step.Key), old.Steps) {
				meta := rerun.Reuse(old.Steps[step.Kind])
				maps.Copy(meta, step.Meta)
				step.Meta = meta
			}
		}
	}
	return nil
}

// isWhole reports whether a row has completed, and lacks no step that the file has gained since. An operator's result stands for all steps.
func isWhole(s *workconfig.Step, row rerun.Row) bool {
	lacksStep := slices.ContainsFunc(s.Steps, func(inner *workconfig.Step) bool {
		_, hasFinished := row.Steps[inner.Kind.Name]
		return !hasFinished
	})
	return row.Decided || row.Done != 0 && !lacksStep
}

// stands reports whether an inner step, and all those before it, are among the completed jobs of a row.
func stands(s *workconfig.Step, completed map[string]tree.ID) bool {
	return completed[s.Kind.Name] != 0 && !slices.ContainsFunc(s.Job.After, func(name string) bool { return !stands(s.Outer.Inner(name), completed) })
}
