package settle

import (
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Result is the result of a settle.
type Result struct {
	// Lost lists the attempts for which nothing was written: those with a stale fence, and after an error also those
	// that must be sent again.
	Lost []jobsql.Fence
	// Woken lists, once each, the queues in which a job became ready or a finalizer became scheduled.
	Woken []string
	// Ready holds the positions of finalizers that became ready, by queue.
	Ready map[string][]jobsql.Position
	// Closing lists the trees that need a [control.Sweep], in ascending order. Each has a finalizer that has just started
	// closing, or is closing and may now be able to end.
	Closing []tree.ID
	// Ended lists the awaited jobs ([notify.Await]) that ended, in ascending order.
	Ended []tree.ID
}

// Merge adds to s what a later transaction reports, except for Lost.
func Merge(s, more *Result) {
	s.Woken = pgdb.Union(s.Woken, more.Woken)
	for queue, ready := range more.Ready {
		s.Ready[queue] = append(s.Ready[queue], ready...)
	}
	s.Closing = pgdb.Union(s.Closing, more.Closing)
	s.Ended = pgdb.Union(s.Ended, more.Ended)
}

// lostOf returns the outcomes of a batch that are listed as lost, in the batch's order.
func (s *Result) lostOf(batch []*Outcome) []*Outcome {
	if len(s.Lost) == 0 {
		return nil
	}
	lost := make(map[jobsql.Fence]bool, len(s.Lost))
	for _, f := range s.Lost {
		lost[f] = true
	}
	return slices.DeleteFunc(slices.Clone(batch), func(e *Outcome) bool { return !lost[e.Fence] })
}

// settleReader collects the results of a settle's statements, such as settled claims and queues to wake. It is keyed by
// the whole fence, since a batch may hold both an old and a new claim of one job.
type settleReader struct {
	Found   map[jobsql.Fence]struct{}
	woken   map[string]struct{}
	ready   map[string][]jobsql.Position
	closing map[tree.ID]struct{}
	ended   map[tree.ID]struct{}
}

func NewSettleReader(n int) settleReader {
	return settleReader{Found: make(map[jobsql.Fence]struct{}, n), woken: map[string]struct{}{}, ready: map[string][]jobsql.Position{}, closing: map[tree.ID]struct{}{}, ended: map[tree.ID]struct{}{}}
}

// reset discards what an earlier try of the transaction has read.
func (r settleReader) reset() {
	clear(r.Found)
	clear(r.woken)
	clear(r.ready)
	clear(r.closing)
	clear(r.ended)
}

// options returns the options of a settle whose results r reads.
func (r settleReader) options() pgdb.TxOptions {
	return pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.BriefWait, PoolWait: pgdb.ShortPoolWait, Reset: r.reset}
}

// Read reads the one row of whatEnded, whatHappened or RescheduleSQL.
func (r settleReader) Read(rows pgx.Rows) error {
	var ids, seqs, awaited, closing []int64
	var woken []string
	var ready struct {
		queues     []string
		priorities []int16
		due        []time.Time
		ids        []int64
	}
	_, err := pgx.ForEachRow(rows, []any{&ids, &seqs, &awaited, &woken, &closing, &ready.queues, &ready.priorities, &ready.due, &ready.ids}, func() error {
		for i, id := range ids {
			r.Found[jobsql.Fence{ID: tree.ID(id), Seq: seqs[i]}] = struct{}{}
		}
		for _, id := range awaited {
			r.ended[tree.ID(id)] = struct{}{}
		}
		for _, queue := range woken {
			r.woken[queue] = struct{}{}
		}
		for _, root := range closing {
			r.closing[tree.ID(root)] = struct{}{}
		}
		for i, queue := range ready.queues {
			r.ready[queue] = append(r.ready[queue], jobsql.Position{Priority: ready.priorities[i], RunAt: ready.due[i], ID: tree.ID(ready.ids[i])})
		}
		return nil
	})
	return err
}

func (r settleReader) Settled(endings []*Outcome) *Result {
	out := &Result{Ready: r.ready}
	for _, e := range endings {
		if _, ok := r.Found[e.Fence]; !ok {
			out.Lost = append(out.Lost, e.Fence)
		}
	}
	out.Woken = slices.Sorted(maps.Keys(r.woken))
	out.Closing = slices.Sorted(maps.Keys(r.closing))
	out.Ended = slices.Sorted(maps.Keys(r.ended))
	return out
}
