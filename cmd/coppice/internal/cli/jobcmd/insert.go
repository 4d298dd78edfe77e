package jobcmd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// insertFlags are the flags of every command that inserts jobs.
type insertFlags struct {
	dryRun bool
	params []string // of a pipeline file
	wait   waitFlags
	tenant app.Tenant
}

func addInsertFlags(a *app.App, cmd *cobra.Command, f *insertFlags) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "check the input and show it as JSON, without connecting")
	app.AddAllowFlag(cmd.Flags(), &a.Flags.Allow, app.AllowHelp)
	f.tenant.Declare(cmd)
	f.wait.declare(cmd)
	a.AddJSONFlag(cmd)
}

// insertFile inserts the document in a file.
func insertFile(a *app.App, cmd *cobra.Command, name string, f *insertFlags) error {
	if err := f.wait.check(cmd); err != nil {
		return err
	}
	a.LimitHeap(app.LargeHeap)
	doc, err := readDocument(cmd, name, f.params)
	if err != nil {
		return app.Usage(cmd, "%v", err)
	}
	if doc.note != "" {
		a.Hint("note: %s", doc.note)
	}
	if err := a.ConfirmFile(cmd, doc.warnings, doc.asks && !f.dryRun); err != nil {
		return err
	}
	return insertDocument(a, cmd, doc, f)
}

func insertDocument(a *app.App, cmd *cobra.Command, doc *Document, f *insertFlags) error {
	ctx := cmd.Context()
	if f.dryRun && !a.Flags.Strict {
		if doc.namesPeriod && !a.Flags.JSON {
			defer a.Hint("note: to also compare the run with the other runs of its period, add --strict")
		}
		return writeDryRun(a, doc)
	}
	st, err := a.OpenTenant(ctx, &f.tenant, nil)
	if err != nil {
		return err
	}
	if err := a.PlaintextGuard().CheckPlan(ctx, st, doc.plan); err != nil {
		return err
	}
	options := enqueue.Options{Strict: a.Flags.Strict, Allow: a.Flags.Allow, Actor: app.DefaultActor()}
	if f.dryRun {
		if _, err := enqueue.Preview(ctx, pgdb.Of(st), doc.plan, options); err != nil {
			return err
		}
		return writeDryRun(a, doc)
	}
	var earlier tree.ID
	var jobs []enqueue.Inserted
	var findings enqueue.Findings
	if caller, ok := callerOf(doc, f.params); ok {
		earlier, jobs, findings, err = enqueue.InsertFor(ctx, pgdb.Of(st), caller, doc.plan, options)
	} else {
		jobs, findings, err = enqueue.InsertWith(ctx, pgdb.Of(st), doc.plan, options)
	}
	a.WarnOfFindings(findings.All())
	if earlier != 0 && err == nil {
		a.Hint("an earlier attempt of this job has inserted tree %d, so nothing was inserted", earlier)
		if f.wait.enabled {
			return waitForTree(ctx, a, st, &f.wait, earlier)
		}
		return writeInserts(a, view.Inserts{Jobs: []view.Insert{{ID: earlier, IDs: []tree.ID{earlier}, Duplicate: true}}}, false)
	}
	if held, ok := errors.AsType[*storetype.DuplicateError](err); ok {
		return doc.errorAt(held.Path, "dedup_key", view.KeyHolder(held.ID, held.Completed)+" holds the key, so nothing was inserted"+
			app.TextIf(held.Stalled, stalledHolder(held.ID)))
	} else if err != nil {
		if mayHaveCommitted(ctx, err) {
			a.Hint("warning: the database did not answer, so the insert may or may not have been committed; "+
				"before you repeat it, check with: coppice job search --kind %s", shell.Quote(doc.plan.Specs[0].Kind))
		}
		return err
	}
	_ = st.Notify(ctx, doc.plan.Queues()) // workers also poll
	inserts := view.NewInserts(doc.plan, jobs).WithFindings(findings)
	describeInserts(a, inserts)
	if !f.wait.enabled {
		err = writeInserts(a, inserts, doc.IsList)
	}
	var specs []tree.Spec
	for i, job := range jobs {
		if !job.Skipped && !job.Duplicate {
			specs = append(specs, doc.plan.Specs[i])
		}
	}
	noteUnserved(ctx, a, st, specs)
	if !f.wait.enabled {
		return err
	}
	if doc.IsList {
		return waitForList(ctx, a, st, &f.wait, view.List(inserts.Jobs, func(in view.Insert) tree.ID { return in.ID }))
	}
	return waitForTree(ctx, a, st, &f.wait, inserts.Jobs[0].ID)
}

// callerOf returns the job whose program runs this command, if it inserts the run of a pipeline file. The request leaves out the steps and
// the defaults, because the file may be corrected between two attempts, and a day may pass.
func callerOf(doc *Document, params []string) (enqueue.Caller, bool) {
	job, jobErr := input.ID(os.Getenv("COPPICE_JOB_ID"))
	root, rootErr := input.ID(os.Getenv("COPPICE_ROOT_ID"))
	request := sha256.Sum256(fmt.Appendf(nil, "%q %q", doc.plan.Specs[0].Kind, slices.Sorted(slices.Values(params))))
	isStep := jobErr == nil && rootErr == nil
	return enqueue.Caller{Job: tree.ID(job), Root: tree.ID(root), Request: hex.EncodeToString(request[:8])}, isStep && workconfig.IsPipeline(doc.Source)
}

