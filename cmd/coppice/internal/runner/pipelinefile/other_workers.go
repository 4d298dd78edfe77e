package pipelinefile

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/util/human"
)

// gateSettings returns what a worker needs to know about the file's handlers.
func (f *File) gateSettings() startgate.Settings {
	return startgate.Settings{Local: f.Local != nil, Pipeline: f.Name, Params: f.paramNames(), File: f}
}

func (f *File) paramNames() []string {
	return pgdb.Column(f.Params, func(p scheduletype.Param) string { return p.Name })
}

// isOthersChild reports whether a job belongs to another pipeline, which has a kind of the same name. Claims go by queue and kind,
// so a worker can get such a job if the pipelines share a queue.
func (f *File) isOthersChild(job *runner.Job, rootKind string) bool {
	owner := backlog.PipelineOf(rootKind)
	return owner != "" && owner != f.Name && f.hasKind(job.Kind)
}

// checkDeclared handles a run that has params which this version of the file lacks, and which its programs therefore would not get.
// It leaves the job to a worker whose file has more of the run's params. Without one, the job fails if its code reads such a param.
func (f *File) checkDeclared(ctx context.Context, job *runner.Job, stored map[string]string) error {
	lackedBy := func(declared []string) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(stored)), func(name string) bool { return slices.Contains(declared, name) })
	}
	lacked := lackedBy(f.paramNames())
	if len(lacked) == 0 {
		return nil
	}
	db := dbOf(job)
	others, err := lease.DeclaredParams(ctx, db, f.Name, job.Queue, job.Kind, job.Round > 0)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(others, func(declared []string) bool { return len(lackedBy(declared)) < len(lacked) }) {
		return startgate.ErrOtherWorker
	}
	for _, name := range lacked {
		if reader := f.readerOf(job.Kind, name); reader != "" {
			return engine.Fatal(confidential(job, fmt.Errorf("the run has the param %q, which %s may read, but the worker's file does not declare it; %s",
				name, reader, restoreParams)))
		}
	}
	const warning = "%s runs without %s, which the worker's file does not declare; to use the run's values, " +
		`add them to the file's "params", deploy it, and rerun the step`
	what := "the param " + pgdb.EscapeNonASCII(human.OneLine(strings.Join(lacked, " and the param "), 300))
	fmt.Fprintf(job.LogWriter(), "warning: "+warning+"\n", job.Kind, what)
	if db.Cipher().Encrypts() { // the names are part of the encrypted args
		what = "the params that its log names"
	}
	return attempt.Warn(ctx, db, job.ID, fmt.Sprintf(warning, job.Kind, what))
}

// readerOf returns the name of some code of a kind that reads a variable, or "" if there is none.
func (f *File) readerOf(kind, variable string) string {
	if s := f.stepOf(kind); s != nil {
		return s.ReaderOf(variable)
	}
	if f.OnFailure != nil && f.OnFailure.Kind.Name == kind {
		return f.OnFailure.ReaderOf(variable)
	}
	if i := slices.IndexFunc(f.Kinds, func(k *workconfig.Kind) bool { return k.Name == kind }); i >= 0 {
		return f.Kinds[i].ReaderOf(variable)
	}
	return ""
}
