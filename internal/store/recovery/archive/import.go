package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// An import brings records back as dead letters (docs/internals/dead-letters.md, Imports). One goroutine reads and checks them
// (import_read.go) while another stores the last batch in a transaction: it looks up what has become of each job and its parent, decides
// (import_decide.go), and writes (import_write.go, import_rows.go).

// The bounds of a batch. The record that exceeds maxBatchBytes is the last.
const (
	maxBatchRecords = 2_000
	maxBatchBytes   = maxPageBytes
)

// Imported counts what an import has done with its records. dlq.Imported documents the fields.
type Imported struct {
	Records int64 `json:"records"`

	Jobs      int64 `json:"jobs"`
	Rejoined  int64 `json:"rejoined"`
	Orphans   int64 `json:"orphans"`
	NewRoots  int64 `json:"new_roots"`
	Undecided int64 `json:"undecided"`

	Stored         int64 `json:"stored"`
	Ended          int64 `json:"ended"`
	ImportedBefore int64 `json:"imported_before"`
	Parents        int64 `json:"parents"`
	Steps          int64 `json:"steps"`
}

func (n *Imported) add(more Imported) {
	n.Records += more.Records
	n.Jobs += more.Jobs
	n.Rejoined += more.Rejoined
	n.Orphans += more.Orphans
	n.NewRoots += more.NewRoots
	n.Undecided += more.Undecided
	n.Stored += more.Stored
	n.Ended += more.Ended
	n.ImportedBefore += more.ImportedBefore
	n.Parents += more.Parents
	n.Steps += more.Steps
}

// Source is a file of records.
type Source struct {
	Name string // for errors; "": none
	io.Reader
}

// ImportOptions configures an [Import].
type ImportOptions struct {
	DryRun   bool                              // only count
	Progress func(soFar Imported, lines int64) // called after each batch; nil: none
	// CheckPlaintext is called once for each queue that has a record whose args are not encrypted. An error ends the import. It may be nil.
	CheckPlaintext func(queue string) error
}

// batch is the records of one transaction on each node.
type batch struct {
	records     []*incoming
	bytes       int
	first, last string // positions in the input
	lines       int64  // read so far, in all sources
}

// Import stores the records of its sources as dead letters, in constant memory. It stops at the first record that it cannot read, and names its
// line. The result counts the records before that, which are imported. The call is safe to repeat.
//
// Locks: an advisory lock against other imports; then the schedules and the parents of children, as [deadletter.DeleteDead] does.
func Import(ctx context.Context, db *pgdb.DB, sources iter.Seq2[Source, error], o ImportOptions, by storetype.By) (out Imported, err error) {
	if err := by.Check(); err != nil {
		return out, err
	}
	batches := make(chan *batch)
	group, storing := errgroup.WithContext(ctx)
	group.Go(func() error {
		for b := range batches {
			if err := importBatch(storing, db, b.records, o.DryRun, by, &out); err != nil {
				return fmt.Errorf("%s to %s: %w", b.first, b.last, err)
			}
			if o.Progress != nil {
				o.Progress(out, b.lines)
			}
		}
		return nil
	})
	r := &batcher{db: db, o: o, checked: map[string]bool{}, send: func(b *batch) error {
		select {
		case batches <- b:
			return nil
		case <-storing.Done():
			return storing.Err()
		}
	}}
	readErr := r.readAll(sources)
	close(batches)
	if err = group.Wait(); err == nil {
		err = readErr
	}
	if err != nil {
		return out, fmt.Errorf("import dead letters: %w", err)
	}
	return out, nil
}

// batcher divides the records of all sources into batches.
type batcher struct {
	db      *pgdb.DB
	o       ImportOptions
	send    func(*batch) error
	checked map[string]bool // queues, by CheckPlaintext
	next    batch
	lines   int64 // in the sources that it has finished
}

func (b *batcher) readAll(sources iter.Seq2[Source, error]) (err error) {
	for source, openErr := range sources {
		if err = openErr; err == nil {
			err = b.read(source)
		}
		if err != nil {
			break
		}
	}
	return errors.Join(err, b.flush())
}

func (b *batcher) read(source Source) error {
	lastLine := 0
	position := func(line int) string { return strings.TrimPrefix(fmt.Sprintf("%s line %d", source.Name, line), " ") }
	lines, err := readRecords(source, func(r *incoming, line, size int) error {
		if err := b.prepare(r); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
		if b.next.records == nil {
			b.next.first = position(line)
		}
		b.next.records, b.next.bytes, b.next.lines, lastLine = append(b.next.records, r), b.next.bytes+size, b.lines+int64(line), line
		if len(b.next.records) < maxBatchRecords && b.next.bytes < maxBatchBytes {
			return nil
		}
		b.next.last = position(line)
		return b.flush()
	})
	if b.lines += int64(lines); lastLine > 0 {
		b.next.last = position(lastLine)
	}
	if err != nil && source.Name != "" {
		return fmt.Errorf("%s: %w", source.Name, err)
	}
	return err
}

func (b *batcher) prepare(r *incoming) error {
	if b.o.CheckPlaintext != nil && !b.checked[r.Queue] && r.isPlaintext() {
		if err := b.o.CheckPlaintext(r.Queue); err != nil {
			return err
		}
		b.checked[r.Queue] = true
	}
	if b.o.DryRun {
		return nil
	}
	return r.encrypt(b.db.Cipher())
}

func (b *batcher) flush() error {
	full := b.next
	if b.next = (batch{}); full.records == nil {
		return nil
	}
	return b.send(&full)
}

// importBatch stores each record on the node that issued its id, or else on the home node.
func importBatch(ctx context.Context, db *pgdb.DB, records []*incoming, dryRun bool, by storetype.By, out *Imported) error {
	byNumber := map[int64][]*incoming{}
	for _, r := range records {
		number := int64(cluster.NumberOf(r.ID))
		byNumber[number] = append(byNumber[number], r)
	}
	for _, number := range pgdb.SortedKeys(byNumber) {
		node, err := cluster.ByID(ctx, db, byNumber[number][0].ID)
		if err != nil {
			return err
		}
		counts, err := store(ctx, node.DB, byNumber[number], dryRun, by)
		if err != nil {
			return node.Wrap(err)
		}
		out.add(counts)
	}
	return nil
}
