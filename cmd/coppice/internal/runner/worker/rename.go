package worker

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// noticeRenames looks for new pipelines that replace paused ones, before their schedules are declared. It keeps their pause, or
// warns if a pipeline only looks alike. previous is nil at a start.
func (r *workRun) noticeRenames(ctx context.Context, db *pgdb.DB, config, previous *setup, declared []schedule.Definition) error {
	if len(declared) == 0 {
		return nil
	}
	nameOf := func(f *pipelinefile.File) string { return f.Name }
	var before []string
	if previous != nil {
		before = pgdb.Column(previous.pipelines, nameOf)
	}
	paused, err := cluster.CallHome(ctx, db, func(home *pgdb.DB) ([]schedules.PausedPipeline, error) {
		return schedules.PausedPipelines(ctx, home, pgdb.Column(config.pipelines, nameOf), before)
	})
	for _, old := range paused {
		// Unrelated pipelines often have the same steps and cron expression, so those stop one only if the other is leaving right now.
		leaving := slices.Contains(before, old.Name) || (previous == nil && old.JustLeft)
		for _, file := range successorsOf(old, config.pipelines) {
			if i := slices.IndexFunc(declared, func(d schedule.Definition) bool { return d.Name == file.Name }); i >= 0 && err == nil {
				sameFile := strconv.QuoteToASCII(file.Path) == old.Path || slices.Contains(old.Digests, file.Digest)
				err = r.succeed(ctx, db, declared[i], old, sameFile || leaving)
			}
		}
	}
	if err != nil && isNodeDown(ctx, db, err) {
		r.Hint("warning: a pipeline that was renamed may have lost its pause: %v", err)
		return nil
	}
	return err
}

// successorsOf returns the files that seem to be a pipeline under a new name. That is the file at its path, if they share a step.
// Failing that, it is any file with its content, or in its folder with its steps and its cron expression.
func successorsOf(old schedules.PausedPipeline, files []*pipelinefile.File) (found []*pipelinefile.File) {
	if len(old.Successors) == 0 {
		return nil
	}
	path, _ := strconv.Unquote(old.Path)
	if defines(path, old.Name) { // the file is still there, for another worker
		return nil
	}
	oldSteps := stepsOf(old.Name, old.Document)
	for _, file := range files {
		if !slices.Contains(old.Successors, file.Name) {
			continue
		}
		def := file.Definition()
		steps := stepsOf(file.Name, def.Document)
		if file.Path == path && slices.ContainsFunc(steps, func(step string) bool { return slices.Contains(oldSteps, step) }) {
			return []*pipelinefile.File{file}
		}
		nearby := path == "" || filepath.Dir(path) == filepath.Dir(file.Path)
		if slices.Contains(old.Digests, file.Digest) || (nearby && def.Cron == old.Cron && slices.Equal(steps, oldSteps)) {
			found = append(found, file)
		}
	}
	return found
}

// stepsOf returns the sorted names of the steps in the tree of a pipeline.
func stepsOf(pipeline string, document []byte) (steps []string) {
	root, err := treedoc.Parse(document)
	if err != nil { // a later release wrote it
		return nil
	}
	for _, job := range root.All() {
		if step, ok := strings.CutPrefix(job.Kind, pipeline+":"); ok && job != root {
			steps = append(steps, step)
		}
	}
	slices.Sort(steps)
	return slices.Compact(steps)
}

// succeed gives a pipeline the pauses of the one that it replaces, or warns that it lacks them.
func (r *workRun) succeed(ctx context.Context, db *pgdb.DB, def schedule.Definition, old schedules.PausedPipeline, keepPause bool) error {
	prepared, err := schedules.Prepare(def, db.Cipher(), true)
	if err != nil {
		return err
	}
	by := storetype.By{Actor: actor, Reason: "it replaces " + old.Name + ", which was paused"}
	if old.Note != "" {
		by.Reason += ": " + tree.CleanText(old.Note, 500)
	}
	if keepPause && old.QueuePaused {
		_, err = gather(ctx, db, nil, func(node *pgdb.DB) ([]struct{}, error) {
			_, pauseErr := queues.Pause(ctx, node, def.Name, by)
			return nil, pauseErr
		})
		if err != nil {
			return err
		}
	}
	_, err = cluster.CallHome(ctx, db, func(home *pgdb.DB) (struct{}, error) {
		return struct{}{}, schedules.Succeed(ctx, home, prepared, old, keepPause, by)
	})
	for noun, paused := range map[string]bool{"schedule": old.SchedulePaused, "queue": old.QueuePaused} {
		switch {
		case err != nil, !paused:
		case keepPause:
			r.Hint("warning: %s seems to replace %s, whose %s is paused, so it is paused too; to start it, run %s",
				def.Name, old.Name, noun, r.Command(noun, "resume", def.Name))
		default:
			r.Hint("warning: %s seems to replace %s, whose %s is paused, but a new name does not keep a pause; to stop it, run %s",
				def.Name, old.Name, noun, r.Command(noun, "pause", def.Name))
		}
	}
	return err
}

// defines reports whether a regular file on this machine has a pipeline with a name.
func defines(path, pipeline string) bool {
	if !workconfig.IsPipeline(path) {
		return false
	}
	file, err := pipelinefile.Read(path)
	return err == nil && file.Name == pipeline
}
