package worker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// A certain mistake must not reach production. But one that is there already must neither take its pipeline out of service, nor block an
// urgent fix of something else:
//
//	--dry-run  refuses every mistake
//	a start    leaves out a wrong pipeline that the database has never seen, and runs a known one
//	a reload   refuses the mistakes that the worker's files do not have yet
//
// The status fails for as long as a worker has a file with a mistake.

// noteMistakes records the mistakes of a file. name is that of its pipeline, or else its path.
func (l *Loading) noteMistakes(name string, mistakes []workconfig.Mistake) {
	if len(mistakes) > 0 {
		l.mistakes[name] = mistakes
	}
	if l.flags.DryRun {
		for _, m := range mistakes {
			l.errs = append(l.errs, &m.FileError)
		}
	}
}

// refuseNewMistakes is for a reload. A pipeline that the start has left out stays so until all its mistakes are corrected.
func (l *Loading) refuseNewMistakes(old *setup) {
	for _, name := range slices.Sorted(maps.Keys(l.mistakes)) {
		for _, m := range l.mistakes[name] {
			if !m.IsAmong(old.mistakes[name]) {
				l.errs = append(l.errs, &m.FileError)
			}
		}
		if slices.Contains(old.leftOut, name) {
			l.leaveOut(name)
		}
	}
}

func (s *setup) leaveOut(pipeline string) {
	s.pipelines = slices.DeleteFunc(s.pipelines, func(f *pipelinefile.File) bool { return f.Name == pipeline })
	s.leftOut = append(s.leftOut, pipeline)
	delete(s.versions, pipeline)
}

// leaveOutNewMistakes is for a start. It fails if that leaves nothing to do, and no reload can change that.
func (r *workRun) leaveOutNewMistakes(ctx context.Context, st *store.Store, config *setup) error {
	for _, file := range slices.Clone(config.pipelines) {
		if len(config.mistakes[file.Name]) == 0 {
			continue
		}
		known, err := wasServed(ctx, st, file.Name)
		if err != nil && !isNodeDown(ctx, pgdb.Of(st), err) {
			return err
		}
		if err == nil && !known {
			config.leaveOut(file.Name)
		}
	}
	if len(config.leftOut) > 0 && len(config.kindNames()) == 0 && !r.flags.Reload {
		return errors.New(strings.Join(config.mistakeLines(), "\n"))
	}
	r.printMistakes(config)
	return nil
}

// wasServed reports whether the database knows a pipeline. One that no schedule can hold has only the setting of [keepAllLogs].
func wasServed(ctx context.Context, st *store.Store, pipeline string) (bool, error) {
	if _, err := schedule.ForStore(st, nil).Get(ctx, pipeline); !errors.Is(err, schedule.ErrNotFound) {
		return err == nil, err
	}
	settings, err := queues.ReadSettings(ctx, pgdb.Of(st), []string{pipeline})
	return settings[pipeline].KeepLogs != "", err
}

// mistakeLines describes each mistake, and what the worker does about it.
func (s *setup) mistakeLines() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(s.mistakes)) {
		outcome := "the file runs as it is until you correct that"
		if slices.Contains(s.leftOut, name) {
			outcome = "the pipeline " + name + " does not run until you correct that"
		}
		for _, m := range s.mistakes[name] {
			lines = append(lines, human.OneLine(m.Error(), maxLineBytes)+"; "+outcome)
		}
	}
	return lines
}

func (r *workRun) printMistakes(config *setup) {
	for _, line := range config.mistakeLines() {
		r.Hint("error: %s", line)
	}
}

// checkNoneLeftOut returns the error of a worker that was to finish all work, but has left out pipelines.
func (s *setup) checkNoneLeftOut() error {
	if len(s.leftOut) == 0 {
		return nil
	}
	return fmt.Errorf("left out for their mistakes: %s", human.OneLine(strings.Join(s.leftOut, ", "), 500))
}
