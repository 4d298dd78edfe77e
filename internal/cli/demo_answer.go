package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/examples/sourcestats"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// demoJSON is the output of "demo --json".
type demoJSON struct {
	Verified bool   `json:"verified"`          // a plain walk of the same files agrees
	Problem  string `json:"problem,omitempty"` // why not

	// Counted from the database.
	Tree       tree.ID `json:"tree"`
	Queue      string  `json:"queue"`
	Jobs       int64   `json:"jobs"`
	Completed  int64   `json:"completed"`
	Cancelled  int64   `json:"cancelled"`
	Dead       int64   `json:"dead"`       // at the peak of the outage, if there was one
	Live       int64   `json:"live"`       // not ended; 0 once the root has completed
	Finalizers int64   `json:"finalizers"` // of Completed

	StalledTrees int   `json:"stalled_trees"` // at the peak of the outage
	Restored     int64 `json:"restored"`      // dead letters that came back
	Reopened     int   `json:"reopened"`      // finalizers that had completed and came back

	Seconds       float64 `json:"seconds"`        // in all
	StartSeconds  float64 `json:"start_seconds"`  // until the database was there
	JobsSeconds   float64 `json:"jobs_seconds"`   // from the insert's end to the root's completion, without the next
	OutageSeconds float64 `json:"outage_seconds"` // from when nothing but the dead was left to when all were back
	WalkSeconds   float64 `json:"walk_seconds"`   // of the plain walk
	JobsPerSecond float64 `json:"jobs_per_second"`

	Report *sourcestats.Report `json:"report"` // null: the root has not completed
}

func (j *demoJSON) tallied(root tree.ID, queue string, t store.Tally) {
	j.Tree, j.Queue = root, queue
	j.Jobs, j.Completed, j.Cancelled, j.Finalizers = t.Jobs(), t.Completed, t.Cancelled, t.Finalizers
	j.Live, j.Dead = t.Live, max(j.Dead, t.Dead)
}

// answer writes what came out, and tidies up.
func (d *demo) answer(ctx context.Context, report sourcestats.Report) error {
	completed := report.Folders > 0 // the root at least
	if completed {
		if d.said.Report = &report; d.resume == 0 && d.said.JobsSeconds > 0 {
			d.said.JobsPerSecond = float64(d.said.Jobs) / d.said.JobsSeconds
		}
		if err := d.store.ForgetQueue(ctx, d.queue); err != nil {
			return err
		}
	}
	if d.asJSON {
		return d.app.writeJSON(d.said)
	}
	if old := d.unfinished(ctx); len(old) > 0 {
		heading := plural(len(old), "earlier demo is unfinished. To continue it:", "earlier demos are unfinished. To continue the latest:")
		d.suggest(d.app.Err, heading, resumeArgs(old[0]))
	}
	if !completed {
		return nil // the error says it all
	}
	fmt.Fprintln(d.app.Out)
	if err := report.Text(d.app.Out); err != nil {
		return err
	}
	id := d.root.String()
	d.suggest(d.app.Out, "\nTo explore the finished tree:", []string{"tree", "show", id}, []string{"job", "show", id}, []string{"tree", "list", "--finished"})
	fmt.Fprintln(d.app.Out)
	return d.app.writeFacts(d.facts()...)
}

func (d *demo) facts() []fact {
	j := d.said
	seconds := func(s float64) string { return duration(time.Duration(s * float64(time.Second))) }
	rate := ""
	if j.JobsPerSecond > 0 && j.Jobs >= 1_000 { // fewer say nothing
		rate = fmt.Sprintf(" (%s per second)", count(int64(j.JobsPerSecond)))
	}
	took := fmt.Sprintf("%s in total\n%s to open the database\n%s to run the jobs%s\n",
		seconds(j.Seconds), seconds(j.StartSeconds), seconds(j.JobsSeconds), rate)
	outage := ""
	if j.Restored > 0 {
		took += seconds(j.OutageSeconds) + " to retry the dead letters\n"
		outage = fmt.Sprintf("%s failed, %s restored, %s reopened", plural(j.Dead, "job", "jobs"), count(j.Restored), plural(j.Reopened, "finalizer", "finalizers"))
	}
	took += seconds(j.WalkSeconds) + " to verify the totals"
	facts := []fact{
		{"jobs", fmt.Sprintf("%s completed (including %s), %s dead", count(j.Completed), plural(j.Finalizers, "finalizer", "finalizers"), count(d.tally.Dead))},
		{"outage", outage},
		{"time", took},
	}
	if j.Verified {
		facts = append(facts, fact{"totals", "match a direct count of the same files: " + d.app.paint(d.app.OutTerminal, green, "verified")})
	}
	return facts
}
