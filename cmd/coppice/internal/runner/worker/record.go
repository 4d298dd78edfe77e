package worker

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

const (
	// A failed reload is stored with this many errors, of this size each. The worker's log has them all.
	maxReloadErrors     = 20
	maxReloadErrorBytes = 600

	// After a change, the record is written again at intervals that grow from minRecordGap to maxRecordGap, because a new schedule
	// may not exist yet, and a failover may lose a write. A write that changes nothing only reads.
	minRecordGap  = 100 * time.Millisecond
	maxRecordGap  = time.Minute
	recordTimeout = 10 * time.Second
)

// fileRecord is what the status learns of a process's files and its last reload. It is safe for concurrent use.
type fileRecord struct {
	untilIdle bool

	mu            sync.Mutex      // protects following fields
	load          *schedules.Load // only keep changes what it points to
	secrets       []string        // their names
	servesFolder  bool
	loadedAt      map[[2]string]time.Time // by pipeline and digest
	reading       reading                 // of the last reload that has ended
	errors        []string
	mistakes      []string
	failedAt      time.Time
	changedOnDisk bool
	changed       chan struct{} // nil until keep runs
}

// reading describes one reading of the files by a process that can reload.
type reading struct {
	began   *time.Time
	secrets []string // the names that the files list, even broken ones
}

// newReading returns a reading that begins now.
func newReading() reading { return reading{began: new(time.Now().Truncate(time.Microsecond))} }

// reloadEnded records the outcome of a reading, for which "worker reload" waits. The error has one problem on each line, and no
// secrets. Without one, the call must follow loaded.
func (r *fileRecord) reloadEnded(last reading, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reading = last
	if err != nil {
		if r.errors == nil {
			r.failedAt = time.Now()
		}
		r.errors = storedErrors(strings.Split(strings.TrimSpace(err.Error()), "\n"))
	}
	r.signal()
}

// loaded records the files that the process serves from now on.
func (r *fileRecord) loaded(config *setup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.loadedAt
	r.loadedAt = map[[2]string]time.Time{}
	r.load = &schedules.Load{UntilIdle: r.untilIdle}
	r.load.Kinds, r.load.KindsBySecret = config.fileKinds()
	r.secrets = namesOf(config.secretVariables)
	r.servesFolder = len(config.emptyFolders) > 0
	for _, file := range config.pipelines {
		r.load.Files = append(r.load.Files, schedules.File{
			Pipeline: file.Name, Path: strconv.QuoteToASCII(file.Path), Digest: file.Digest, Secrets: namesOf(file.SecretVariables(nil)),
		})
		key := [2]string{file.Name, file.Digest}
		at, unchanged := before[key]
		if !unchanged {
			at = time.Now()
		}
		r.loadedAt[key] = at
	}
	r.errors = nil
	r.mistakes = storedErrors(config.mistakeLines())
	r.changedOnDisk = false
	r.signal()
}

// setChangedOnDisk records whether the files on disk differ from those that were loaded.
func (r *fileRecord) setChangedOnDisk(changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changedOnDisk != changed {
		r.changedOnDisk = changed
		r.signal()
	}
}

func storedErrors(lines []string) []string {
	if more := len(lines) - maxReloadErrors; more > 1 {
		lines = append(lines[:maxReloadErrors], "and "+human.Count(more)+" more in the worker's log")
	}
	return pgdb.Column(lines, func(line string) string { return tree.CleanText(line, maxReloadErrorBytes) })
}

func (r *fileRecord) signal() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// keep stores the record in the row of the process's current worker until ctx ends. A worker that loses its lease gets a new row.
func (r *fileRecord) keep(ctx context.Context, db *pgdb.DB, workerID func() tree.WorkerID, logger *slog.Logger) {
	changed := make(chan struct{}, 1)
	r.mu.Lock()
	r.changed = changed
	r.mu.Unlock()
	failures := faultlog.New(logger, slog.LevelWarn, "coppice: could not record the worker's files for the status; trying again", "")
	var id tree.WorkerID
	var wroteAt time.Time
	var gap time.Duration
	for ctx.Err() == nil {
		if current := workerID(); current != id {
			id = current
			gap = 0
		}
		if time.Since(wroteAt) >= gap {
			gap = min(max(3*gap, minRecordGap), maxRecordGap)
			if err := r.write(ctx, db, id); err != nil && ctx.Err() == nil {
				failures.Failed(err)
				gap = time.Second
			}
			wroteAt = time.Now()
		}
		select {
		case <-ctx.Done():
		case <-changed:
			gap = 0
		case <-time.After(min(gap, time.Second)):
		}
	}
	if r.untilIdle { // it may end before any write has found its new schedules
		_ = r.write(context.WithoutCancel(ctx), db, workerID())
	}
}

func (r *fileRecord) write(ctx context.Context, db *pgdb.DB, id tree.WorkerID) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	load, record := r.snapshot()
	node, err := cluster.ByID(ctx, db, id)
	if err == nil {
		err = lease.RecordFiles(ctx, node.DB, id, os.Getpid(), record)
	}
	if len(load.Files) == 0 && len(load.Kinds) == 0 {
		return err
	}
	home, homeErr := cluster.Home(ctx, db)
	if homeErr == nil && len(load.Files) > 0 {
		homeErr = schedules.NoteFiles(ctx, home.DB, load)
	}
	if homeErr == nil {
		homeErr = schedules.NoteKindSecrets(ctx, home.DB, load)
	}
	return errors.Join(err, homeErr)
}

func (r *fileRecord) snapshot() (*schedules.Load, lease.Files) {
	r.mu.Lock()
	defer r.mu.Unlock()
	record := lease.Files{
		ReadAt: r.reading.began, ReloadErrors: r.errors, Secrets: r.secrets, ServesFolder: r.servesFolder, ChangedOnDisk: r.changedOnDisk,
		Mistakes: r.mistakes,
	}
	if r.errors != nil {
		record.RefusedSecrets = r.reading.secrets
		record.FailingFor = time.Since(r.failedAt)
	}
	for _, file := range r.load.Files {
		record.Pipelines = append(record.Pipelines, file.Pipeline)
		record.Digests = append(record.Digests, file.Digest)
		record.Ages = append(record.Ages, time.Since(r.loadedAt[[2]string{file.Pipeline, file.Digest}]))
	}
	return r.load, record
}
