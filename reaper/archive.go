package reaper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/internal/util/lazyregexp"
	"github.com/coppicehq/coppice/tree"
)

// Archiver stores the dead letters of queues that require archiving. It gets only those whose purge has committed.
type Archiver interface {
	// Archive must return nil only once the whole batch is durable. After an error, a panic or the end of ctx, the database keeps
	// the records for a later pass, and the queue is not purged further. After a crash, the same records may come again under another name.
	// The calls of one reaper never overlap.
	Archive(ctx context.Context, batch Batch) error
}

// Batch holds up to 1,000 dead letters of one queue, and fewer once they exceed a few megabytes.
type Batch struct {
	Name    string    // a unique path for a file or object: DATE/TIME-SCHEMA-QUEUE-RANDOM.jsonl
	Queue   string    // the queue's exact name
	IDs     []tree.ID // in the order of Records
	Records []byte    // JSON Lines, as from dlq.Letters.Export. Hidden data is included, and encrypted data stays encrypted
}

// Directory is an [Archiver] that writes a file for each batch. Reapers may share it. The directory must exist, so that a volume
// that is not mounted causes an error. A reaper purges nothing while it cannot create a file there.
type Directory string

// Archive implements [Archiver].
func (d Directory) Archive(_ context.Context, batch Batch) error {
	if _, err := os.Stat(string(d)); err != nil {
		return fmt.Errorf("directory %q: %w", d, errors.Unwrap(err))
	}
	path := filepath.Join(string(d), batch.Name)
	if err := os.Mkdir(filepath.Dir(path), 0o750); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	if err := export.SyncDir(string(d)); err != nil {
		return err
	}
	return export.WriteFile(path, func(w io.Writer) error {
		_, err := w.Write(batch.Records)
		return err
	})
}

// check fails if no file can be created in the directory.
func (d Directory) check() error {
	file, err := os.CreateTemp(string(d), ".coppice-*.partial")
	if err != nil {
		return fmt.Errorf("directory %q: %w", d, errors.Unwrap(err))
	}
	return errors.Join(file.Close(), os.Remove(file.Name()))
}

var unsafeInName = lazyregexp.New(`[^\w.-]`)

// archiverState keeps the calls of an archiver apart. The reapers of a cluster's nodes share it.
type archiverState struct {
	turn chan struct{} // cap 1: full while a pass waits for its call
	busy atomic.Bool   // a call has not returned
}

// archiveSink is a reaper's archiver, as package archive uses it.
type archiveSink struct{ reaper *Reaper }

// Check implements archive.Sink. Only a [Directory] can tell beforehand that it would fail.
func (s archiveSink) Check(ctx context.Context) error {
	if d, ok := s.reaper.config.Archiver.(Directory); ok {
		return s.reaper.callArchiver(ctx, d.check)
	}
	return nil
}

// Write implements archive.Sink.
func (s archiveSink) Write(ctx context.Context, queue string, ids []tree.ID, records []byte) error {
	r := s.reaper
	now, err := deadletter.Now(ctx, r.db) // one clock, so that the names of all reapers sort by age
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%s-%.150s-%.10s.jsonl", now.UTC().Format("2006-01-02/150405.000000"),
		unsafeInName.ReplaceAllString(r.db.Schema()+"-"+queue, "_"), rand.Text())
	return r.callArchiver(ctx, func() error {
		return r.config.Archiver.Archive(ctx, Batch{Name: name, Queue: queue, IDs: ids, Records: records})
	})
}

// callArchiver survives a call that hangs or panics.
func (r *Reaper) callArchiver(ctx context.Context, call func() error) error {
	select {
	case r.archiving.turn <- struct{}{}:
		defer func() { <-r.archiving.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.archiving.busy.Swap(true) {
		return errors.New("an earlier call of the archiver has not returned")
	}
	done := make(chan error, 1)
	go func() {
		err := errors.New("the archiver did not return")
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("the archiver panicked: %v", p)
			}
			r.archiving.busy.Store(false)
			done <- err
		}()
		err = call()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
