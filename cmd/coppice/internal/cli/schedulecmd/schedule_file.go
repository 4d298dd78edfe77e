package schedulecmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/treedoc"
)

// readPipeline reads the pipeline file that --job names.
func (f *scheduleFlags) readPipeline(a *app.App, cmd *cobra.Command, path string) (err error) {
	if f.kind+f.queue+f.args != "" {
		return app.Usage(cmd, "--kind, --queue and --args cannot change a pipeline; edit %s instead", path)
	}
	if f.pipeline, err = pipelinefile.Read(path); err == nil {
		err = f.pipeline.CheckWith(nil)
	}
	if err != nil {
		return app.Usage(cmd, "--job: %v", err)
	}
	f.fileWarnings = f.pipeline.WarningsWith(nil)
	return a.ConfirmFile(cmd, f.fileWarnings, f.pipeline.AsksWith(nil) && !f.dryRun)
}

// fileHasSchedule reports whether --job names a pipeline file that says when it runs.
func (f *scheduleFlags) fileHasSchedule() bool {
	return f.pipeline != nil && f.pipeline.Schedule != nil
}

// applyPipeline gives a definition the tree and params of the pipeline file, and its schedule if it has one. If another kind of job
// replaces a pipeline, the params go with it.
func (f *scheduleFlags) applyPipeline(def *schedule.Definition) {
	if f.pipeline == nil {
		if f.form.Job != nil && isRun(def.Document) && !isRun(f.form.Job) {
			def.Params = nil
		}
		return
	}
	inFile := f.pipeline.Definition()
	inFile.Description = cmp.Or(inFile.Description, def.Description)
	switch {
	case f.fileHasSchedule():
		inFile.Name, inFile.Paused = def.Name, def.Paused
		*def = inFile
	case def.Document == nil: // the schedule is new
		def.ContinueOnFailure = inFile.ContinueOnFailure
	}
	if f.pipeline.Zone != "" {
		def.Zone = f.pipeline.Zone
	}
	def.Document, def.Params = inFile.Document, inFile.Params
	def.Description = inFile.Description
	def.StepDescriptions = inFile.StepDescriptions
}

// applyParams makes the values of --param the defaults of a definition. That of a date or time is its offset from the tick.
func (f *scheduleFlags) applyParams(def *schedule.Definition) error {
	def.Params = slices.Clone(def.Params)
	unknown := maps.Clone(f.defaults)
	var changed []scheduletype.Param
	for i, p := range def.Params {
		value, given := f.defaults[p.Name]
		switch {
		case !given:
			continue
		case !p.FromClock():
			p.Default = &value
		case value == "":
			return fmt.Errorf("invalid param %q: expected an offset from the tick, such as -1d", p.Name)
		case p.Time != "":
			p.Time = value
		default:
			p.Date = value
		}
		def.Params[i], changed = p, append(changed, p)
		delete(unknown, p.Name)
	}
	if len(unknown) > 0 {
		_, err := params.Resolve(def.Params, unknown, time.Time{}) // its error suggests a declared name
		return err
	}
	return params.Check(changed)
}

// isRun reports whether a document is the tree of a pipeline file.
func isRun(document []byte) bool {
	root, err := treedoc.Parse(document)
	return err == nil && strings.HasPrefix(root.Kind, params.RootKindPrefix)
}

// noteDeclaration says how a schedule relates to the one that the workers of its pipeline file declare.
func (f *scheduleFlags) noteDeclaration(a *app.App, name string) {
	switch {
	case !f.fileHasSchedule():
	case name == f.pipeline.Name:
		a.Hint("note: a worker that serves this file takes the schedule over, with the settings of the file")
	default:
		a.Hint("note: a worker that serves this file also declares the schedule %s, so both will start runs", f.pipeline.Name)
	}
}
