package engine

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/store"
)

const (
	// stall is how long a search from the front of a queue may take before it is left to the scout.
	stall = 100 * time.Millisecond
	// longStall is a stall that is unlikely to come from a busy processor or a new connection.
	longStall = time.Second
	// maxScouted bounds the jobs of one report.
	maxScouted = maxWaiting / 2
	// scoutTries is how many consecutive scouts must fail before claims search from the front again.
	scoutTries = 3
	// indexShare limits a scout's searches of indexes to 1/indexShare of the time that the previous one needed to read the
	// table instead. They are bound to time out again until the old snapshot is gone.
	indexShare = 10
)

// scouting is a cursor's state for the scout, a goroutine that searches from the front of the queue while the lane
// continues to claim (docs/internals/claim.md, Background head scan). Only the claimer uses it.
type scouting struct {
	out     chan report   // cap 1: the scout sends once; nil: no scout is running
	next    time.Duration // since the worker's start: the earliest start of the next scout
	rounds  int           // consecutive slow reports; while nonzero, claims do no full search
	futile  int           // scouts in a row that failed or were fast
	stalled bool          // since the last report, claims have stalled or one was cut off
	full    bool          // the last report listed maxScouted jobs, so there may be more
	skips   skipLevel
	// Whether the last full search stalled, and whether the last claim that used the cursor did.
	searchStalled, cursorStalled bool
	// indexPatience is set while scouts have to read the table.
	indexPatience time.Duration
}

// skipLevel is how much of the queue claims leave to the scout. It rises while they stall, until scouting ends.
type skipLevel uint8

const (
	skipClaimed    skipLevel = iota // everything before the last job claimed at each priority
	skipPast                        // also what was due before a scout began: the cursor has moved forward
	skipPriorities                  // also the priorities without a cursor
)

// report is the result of a scout.
type report struct {
	found       *store.Scouted // nil: it failed
	ended, took time.Duration
}

func (s *scouting) active() bool { return s.rounds > 0 }

// due reports whether it is time to send a scout.
func (s *scouting) due(now time.Duration) bool {
	return (s.active() || s.stalled) && s.out == nil && now >= s.next
}

// end lets claims search from the front again.
func (s *scouting) end() { *s = scouting{out: s.out, next: s.next, futile: s.futile} }

// stalls reports whether a search took too long for the number of jobs that it returned.
func stalls(took time.Duration, jobs int) bool { return took > stall+time.Duration(jobs)*slowJob }

// claimed records how long a claim took. A single short stall starts no scout: on a busy server that would only add
// load.
func (s *scouting) claimed(took time.Duration, jobs int, everywhere bool) {
	last := &s.cursorStalled
	if everywhere {
		last = &s.searchStalled
	}
	again := *last
	*last = stalls(took, jobs)
	s.stalled = s.stalled || *last && (again || s.active() || took >= longStall)
}

// backOff delays the next scout after one that failed or was fast. Claims also stall on a slow network or a full pool,
// where scouts do not help, and each scout costs a new connection.
func (s *scouting) backOff(r report) {
	if r.found != nil || !s.active() || s.futile+1 >= scoutTries {
		s.end()
	}
	s.out, s.full, s.next = nil, false, r.ended+longestSkip(s.futile)
	s.futile++
}

// sendScout starts a scout if one is due. It ends with ctx.
func (c *claimer) sendScout(ctx context.Context) {
	w, l := c.set, c.fetcher
	if !c.cursor.scout.due(c.claimedAt) {
		return
	}
	out := make(chan report, 1)
	c.cursor.scout.out = out
	request := store.ScoutRequest{
		Queue: l.queue, WorkKinds: w.workKinds, FinalizeKinds: w.finalizeKinds, Limit: maxScouted,
		Patience: w.config.callTimeout(0), IndexPatience: c.cursor.scout.indexPatience,
	}
	w.claims.Go(func() {
		w.scanning.Lock() // its holder ends with the same ctx
		defer w.scanning.Unlock()
		began := w.sinceStart()
		found, err := w.client.store.Scout(ctx, request)
		if err == nil && len(found.Refused) > 0 {
			w.logs.rejectedClaims.Failed(found.Refusal, "queue", l.queue, "jobs", len(found.Refused), "first", int64(found.Refused[0]))
		}
		if err != nil && ctx.Err() == nil { // claims take over, and warn if they fail too
			w.config.Logger.Debug("coppice: the search for jobs at the front of a queue failed", "queue", l.queue, "error", err)
		}
		ended := w.sinceStart()
		out <- report{found: found, ended: ended, took: ended - began}
		l.wakeForReady()
	})
}

// reported applies a scout's report. No cursor position can lose a job, because the next scout starts from the front.
func (c *cursor) reported(r report, k *known) {
	s := &c.scout
	if r.found == nil || !r.found.CutOff && !stalls(r.found.Took, len(r.found.Ready)) {
		s.backOff(r)
		return
	}
	s.futile, s.indexPatience = 0, 0
	if r.found.CutOff {
		s.indexPatience = max(r.found.Took/indexShare, stall+maxScouted*slowJob) // enough for a search that does not stall
	}
	ready := r.found.Ready
	k.merge(ready)
	// Only a stall moves the cursor to the present: scheduled jobs that become ready late would land in front of it.
	forward := s.stalled && s.active()
	switch {
	case len(c.last) == 0:
		s.skips = skipPriorities
	case forward:
		s.skips = min(s.skips+1, skipPriorities)
	}
	if to := r.found.PromotedTo; forward || c.due.after.RunAt.IsZero() || to.ID != 0 { // claims continue where a full promotion ends
		c.due.moveTo(to)
	}
	s.full = len(ready) == maxScouted
	if c.last == nil {
		c.last = map[int16]store.Position{}
	}
	for p, last := range c.last {
		if forward && last.RunAt.Before(r.found.At) {
			c.last[p] = store.Position{Priority: p, RunAt: r.found.At}
		}
	}
	if s.skips == skipPriorities {
		c.watch(0, r.found.At) // the default priority
		for _, place := range ready {
			c.watch(place.Priority, r.found.At)
		}
	}
	if s.full { // too many to list, so claims continue where the report ends
		end := ready[len(ready)-1]
		if last, ok := c.last[end.Priority]; ok && end.Compare(last) < 0 {
			c.last[end.Priority] = end
		}
	}
	c.till = 0
	s.out, s.stalled = nil, false
	s.next = r.ended + skipAfter(r.took, s.rounds)
	s.rounds++
}

// watch gives a priority a cursor at the given time, if it has none and there is room.
func (c *cursor) watch(priority int16, from time.Time) {
	if _, ok := c.last[priority]; !ok && len(c.last) < maxPriorities {
		c.last[priority] = store.Position{Priority: priority, RunAt: from}
	}
}