func writeDryRun(a *app.App, doc *Document) error {
	if a.Flags.JSON {
		return a.WriteJSON(view.InsertDryRun{DryRun: true, Jobs: len(doc.plan.Specs), Document: doc.JSON, Warnings: doc.warnings})
	}
	defer fmt.Fprintf(a.Err, "dry run: %s would be inserted\n", human.Plural(len(doc.plan.Specs), "job"))
	return a.WriteJSON(doc.JSON)
}

// mayHaveCommitted reports whether a write that failed may have taken effect, because its answer was lost.
func mayHaveCommitted(ctx context.Context, err error) bool {
	return !app.HasType[*pgconn.ConnectError](err) && !pgdb.IsServerResponse(err) && (store.IsBroken(err) || ctx.Err() != nil)
}

// writeInserts prints the ID of each root.
func writeInserts(a *app.App, inserts view.Inserts, isList bool) error {
	switch {
	case a.Flags.JSON && isList:
		return a.WriteJSON(inserts)
	case a.Flags.JSON:
		return a.WriteJSON(inserts.Jobs[0])
	}
	return a.WriteLines(view.List(inserts.Jobs, func(in view.Insert) string { return in.ID.String() }))
}

func stalledHolder(id tree.ID) string {
	return fmt.Sprintf("; its tree is stalled: see coppice job explain %d", id)
}

// maxInsertNotes limits the lines about duplicates, and those about workers.
const maxInsertNotes = 10

// describeInserts says on stderr what was inserted, and what was not.
func describeInserts(a *app.App, inserts view.Inserts) {
	total, duplicates := 0, 0
	for _, in := range inserts.Jobs {
		if total += len(in.IDs); !in.Duplicate {
			continue
		}
		if duplicates++; duplicates > maxInsertNotes {
			continue
		}
		text := fmt.Sprintf("duplicate: %s holds the dedup key", view.KeyHolder(in.ID, in.Completed))
		switch {
		case in.Replaced:
			text += "; its definition was replaced"
		case in.Closing:
			text += "; it is ending, and then frees the key"
		case in.Stalled:
			text += stalledHolder(in.ID)
		}
		a.Hint("%s", text)
	}
	text := "inserted " + human.Plural(inserts.Inserted, "job")
	if root := inserts.Jobs[0]; len(inserts.Jobs) == 1 && !root.Duplicate {
		text = fmt.Sprintf("inserted job %d", root.ID)
		if total > 1 {
			text = fmt.Sprintf("inserted tree %d with %s", root.ID, human.Plural(root.Inserted, "job"))
		}
	}
	if omitted := total - inserts.Inserted; omitted > 0 {
		text += fmt.Sprintf("; omitted %s because of dedup keys", human.Count(omitted))
	}
	if total > 1 || duplicates == 0 {
		fmt.Fprintln(a.Err, text)
	}
}

// noteUnserved says on stderr which of the jobs no live worker can run. It uses only their Queue, Kind and Finalizes.
func noteUnserved(ctx context.Context, a *app.App, st *store.Store, specs []tree.Spec) {
	workers, err := st.Workers(ctx, 0, store.MaxPage)
	if err != nil || len(workers) == store.MaxPage { // a hint must not fail the command
		return
	}
	type need struct {
		queue, kind string
		finalizes   bool
	}
	var notes []string
	seen := map[need]bool{}
	for i := 0; i < len(specs) && len(notes) < maxInsertNotes; i++ {
		s := &specs[i]
		n := need{s.Queue, s.Kind, s.Finalizes}
		if seen[n] || s.Kind == tree.SignalKind || s.Kind == tree.GroupKind {
			continue
		}
		seen[n] = true
		if note := unservedNote(workers, s); note != "" && !slices.Contains(notes, note) {
			notes = append(notes, note)
			fmt.Fprintln(a.Err, "note:", human.Sanitize(note))
		}
	}
}

// unservedNote returns why none of the workers can run a job, or "" if one can.
func unservedNote(workers []store.WorkerRow, s *tree.Spec) string {
	var queues, kinds []string
	served := false
	for _, w := range workers {
		if w.Lease != store.LeaseHeld {
			continue
		}
		if queues = append(queues, w.Queues...); slices.Contains(w.Queues, s.Queue) {
			served, kinds = true, append(kinds, map[bool][]string{false: w.Kinds, true: w.Finalizes}[s.Finalizes]...)
		}
	}
	similar := func(name string, known []string) string {
		meant := input.Nearest(name, known)
		return app.TextIf(meant != "", fmt.Sprintf("; did you mean %q?", meant))
	}
	switch {
	case !served:
		return fmt.Sprintf("no running worker serves queue %q, so its jobs wait for one%s", s.Queue, similar(s.Queue, queues))
	case !slices.Contains(kinds, s.Kind):
		return fmt.Sprintf("no running worker of queue %q has a %s for kind %q, so its jobs wait for one%s",
			s.Queue, map[bool]string{false: "handler", true: "finalizer"}[s.Finalizes], s.Kind, similar(s.Kind, kinds))
	}
	return ""
}
