package workcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
)

// reportDryRun prints what --dry-run has found, apart from the errors and warnings that a start prints too.
func (l *loading) reportDryRun() error {
	a := l.flags.app
	v := l.view()
	if missing := slices.Concat(v.MissingVariables, v.MissingFiles); len(missing) > 0 {
		a.Hint("not checked: a start needs these variables or secret files, which are missing here: %s", human.Sanitize(strings.Join(missing, ", ")))
	}
	if !v.OK && !a.Flags.JSON {
		return nil
	}
	if len(v.Needs) > 0 && !a.Flags.JSON {
		fmt.Fprintln(a.Out, human.Sanitize(strings.Join(v.Needs, "\n")))
	}
	var parts []string
	describe := func(noun string, names []string) {
		if len(names) > 0 {
			parts = append(parts, fmt.Sprintf("%s (%s)", human.Plural(len(names), noun), human.OneLine(strings.Join(names, ", "), 200)))
		}
	}
	describe("pipeline", v.Pipelines)
	describe("kind", v.Kinds)
	return a.WriteResult(v, "dry run: no errors in %s; the database was not checked", cmp.Or(strings.Join(parts, " and "), "0 files"))
}

func (l *loading) view() view.WorkCheck {
	missing := func(noun string) []string {
		return append([]string{}, slices.Compact(slices.Sorted(slices.Values(l.missing[noun])))...)
	}
	v := view.WorkCheck{
		OK: len(l.errs) == 0, Files: append([]string{}, l.paths...), Pipelines: []string{}, Kinds: []string{}, Errors: []view.WorkCheckError{},
		Warnings: append([]string{}, l.warnings...), MissingVariables: missing("variable"), MissingFiles: missing("file"),
	}
	var pipelines []*workconfig.Pipeline
	for _, file := range l.pipelines {
		v.Pipelines = append(v.Pipelines, file.Name)
		pipelines = append(pipelines, file.Pipeline)
	}
	if l.flags.showNeeds && v.OK {
		v.Needs = workconfig.DescribeNextWaits(pipelines, time.Now())
	}
	for _, kind := range l.Kinds {
		v.Kinds = append(v.Kinds, kind.Name)
	}
	for _, e := range l.errs {
		v.Errors = append(v.Errors, view.WorkCheckError{File: e.File, Line: e.Line, Message: e.Problem})
	}
	return v
}
