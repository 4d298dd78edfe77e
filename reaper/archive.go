package reaper

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"

	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/tree"
)

// Archiver stores the dead letters of queues that require archiving. It gets only those whose purge has committed.
type Archiver interface {
	// Archive must return nil only once the whole batch is durable. After an error, a panic or the end of ctx, the database keeps
	// the records for a later pass, and the queue is not purged further. A batch that comes again, also after a crash,
	// has the same name and records. The calls of one reaper never overlap.
	Archive(ctx context.Context, batch Batch) error
}

// Batch holds up to 1,000 dead letters of one queue, and fewer once they exceed a few megabytes.
type Batch struct {
	Name    string    // a path for a file or object, which no other batch has: DATE/TIME-SCHEMA-QUEUE-HASH.jsonl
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

var unsafeInName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[^\w.-]`) })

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

// Write implements archive.Sink. The name depends only on the batch, so a write that is repeated after a crash replaces the first.
func (s archiveSink) Write(ctx context.Context, b archive.Batch) error {
	r := s.reaper
	name := fmt.Sprintf("%s-%.150s-%.5x.jsonl", b.PurgedAt.UTC().Format("2006-01-02/150405.000000"),
		unsafeInName().ReplaceAllString(r.db.Schema()+"-"+b.Queue, "_"), sha256.Sum256(b.Records))
	return r.callArchiver(ctx, func() error {
		return r.config.Archiver.Archive(ctx, Batch{Name: name, Queue: b.Queue, IDs: b.IDs, Records: b.Records})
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
