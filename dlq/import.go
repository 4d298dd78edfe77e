package dlq

import (
	"context"
	"io"

	"github.com/coppicehq/coppice/internal/store/recovery/archive"
)

// ImportOptions configures [Letters.Import].
type ImportOptions struct {
	DryRun   bool           // only count. A record that the input repeats may count twice.
	Progress func(Imported) // if not nil, it gets the counts so far after each batch, on another goroutine
}

// Imported counts what an import has done. Each record counts in Jobs, or in one of the last five fields.
type Imported struct {
	Records int64 // that were read

	Jobs      int64 // that are dead letters again
	Rejoined  int64 // of those, the children that their parents count as dead again
	Orphans   int64 // the other children
	NewRoots  int64 // those whose id belongs to another job, or has not been issued
	Undecided int64 // those that may have completed, because their records are from an export or from release 0.6.0 or older

	Stored         int64 // skipped, because the job is live, dead or dismissed
	Ended          int64 // skipped, because it has completed or was cancelled since
	ImportedBefore int64 // skipped, because it was imported after the record was written
	Parents        int64 // skipped, because it had children, whose results no record has
	Steps          int64 // skipped, because it would be a new root, and needs the other steps of its tree
}

// Import reads the records of an archive or an export in JSON Lines, and stores them as dead letters, whose retention starts again. It
// starts no job. Use [io.MultiReader] for several files. docs/reference/retention.md has the rules.
//
// It streams its input, and commits in batches. Encrypted values stay encrypted, and the store's codec encrypts the others. The error for
// a bad record names its line. The records before it are imported and counted, and the call is safe to repeat.
func (l *Letters) Import(ctx context.Context, by By, r io.Reader, o ImportOptions) (Imported, error) {
	options := archive.ImportOptions{DryRun: o.DryRun}
	if o.Progress != nil {
		options.Progress = func(soFar archive.Imported, _ int64) { o.Progress(Imported(soFar)) }
	}
	out, err := archive.Import(ctx, l.db, func(yield func(archive.Source, error) bool) { yield(archive.Source{Reader: r}, nil) }, options, by)
	return Imported(out), err
}
