package workcmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/external/pipelinefile"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
)

// warnOfForgottenWork compares the files with the stored definitions, before those are replaced. Once-only work is known by the names
// of its pipeline and step, so a backfill after a rename would do it again.
func (r *workRun) warnOfForgottenWork(ctx context.Context, db *pgdb.DB, files []*pipelinefile.File) error {
	stored, err := cluster.CallHome(ctx, db, func(home *pgdb.DB) ([]schedules.OncePipeline, error) {
		return schedules.OncePipelines(ctx, home)
	})
	for _, file := range files {
		for _, renamed := range renamedOnceSteps(file, stored) {
			r.Hint("warning: %s; once-only work is remembered by name, so a run for an earlier period would do it again", renamed)
		}
	}
	return err
}

// renamedOnceSteps describes what seems to have another name in a file than in the stored definitions.
func renamedOnceSteps(file *pipelinefile.File, stored []schedules.OncePipeline) (found []string) {
	isOnce := func(name string) bool { return file.Step(name) != nil && file.Step(name).Job.Once }
	if i := slices.IndexFunc(stored, func(p schedules.OncePipeline) bool { return p.Name == file.Name }); i >= 0 {
		before := stepsOf(file.Name, stored[i].Document)
		added := pgdb.Without(stepsOf(file.Name, file.Definition().Document), func(name string) bool { return slices.Contains(before, name) })
		gone := pgdb.Without(stored[i].Steps, func(name string) bool { return file.Step(name) != nil })
		if len(gone) == 0 || len(added) == 0 {
			return nil
		}
		return []string{fmt.Sprintf("in %s, %s seems to replace the once-only step %s", file.Name, strings.Join(added, " or "), strings.Join(gone, " or "))}
	}
	for _, old := range stored {
		path, _ := strconv.Unquote(old.Path)
		if (path == file.Path || slices.ContainsFunc(old.Steps, isOnce)) && !defines(path, old.Name) {
			found = append(found, fmt.Sprintf("%s seems to replace %s, which has the once-only step %s", file.Name, old.Name, strings.Join(old.Steps, " and ")))
		}
	}
	return found
}
