package work

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// maxLockTimeouts bounds how often one request waits in vain for rows that no single transaction keeps locked.
const maxLockTimeouts = 3

// errRejected stands for the database's own error, which may quote the data of other jobs.
var errRejected = errors.New("the database rejects the outcome; see the server's log")

// writer records the outcomes of one request. An outcome that is locked or rejected blocks no others.
type writer struct {
	*Service
	worker *remote.Worker

	lost         map[jobsql.Fence]bool  // stale, or written by another request
	deferred     map[jobsql.Fence]error // not written, but worth another try
	lockTimeouts int

	woken          map[string]bool
	ended, closing []tree.ID
}

func (s *Service) newWriter(w *remote.Worker) *writer {
	return &writer{Service: s, worker: w, lost: map[jobsql.Fence]bool{}, deferred: map[jobsql.Fence]error{}, woken: map[string]bool{}}
}

// writeAll records outcomes that the server has decided on. It returns [storetype.ErrLocked] if some must be tried again.
func (s *Service) writeAll(ctx context.Context, worker *remote.Worker, outcomes []settle.Outcome) error {
	if len(outcomes) == 0 {
		return nil
	}
	w := s.newWriter(worker)
	defer w.finish(ctx)
	err := w.write(ctx, outcomes)
	if err == nil && len(w.deferred) > 0 {
		return storetype.ErrLocked
	}
	return err
}

// finish does what follows the commits.
func (w *writer) finish(ctx context.Context) {
	var queues []string
	for queue := range w.woken {
		queues = append(queues, queue)
	}
	w.followUp(ctx, queues, w.ended, w.closing)
}

func (w *writer) wake(queues ...string) {
	for _, queue := range queues {
		w.woken[queue] = true
	}
}

// write returns an error only if the database is unavailable.
func (w *writer) write(ctx context.Context, batch []settle.Outcome) error {
	if at := w.lockedAt.Load(); at != nil && time.Since(*at) < hintLifetime { // they may be sent again, and must not delay the others
		batch = w.deferLocked(ctx, batch)
	}
	if len(batch) == 0 {
		return nil
	}
	result, err := settle.Settle(ctx, w.db, w.worker.ID, batch)
	if result != nil {
		batch = w.keep(batch, result)
	}
	switch rejected := pgdb.IsRejected(err) || pgdb.IsStatementCancelled(err); {
	case err == nil:
		for i := range batch {
			w.lost[batch[i].Fence] = true
		}
	case pgdb.IsLockTimeout(err):
		w.lockedAt.Store(new(time.Now()))
		if w.lockTimeouts++; w.lockTimeouts < maxLockTimeouts {
			return w.write(ctx, batch)
		}
		for i := range batch {
			w.deferred[batch[i].Fence] = storetype.ErrLocked
		}
	case rejected && len(batch) > 1:
		if err := w.write(ctx, batch[:len(batch)/2]); err != nil {
			return err
		}
		return w.write(ctx, batch[len(batch)/2:])
	case rejected && len(batch) == 1:
		if ascii, changed := batch[0].ASCII(); changed && pgdb.IsUnencodable(err) {
			return w.write(ctx, []settle.Outcome{ascii})
		}
		w.rejected.Failed(err, "job_id", int64(batch[0].ID))
		w.deferred[batch[0].Fence] = errRejected
	default:
		w.db.ResetAfterTimeout(err)
		return err
	}
	return nil
}

// deferLocked defers the outcomes whose rows an open transaction keeps locked, and returns the others.
func (w *writer) deferLocked(ctx context.Context, batch []settle.Outcome) []settle.Outcome {
	if len(batch) == 0 {
		return nil
	}
	locks, err := settle.BlockingLocks(ctx, w.db, batch)
	if err != nil || len(locks) == 0 { // the write reports errors
		return batch
	}
	w.lockedAt.Store(new(time.Now()))
	return slices.DeleteFunc(slices.Clone(batch), func(o settle.Outcome) bool {
		if locks.Block(&o) {
			w.deferred[o.Fence] = storetype.ErrLocked
		}
		return locks.Block(&o)
	})
}

// keep notes what a settle has written, and returns the other outcomes.
func (w *writer) keep(batch []settle.Outcome, result *settle.Result) (unwritten []settle.Outcome) {
	w.stats.Settled(batch, result.Lost)
	w.counted()
	w.wake(result.Woken...)
	w.ended, w.closing = pgdb.Union(w.ended, result.Ended), pgdb.Union(w.closing, result.Closing)
	lost := make(map[jobsql.Fence]bool, len(result.Lost))
	for _, f := range result.Lost {
		lost[f] = true
	}
	for i := range batch {
		switch o := &batch[i]; {
		case lost[o.Fence]:
			unwritten = append(unwritten, *o)
		case o.Delay > 0, slices.Contains(w.worker.Limited, o.Queue): // waiting claims need its due time, or can use its capacity
			w.wake(o.Queue)
		}
	}
	return unwritten
}
