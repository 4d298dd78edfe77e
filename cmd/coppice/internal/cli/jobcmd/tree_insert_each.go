package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// wakeTimeout bounds the wait for an import's last notifications. Workers also poll.
const wakeTimeout = 2 * time.Second

// importHeap is the size of the heap from which an import collects garbage more often. It is not a hard limit.
const importHeap = 40 << 20

// rowFile is the open input of --each.
type rowFile struct {
	*tabular.Source
	file *os.File // nil for standard input
	path string   // absolute; empty unless it is a regular file
}

func (r rowFile) close() {
	r.Close()
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
}

// openRows opens a file, or standard input for "-".
func openRows(a *app.App, cmd *cobra.Command, name string) (rowFile, error) {
	if name == "-" {
		if a.InTerminal {
			fmt.Fprintln(a.Err, "reading rows from the terminal; end them with Ctrl-D")
		}
		source, err := app.ReadStdin(cmd, tabular.NewSource)
		return rowFile{Source: source}, err
	}
	return term.Interruptible(cmd.Context(), func() (r rowFile, err error) {
		if r.file, err = os.Open(name); err != nil { //nolint:gosec // the user names it
			return r, errors.Unwrap(err) // without the name
		}
		info, err := r.file.Stat()
		switch {
		case err != nil:
		case info.IsDir():
			err = errors.New("is a directory")
		case info.Mode().IsRegular():
			r.path, err = filepath.Abs(name)
		}
		if err == nil {
			r.Source, err = tabular.NewSource(r.file)
		}
		if err != nil {
			_ = r.file.Close()
		}
		return r, err
	})
}

// insertEach runs "tree insert --each".
func insertEach(a *app.App, cmd *cobra.Command, f *eachFlags, insert *insertFlags) error {
	ctx := cmd.Context()
	if err := insert.wait.check(cmd); err != nil {
		return err
	}
	parent, child, err := f.jobs(cmd)
	if err != nil {
		return err
	}
	options, err := f.tableOptions(cmd)
	if err != nil {
		return err
	}
	if a.OwnsProcess && a.Env("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(importHeap)
	}
	invalid := func(err error) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return app.Usage(cmd, "%s: %v", map[bool]string{false: options.Name, true: "standard input"}[options.Name == "-"], err)
	}
	rows, err := openRows(a, cmd, options.Name)
	if err != nil {
		return invalid(err)
	}
	defer rows.close()
	table, err := tabular.Check(ctx, rows.Source, options)
	if err != nil {
		return invalid(err)
	}
	if cmd.Flags().Changed("expect-rows") && table.Count != f.expectRows {
		return invalid(fmt.Errorf("it has %s, but --expect-rows is %s", human.Plural(table.Count, "row"), human.Count(f.expectRows)))
	}
	for _, note := range table.Notes {
		fmt.Fprintln(a.Err, "note:", note)
	}
	if table.MayBeCut() {
		app.Warn(cmd, "the last line of the pipe has no line break; if its writer was interrupted, rows are missing")
	}
	if insert.dryRun {
		return previewTable(a, table)
	}
	request := importer.Request{
		Table: table, Path: rows.path, Parent: parent, Child: child, Open: f.open, New: f.newTree, Wait: insert.wait.enabled,
	}
	return importRows(ctx, a, request, insert)
}

// previewTable shows how a file was read.
func previewTable(a *app.App, t *tabular.Table) error {
	preview := view.ImportDryRun{
		DryRun: true, Rows: t.Count, Format: t.Format, Encoding: t.Encoding, HeaderRow: t.HeaderLine, Columns: t.Columns,
		FirstRows: view.List(t.First, func(r tabular.Row) view.ImportRow { return view.ImportRow(r) }),
	}
	format := t.Format + ", " + t.Encoding
	if t.Delimiter != 0 && t.Delimiter != tabular.NoDelimiter && t.Format != tabular.XLSX {
		preview.Delimiter = string(t.Delimiter)
		format += ", separated by " + tabular.DelimiterName(t.Delimiter)
	}
	if a.Flags.JSON {
		return a.WriteJSON(preview)
	}
	const width = 500
	fields := []term.Field{
		{"format", format + app.TextIf(t.HeaderLine > 0, fmt.Sprintf(", header on line %d", t.HeaderLine))},
		{"columns", human.OneLine(strings.Join(t.Columns, ", "), 4*width)},
		{"rows", human.Count(t.Count)},
	}
	for _, row := range t.First {
		fields = append(fields, term.Field{"key " + human.OneLine(row.Key, 40), clip.String(string(row.Args), width)})
	}
	defer fmt.Fprintf(a.Err, "dry run: a parent and %s would be inserted\n", human.Inflect(t.Count, "child", "children"))
	return a.WriteFields(fields...)
}

