package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// diagnosis is the output of "doctor --json".
type diagnosis struct {
	Healthy  bool             `json:"healthy"` // no invariant is broken
	At       time.Time        `json:"at"`      // by the database's clock
	Checked  int              `json:"checked"` // invariants
	Findings []findingJSON    `json:"findings"`
	Repaired []store.Repaired `json:"repaired"` // with --repair: what was mended before; the findings are what is left
	Notes    []string         `json:"notes"`    // no damage, but worth a look
}

type findingJSON struct {
	Invariant store.Invariant `json:"invariant"`
	Rule      string          `json:"rule"`
	Total     int64           `json:"total"`
	Rows      []offenderJSON  `json:"rows"` // the first of them
}

type offenderJSON struct {
	Job    tree.ID `json:"job"`
	Tree   tree.ID `json:"tree,omitempty"`
	Detail string  `json:"detail"`
}

func (a *App) doctor(g *globals) *cobra.Command {
	var (
		asJSON, repair, yes bool
		opts                store.CheckOptions
		by                  store.By
	)
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Say what keeps work from being done, and find and mend damage",
		Long: `Check every job, dead letter and result against the invariants that Coppice keeps: counters that match the
children, no finalizer that waits for nothing or runs too early, no job in two places. It looks at one
snapshot and may be run while workers work; it costs a few passes over the live tables, and changes nothing.

The exit code is 1 if anything is broken, and each finding names the rule and the jobs. Damage means a bug, or
that somebody changed the tables by hand: please report it with the output of --json.

With --repair it shows the damage, asks, and mends what can be derived from the rest: counters are counted anew,
finalizers wait or go on as these then say, live jobs whose parent is gone become roots. Nobody can write
meanwhile. What it cannot know it leaves, such as which of two places a job belongs in. The audit has what it did.

Notes are no damage, and still keep work from being done: workers that have gone silent, paused queues, held jobs,
open circuits, due jobs that no worker takes, trees that dead letters stall, a server that only reads, no reaper,
transactions that somebody left open, and sequences that were left behind when the tables were copied.`,
		Example: `  coppice doctor
  coppice doctor --repair --why "a DELETE by hand"
  coppice doctor --history --rows 1000 --json`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if opts.Rows < 1 || opts.Rows > store.MaxCheckRows {
				return usage(cmd, "--rows: %d is outside 1 to %d", opts.Rows, store.MaxCheckRows)
			}
			db, st, err := a.open(ctx, g)
			if err != nil {
				return err
			}
			defer db.close(ctx)
			locks, blocked, err := lockNotes(ctx, db)
			if err != nil {
				return err
			}
			if blocked { // the check waits for it
				fmt.Fprintln(a.Err, strings.Join(locks, "\n"))
			}
			report, err := st.Check(ctx, opts)
			if err != nil {
				return err
			}
			var mended []store.Repaired
			if repair && !report.OK() {
				if err := a.confirm(cmd, yes, shown(report).String()+"What can be derived is mended; nobody can write meanwhile."); err != nil {
					return err
				}
				if mended, err = st.Repair(ctx, by); err != nil {
					return err
				}
				if report, err = st.Check(ctx, opts); err != nil {
					return err
				}
			}
			notes, err := notes(ctx, st, report.At)
			if err != nil {
				return err
			}
			snapshots, err := snapshotNotes(ctx, db, cmp.Or(a.oldSnapshot, oldSnapshot))
			if err != nil {
				return err
			}
			notes = slices.Insert(notes, 0, slices.Concat(locks, snapshots)...)
			if db.onlyReads(ctx) {
				notes = append([]string{"nothing can be written: " + onlyReads}, notes...)
			}
			if asJSON {
				err = a.writeJSON(diagnose(report, mended, notes))
			} else {
				err = a.writeDiagnosis(report, mended, notes)
			}
			if err == nil && !report.OK() {
				err = errAnswered
			}
			return err
		},
	}
	cmd.Flags().IntVar(&opts.Rows, "rows", store.DefaultCheckRows, "name at most so many jobs for each broken rule")
	cmd.Flags().BoolVar(&opts.History, "history", false, "also look for jobs that are in the history twice, which reads all of it")
	cmd.Flags().BoolVar(&repair, "repair", false, "mend what can be derived, after showing it")
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) writeDiagnosis(r store.Report, mended []store.Repaired, notes []string) error {
	var b strings.Builder
	for _, m := range mended {
		fmt.Fprintf(&b, "%s %s, %s\n", a.paint(a.OutTerminal, green, "mended:"), m.Invariant, plural(m.Rows, "row", "rows"))
	}
	if r.OK() {
		fmt.Fprintf(&b, "%s all %d invariants hold\n", a.paint(a.OutTerminal, green, "healthy:"), r.Checked)
	} else {
		fmt.Fprintf(&b, "%s %s", a.paint(a.OutTerminal, red, "damaged:"), shown(r))
	}
	for _, n := range notes {
		fmt.Fprintf(&b, "%s %s\n", a.paint(a.OutTerminal, yellow, "note:"), n)
	}
	_, err := fmt.Fprint(a.Out, b.String())
	return err
}

// shown is the report for people: its details quote names that programs chose.
func shown(r store.Report) store.Report {
	r.Findings = slices.Clone(r.Findings)
	for i, f := range r.Findings {
		r.Findings[i].Rows = slices.Clone(f.Rows)
		for k, o := range f.Rows {
			r.Findings[i].Rows[k].Detail = oneLine(o.Detail, 2_000)
		}
	}
	return r
}

func diagnose(r store.Report, mended []store.Repaired, notes []string) diagnosis {
	d := diagnosis{
		Healthy: r.OK(), At: r.At, Checked: r.Checked, Findings: []findingJSON{}, Repaired: append([]store.Repaired{}, mended...), Notes: notes,
	}
	for _, f := range r.Findings {
		finding := findingJSON{Invariant: f.Invariant, Rule: f.Rule, Total: f.Total, Rows: []offenderJSON{}}
		for _, o := range f.Rows {
			finding.Rows = append(finding.Rows, offenderJSON{o.Job, o.RootID, o.Detail})
		}
		d.Findings = append(d.Findings, finding)
	}
	return d
}
