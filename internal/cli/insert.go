package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// insertFlags are the flags of every command that inserts jobs.
type insertFlags struct {
	dryRun bool
	wait   waitFlags
}

func (a *App) addInsertFlags(cmd *cobra.Command, f *insertFlags) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "check the input and show it as JSON, without connecting")
	f.wait.declare(cmd)
	a.addJSONFlag(cmd)
}

// insertFile inserts the document in a file.
func (a *App) insertFile(cmd *cobra.Command, name string, f *insertFlags) error {
	if err := f.wait.check(cmd); err != nil {
		return err
	}
	a.limitHeap(largeHeap)
	doc, err := readDocument(cmd, name)
	if err != nil {
		return usage(cmd, "%v", err)
	}
	return a.insertDocument(cmd, doc, f)
}

func (a *App) insertDocument(cmd *cobra.Command, doc *document, f *insertFlags) error {
	ctx := cmd.Context()
	if f.dryRun {
		if a.flags.json {
			return a.WriteJSON(view.InsertDryRun{DryRun: true, Jobs: len(doc.plan.Specs), Document: doc.json})
		}
		defer fmt.Fprintf(a.Err, "dry run: %s would be inserted\n", human.Plural(len(doc.plan.Specs), "job"))
		return a.WriteJSON(doc.json)
	}
	st, err := a.open(ctx)
	if err != nil {
		return err
	}
	a.warnOfPlaintext(ctx, st)
	jobs, err := st.Insert(ctx, doc.plan)
	if held, ok := errors.AsType[*store.DuplicateError](err); ok {
		return doc.errorAt(held.Path, "dedup_key", fmt.Sprintf("live job %d holds the key, so nothing was inserted", held.ID))
	} else if err != nil {
		if mayHaveCommitted(ctx, err) {
			a.hint("warning: the database did not answer, so the insert may or may not have been committed; "+
				"before you repeat it, check with: coppice job search --kind %s", shell.Quote(doc.plan.Specs[0].Kind))
		}
		return err
	}
	_ = st.Notify(ctx, doc.plan.Queues()) // workers also poll
	inserts := view.NewInserts(doc.plan, jobs)
	a.describeInserts(inserts)
	if !f.wait.enabled {
		err = a.writeInserts(inserts, doc.isList)
	}
	var specs []tree.Spec
	for i, job := range jobs {
		if !job.Skipped && !job.Duplicate {
			specs = append(specs, doc.plan.Specs[i])
		}
	}
	a.noteUnserved(ctx, st, specs)
	if !f.wait.enabled {
		return err
	}
	if doc.isList {
		return a.waitForList(ctx, st, &f.wait, view.List(inserts.Jobs, func(in view.Insert) tree.ID { return in.ID }))
	}
	return a.waitForTree(ctx, st, &f.wait, inserts.Jobs[0].ID)
}

// mayHaveCommitted reports whether a write that failed may have taken effect, because its answer was lost.
func mayHaveCommitted(ctx context.Context, err error) bool {
	return !hasType[*pgconn.ConnectError](err) && !pgdb.IsServerResponse(err) && (store.IsBroken(err) || ctx.Err() != nil)
}

// writeInserts prints the ID of each root.
func (a *App) writeInserts(inserts view.Inserts, isList bool) error {
	switch {
	case a.flags.json && isList:
		return a.WriteJSON(inserts)
	case a.flags.json:
		return a.WriteJSON(inserts.Jobs[0])
	}
	return a.WriteLines(view.List(inserts.Jobs, func(in view.Insert) string { return in.ID.String() }))
}

// maxInsertNotes limits the lines about duplicates, and those about workers.
const maxInsertNotes = 10

// describeInserts says on stderr what was inserted, and what was not.
func (a *App) describeInserts(inserts view.Inserts) {
	total, duplicates := 0, 0
	for _, in := range inserts.Jobs {
		if total += len(in.IDs); !in.Duplicate {
			continue
		}
		if duplicates++; duplicates > maxInsertNotes {
			continue
		}
		text := fmt.Sprintf("duplicate: live job %d holds the dedup key", in.ID)
		switch {
		case in.Replaced:
			text += "; its definition was replaced"
		case in.Closing:
			text += "; it is ending, and then frees the key"
		case in.Stalled:
			text += fmt.Sprintf("; its tree is stalled: see coppice job explain %d", in.ID)
		}
		a.hint("%s", text)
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
func (a *App) noteUnserved(ctx context.Context, st *store.Store, specs []tree.Spec) {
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
		if seen[n] || s.Kind == tree.SignalKind {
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
		return textIf(meant != "", fmt.Sprintf("; did you mean %q?", meant))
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
