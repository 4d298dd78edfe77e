package democmd

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/examples/sourcestats"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Result is the output of "demo --json". It is not in package view because it includes the example's report, and
// only this package may import an example.
type Result struct {
	Verified bool   `json:"verified"`          // a direct count of the same files agrees
	Problem  string `json:"problem,omitempty"` // why verification failed

	// Counted from the database.
	Tree       tree.ID `json:"tree"`
	Queue      string  `json:"queue"`
	Jobs       int64   `json:"jobs"`
	Completed  int64   `json:"completed"`
	Cancelled  int64   `json:"cancelled"`
	Dead       int64   `json:"dead"`       // at the peak of the outage, if there was one
	Live       int64   `json:"live"`       // unfinished; 0 once the root has completed
	Finalizers int64   `json:"finalizers"` // included in Completed

	StalledTrees int   `json:"stalled_trees"` // at the peak of the outage
	Restored     int64 `json:"restored"`      // dead letters restored
	Reopened     int   `json:"reopened"`      // completed finalizers that ran again

	Seconds       float64 `json:"seconds"`        // total
	StartSeconds  float64 `json:"start_seconds"`  // opening the database
	JobsSeconds   float64 `json:"jobs_seconds"`   // from the insert until the root completed, excluding OutageSeconds
	OutageSeconds float64 `json:"outage_seconds"` // from when only dead letters remained until all were restored
	WalkSeconds   float64 `json:"walk_seconds"`   // the direct count
	JobsPerSecond float64 `json:"jobs_per_second"`

	Report *sourcestats.Report `json:"report"` // null: the root has not completed
}

func (r *Result) setTally(root tree.ID, queue string, t store.Tally) {
	r.Tree, r.Queue = root, queue
	r.Jobs, r.Completed, r.Cancelled, r.Finalizers = t.Jobs(), t.Completed, t.Cancelled, t.Finalizers
	r.Live, r.Dead = t.Live, max(r.Dead, t.Dead)
}

// finish prints the result and removes the demo's queue.
func (d *demo) finish(ctx context.Context, report sourcestats.Report) error {
	completed := report.Folders > 0 // a completed tree has at least its root
	if completed {
		if d.result.Report = &report; d.resume == 0 && d.result.JobsSeconds > 0 {
			d.result.JobsPerSecond = float64(d.result.Jobs) / d.result.JobsSeconds
		}
		if err := queues.Remove(ctx, pgdb.Of(d.store), d.queue); err != nil {
			return err
		}
	}
	if d.app.Flags.JSON {
		return d.app.WriteJSON(d.result)
	}
	if old := d.unfinished(ctx); len(old) > 0 {
		heading := human.Inflect(len(old), "earlier demo is unfinished. To continue it:",
			"earlier demos are unfinished. To continue the latest:")
		d.suggest(d.app.Err, heading, resumeArgs(old[0]))
	}
	if !completed {
		return nil // the caller reports the error
	}
	fmt.Fprintln(d.app.Out)
	if err := report.Text(d.app.Out); err != nil {
		return err
	}
	id := d.root.String()
	d.suggest(d.app.Out, "\nTo explore the finished tree:", []string{"tree", "show", id},
		[]string{"job", "show", id}, []string{"tree", "list", "--finished"})
	fmt.Fprintln(d.app.Out)
	return d.app.WriteFields(d.fields()...)
}

func (d *demo) fields() []term.Field {
	r := d.result
	seconds := func(s float64) string { return human.Duration(time.Duration(s * float64(time.Second))) }
	rate := ""
	if r.JobsPerSecond > 0 && r.Jobs >= 1_000 { // the rate of a smaller run is meaningless
		rate = fmt.Sprintf(" (%s per second)", human.Count(int64(r.JobsPerSecond)))
	}
	took := fmt.Sprintf("%s in total\n%s to open the database\n%s to run the jobs%s\n",
		seconds(r.Seconds), seconds(r.StartSeconds), seconds(r.JobsSeconds), rate)
	outage := ""
	if r.Restored > 0 {
		took += seconds(r.OutageSeconds) + " to retry the dead letters\n"
		outage = fmt.Sprintf("%s failed, %s restored, %s reopened", human.Plural(r.Dead, "job"),
			human.Count(r.Restored), human.Plural(r.Reopened, "finalizer"))
	}
	took += seconds(r.WalkSeconds) + " to verify the totals"
	fields := []term.Field{
		{"jobs", fmt.Sprintf("%s completed (including %s), %s dead", human.Count(r.Completed),
			human.Plural(r.Finalizers, "finalizer"), human.Count(d.tally.Dead))},
		{"outage", outage},
		{"time", took},
	}
	if r.Verified {
		fields = append(fields, term.Field{"totals", "match a direct count of the same files: " + d.app.Paint(term.Green, "verified")})
	}
	return fields
}
