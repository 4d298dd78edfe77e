package dlqcmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/util/human"
)

func dlqImport(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: "Bring archived dead letters back",
		Long: `Import the records of an archive or an export as dead letters, whose retention starts again.

FILE is a file in JSON Lines, a folder with .jsonl files, or - for standard input. No job starts,
so retry the dead letters afterwards.

A job that is stored, has ended since or was imported before is skipped, so the command is safe to
repeat. So is a job that had children. A child rejoins its parent unless that has gone on without
it, and is otherwise an orphan. A job from an export, or from an archive of release 0.6.0, may have
completed, so it is undecided.`,
		Example: `  coppice dlq import archive/2027-01-04 --dry-run
  coppice dlq import archive/*/*.jsonl --why "purged too early"
  jq 'select(.kind == "send")' archive/*/*.jsonl | coppice dlq import - --yes`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return app.Usage(cmd, "expected at least one FILE")
			}
			files, err := findImportFiles(args)
			if err != nil {
				return app.Usage(cmd, "%v", err)
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			return runImport(a, cmd, s, files)
		},
	}
	cmd.Flags().Bool("dry-run", false, "count what would be imported, without changing anything")
	a.AddPlaintextFlag(cmd)
	a.AddChangeFlags(cmd)
	return cmd
}

// importResult is the JSON of an import.
type importResult struct {
	archive.Imported

	DryRun bool `json:"dry_run"`
}

func runImport(a *app.App, cmd *cobra.Command, s *ops.Session, files importFiles) error {
	guard := a.PlaintextGuard()
	run := func(label string, dryRun bool) (n archive.Imported, err error) {
		err = a.WithProgress(label, files.lines, func(progress func(int)) error {
			n, err = archive.Import(cmd.Context(), pgdb.Of(s.Store), files.open(cmd), archive.ImportOptions{
				DryRun:         dryRun,
				Progress:       func(_ archive.Imported, lines int64) { progress(int(lines)) },
				CheckPlaintext: func(queue string) error { return guard.CheckQueues(cmd.Context(), s.Store, queue) },
			}, s.By)
			return err
		})
		return n, err
	}
	if files.isStream && !s.DryRun && !a.Flags.Yes {
		return app.Usage(cmd, "a pipe can be read only once; pass --dry-run for the preview, or --yes to import")
	}
	if s.DryRun || !a.Flags.Yes {
		plan, err := run("reading", true)
		switch {
		case err != nil:
			return fmt.Errorf("%w; no changes made", err)
		case s.DryRun || plan.Jobs == 0:
			return a.WriteResult(importResult{plan, s.DryRun}, "%s", describeImport(plan, " would be imported", "; no changes made"))
		}
		if err := a.Confirm(cmd, describeImport(plan, " would be imported", ".")); err != nil {
			return err
		}
	}
	done, err := run("importing", false)
	if err != nil && done.Records == 0 {
		return fmt.Errorf("%w; no changes made", err)
	}
	if writeErr := a.WriteResult(importResult{done, false}, "%s", describeImport(done, " imported", "")); err != nil || writeErr != nil {
		return cmp.Or(writeErr, fmt.Errorf("%w; the command is safe to repeat", err))
	}
	if done.Jobs > 0 {
		a.Hint(`to run them, see "coppice dlq causes" and "coppice dlq retry"`)
	}
	return nil
}

// describeImport returns a line with the totals, which ends with end, and one for each special case.
func describeImport(n archive.Imported, verb, end string) string {
	lines := []string{human.Plural(n.Jobs, "dead letter") + verb + " from " + human.Plural(n.Records, "record") + end}
	for _, c := range []struct {
		n    int64
		text string
	}{
		{n.Rejoined, "back with their parents"},
		{n.Orphans, `as orphans, because their parents have gone on; "coppice dlq retry --orphans --dry-run" shows how to run them`},
		{n.NewRoots, "as new roots, because their ids are taken or have not been issued"},
		{n.Undecided, "undecided, because they may have completed; a retry needs --allow undecided"},
		{n.Stored, "skipped: already stored"},
		{n.Ended, "skipped: completed or cancelled since"},
		{n.ImportedBefore, "skipped: imported before"},
		{n.Parents, "skipped: had children, whose results are not in the records"},
		{n.Steps, "skipped: steps that cannot run outside their trees"},
	} {
		if c.n > 0 {
			lines = append(lines, "  "+human.Count(c.n)+" "+c.text)
		}
	}
	return strings.Join(lines, "\n")
}

// importFiles are the inputs of an import.
type importFiles struct {
	paths    []string
	isStream bool  // one cannot be read twice
	lines    int64 // in all; 0: unknown
}

// findImportFiles replaces each folder with its files, and counts the lines for the progress bar.
func findImportFiles(args []string) (files importFiles, err error) {
	for _, arg := range args {
		before := len(files.paths)
		if err := files.add(arg); err != nil {
			return files, err
		}
		if len(files.paths) == before {
			return files, fmt.Errorf("the folder %s has no .jsonl file", arg)
		}
	}
	for i := 0; i < len(files.paths) && !files.isStream && err == nil; i++ {
		var file *os.File
		if file, err = os.Open(files.paths[i]); err == nil {
			_, err = io.Copy((*lineCount)(&files.lines), file)
			err = errors.Join(err, file.Close())
		}
	}
	return files, err
}

func (f *importFiles) add(arg string) error {
	if arg == "-" {
		f.paths, f.isStream = append(f.paths, arg), true
		return nil
	}
	info, err := os.Stat(arg)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		f.paths, f.isStream = append(f.paths, arg), f.isStream || !info.Mode().IsRegular()
		return nil
	}
	return filepath.WalkDir(arg+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Ext(path) == ".jsonl" {
			f.paths = append(f.paths, path)
		}
		return err
	})
}

// lineCount counts the lines that are written to it.
type lineCount int64

func (n *lineCount) Write(p []byte) (int, error) {
	*n += lineCount(bytes.Count(p, []byte("\n")))
	return len(p), nil
}

// open opens one file at a time.
func (f *importFiles) open(cmd *cobra.Command) iter.Seq2[archive.Source, error] {
	return func(yield func(archive.Source, error) bool) {
		for _, path := range f.paths {
			name, in := "standard input", io.NopCloser(cmd.InOrStdin())
			var err error
			if path != "-" {
				name = path
				if in, err = os.Open(path); err != nil { //nolint:gosec // the user names it
					yield(archive.Source{}, err)
					return
				}
			}
			more := yield(archive.Source{Name: name, Reader: input.Decode(in, nil)}, nil)
			if _ = in.Close(); !more { // it was only read
				return
			}
		}
	}
}
