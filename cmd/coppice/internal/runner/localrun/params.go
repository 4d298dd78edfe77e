package localrun

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
)

// maxNamedRuns is how many unfinished runs with other params the command describes.
const maxNamedRuns = 3

// Resolve sets the values of the params from those of --param, and from the defaults at a time.
func (r *Run) Resolve(flags []string, now time.Time) error {
	given, err := params.ParseFlags(flags)
	if err == nil {
		r.NoteDates(given, now)
		r.Values, err = (&pipelinefile.File{Pipeline: r.Pipeline}).Resolve(given, now)
	}
	return err
}

// assignments returns NAME=VALUE for each param, sorted by name.
func assignments(values map[string]string) []string {
	return pgdb.Column(slices.Sorted(maps.Keys(values)), func(name string) string { return name + "=" + values[name] })
}

// ParamFlags returns the flags that give params their values.
func ParamFlags(values map[string]string) string {
	flag := func(name string) string { return "--param " + name + "=" + shell.Quote(values[name]) }
	return strings.Join(pgdb.Column(slices.Sorted(maps.Keys(values)), flag), " ")
}

func withParams(values map[string]string) string {
	if len(values) == 0 {
		return ""
	}
	return " (" + params.Format(values) + ")"
}

// isOtherRun reports whether no flag can make this invocation continue a run. A param keeps its value for a whole run, and the name of
// the pipeline is part of the kinds of its jobs.
func (r *Run) isOtherRun(rec *record) bool {
	return rec.Pipeline != r.Name || len(rec.Params.compare(r.params).changed) > 0
}

// withSameParams returns the candidates that the invocation could continue, and tells the user of the others.
func (r *Run) withSameParams(ctx context.Context, candidates []*candidate) (same []*candidate, err error) {
	var unfinished []*candidate
	for _, c := range candidates {
		switch {
		case !r.isOtherRun(c.record):
			same = append(same, c)
		case r.Continue == c.Tree:
			return nil, fmt.Errorf("tree %d %s", c.Tree, r.describeOther(ctx, c))
		case !c.Finished && (c.live || c.isLatest && c.root != nil):
			unfinished = append(unfinished, c)
		}
	}
	for _, c := range unfinished[:min(len(unfinished), maxNamedRuns)] {
		r.Note("tree %d is a separate, unfinished run: it %s", c.Tree, r.describeOther(ctx, c))
	}
	if len(unfinished) > maxNamedRuns {
		r.Note("other unfinished runs: %s", treesOf(unfinished[maxNamedRuns:]))
	}
	return same, nil
}

// describeOther says how a run differs from this one, and how to continue it.
func (r *Run) describeOther(ctx context.Context, c *candidate) string {
	switch c.Pipeline {
	case r.Name:
	case "":
		return "began before the file had a name; to continue it, remove the name"
	default:
		return fmt.Sprintf("began when the file had the name %s; to continue it, restore that name", c.Pipeline)
	}
	changed, values := c.Params.compare(r.params).changed, r.readableParams(ctx, c.root)
	maps.DeleteFunc(values, func(name, _ string) bool { return !slices.Contains(changed, name) })
	return fmt.Sprintf("has another value of %s; to continue it, give %s", strings.Join(changed, ", "), cmp.Or(ParamFlags(values), "its --param again"))
}

// readableParams returns the params of a root, or nil if it has expired, is hidden or needs other keys.
func (r *Run) readableParams(ctx context.Context, root *store.JobRow) map[string]string {
	hidden, err := browse.HiddenQueues(ctx, r.db)
	if err != nil || root == nil || slices.Contains(hidden, root.Queue) {
		return nil
	}
	args, _ := r.db.Cipher().Decrypt(payload.Args(root.Kind), root.Args)
	return params.FromArgs(args)
}

// recordParams adds the invocation's params to the record. One that the file has dropped stays, because completed steps have used it.
func (r *Run) recordParams() {
	rec := r.record
	if added := rec.Params.compare(r.params).added; len(added) > 0 && r.continues {
		r.Note("warning: tree %d began before the file declared %s; what it has completed does not run again", rec.Tree, strings.Join(added, ", "))
	}
	rec.Pipeline, rec.Params = r.Name, rec.Params.with(r.params)
}