// importRows begins or continues an import, and prints its tree's ID or result.
func importRows(ctx context.Context, a *app.App, r importer.Request, f *insertFlags) error {
	st, err := a.OpenTenant(ctx, &f.tenant, func(ctx context.Context, node *pgdb.DB, _ bool) (bool, error) {
		r.Tenant = f.tenant.Name // only in a cluster
		return r.BeganOn(ctx, node)
	})
	if err != nil {
		return err
	}
	r.Admit = func(ctx context.Context, queues ...string) error {
		return a.PlaintextGuard().CheckQueues(ctx, st, queues...)
	}
	client, err := engine.NewClient(a.DB.Pool, engine.ClientConfig{Schema: a.DB.Schema, Codec: a.DB.Codec})
	if err != nil {
		return err
	}
	im, err := importer.Begin(ctx, client, r)
	if err != nil {
		if mayHaveCommitted(ctx, err) {
			a.Hint("the import has stopped; to continue it, run the same command again")
		}
		return err
	}
	describeImport(a, im)
	inserted, err := runImport(ctx, a, client, im)
	if err != nil {
		return err
	}
	if im.Status != importer.Done {
		before := r.Table.Count - inserted
		fmt.Fprintf(a.Err, "inserted %s into tree %d%s\n", human.Plural(inserted, "row"), im.ID,
			app.TextIf(before > 0, "; it already had the other "+human.Count(before)))
		queue := func(name *string) string {
			if name == nil {
				return tree.DefaultQueue
			}
			return *name
		}
		noteUnserved(ctx, a, st, []tree.Spec{
			{Kind: r.Child.Kind, Queue: queue(r.Child.Queue)}, {Kind: r.Parent.Kind, Queue: queue(r.Parent.Queue), Finalizes: true},
		})
	}
	if f.wait.enabled {
		return waitForTree(ctx, a, st, &f.wait, cmp.Or(im.Rerun, im.ID))
	}
	return a.WriteResult(view.Import{ID: im.ID, Status: string(im.Status), Rows: r.Table.Count, Inserted: inserted}, "%d", im.ID)
}

// describeImport says on stderr what an import has found of earlier ones.
func describeImport(a *app.App, im *importer.Import) {
	rows := human.Plural(im.Table.Count, "row")
	switch {
	case im.Status == importer.Resumed:
		a.Hint("resuming tree %d, which has %s of %s", im.ID, human.Count(importer.Children(im.Found)), rows)
	case im.Status == importer.Done:
		state := "no longer in the history"
		if im.Found != nil {
			state = string(im.Found.State)
		}
		a.Hint("nothing to insert: tree %d (%s) was inserted from the same %s%s; to run them again in a new tree, add --new",
			im.ID, state, rows, app.TextIf(im.Decision != "", ", and "+im.Decision))
	case im.Replaces != 0:
		a.Hint("note: tree %d had these rows, but was cancelled or deleted, so all of them go into a new tree", im.Replaces)
	}
	if im.Unfinished != 0 {
		a.Hint("note: tree %d, an earlier import, stays unfinished", im.Unfinished)
	}
}

// runImport inserts the rows, with a progress bar on a terminal.
func runImport(ctx context.Context, a *app.App, client *engine.Client, im *importer.Import) (int, error) {
	progress, finish := func(int) {}, func(bool) {}
	if a.ErrTerminal && im.Status != importer.Done {
		bar := a.NewProgress("inserting", int64(im.Table.Count))
		progress, finish = func(rows int) { bar.Set(int64(rows)) }, bar.Finish
	}
	inserted, err := im.Run(ctx, progress)
	finish(err == nil)
	wake, cancel := context.WithTimeout(context.WithoutCancel(ctx), wakeTimeout)
	defer cancel()
	_ = client.Close(wake)
	switch {
	case err == nil, app.HasType[*importer.StoppedError](err):
	case errors.Is(err, tabular.ErrChanged):
		err = fmt.Errorf("%w; tree %d has only unchanged rows, and stays open; restore the file and run the same command again, "+
			"or run coppice tree cancel %d", err, im.ID, im.ID)
	default:
		a.Hint("the import into tree %d has stopped; to continue it, run the same command again", im.ID)
	}
	return inserted, err
}
