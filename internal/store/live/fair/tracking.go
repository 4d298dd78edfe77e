package fair

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

const (
	// A survey is slow if the server needs longer than surveyTime, plus shareTime for each share and jobTime for each job.
	surveyTime, shareTime, jobTime = 4 * time.Millisecond, 10 * time.Microsecond, 2 * time.Microsecond
	// tolerance is the excess time of recent surveys that makes a scan due.
	tolerance = 100 * time.Millisecond
	// A scan is a survey for scanJobs jobs, with scanSteps steps through the named shares.
	scanJobs, scanSteps = 5_000, 1_000
	// The interval between scans is scanRatio times a scan's duration, from a second to a minute.
	scanRatio   = 9
	scanTimeout = 2 * time.Minute
	// maxArrivals bounds the jobs of each search in arrivalsSQL, and maxPriorities its priorities.
	maxArrivals, maxPriorities = 1_000, 32
)

// tracking is the state for the times when surveys are slow, because they pass the index entries of finished jobs or of kinds
// that the worker cannot handle. Claims then continue each known share from its first job, and occasional scans find the others.
type tracking struct {
	active     bool
	excess     time.Duration // by which recent surveys were too slow
	scan       chan scan     // of the scan in progress, which sends once
	nextScan   time.Duration
	lookedAt   time.Duration // the last search for shares
	priorities []int16       // that have had jobs, the latest last
}

// scan is the result of a scan.
type scan struct {
	survey
	slow bool
	next time.Duration // until the next one
}

// recountSQL returns the first job of each given share from a position on, and counts up to $8 of them. It uses the fair
// queue's index and takes no locks.
var recountSQL = `SELECT r.priority, r.share, n.*
FROM (SELECT unnest($4::smallint[]) AS priority, unnest($5::bigint[]) AS share, unnest($6::timestamptz[]) AS run_at,
	unnest($7::bigint[]) AS id) r
CROSS JOIN LATERAL (
	SELECT ` + pgdb.Finite("min(run_at)") + `, (array_agg(id))[1], count(*), count(*) = $8::integer, bool_or(keyed)
	FROM (SELECT j.run_at, j.id, ` + jobsql.Keyed + ` AS keyed ` + jobsql.FromShare + ` LIMIT $8::integer) j HAVING count(*) > 0) n
WHERE ` + jobsql.HasFairIndex("$1::text")

// arrivalsSQL returns the same columns for the jobs that became ready in the last $5 milliseconds: new ones (jobs_ready,
// jobs_keyed), unparked ones (jobs_unparked), and the finalizers among $6 (jobs_pkey). It takes no locks. At the priorities $4
// it reads only recent index entries. At the others before the last of them it passes all entries, but not their rows.
var arrivalsSQL = sync.OnceValue(func() string {
	from, limit := `SELECT `+sampledColumns+` FROM {s}.jobs j WHERE `, fmt.Sprint(` LIMIT `, maxArrivals)
	const recent = ` > now() - $5::bigint * interval '1 millisecond'`
	newest := func(eligible string) string {
		jobs := from + eligible + ` AND j.state = 'ready' AND j.run_at` + recent
		return `SELECT j.* FROM (SELECT p, lag(p::integer, 1, -32769) OVER (ORDER BY p) AS previous FROM unnest($4::smallint[]) AS p) p
	CROSS JOIN LATERAL ((` + jobs + ` AND j.priority = p ORDER BY j.run_at DESC, j.id DESC` + limit + `)
		UNION ALL (` + jobs + ` AND j.priority > previous AND j.priority < p ORDER BY j.priority, j.run_at, j.id` + limit + `)) j`
	}
	return `SELECT priority, share, ` + pgdb.Finite("min(run_at)") + `, (array_agg(id ORDER BY run_at, id))[1], count(*), false, bool_or(keyed)
FROM (` + newest(jobsql.EligibleUnkeyed) + `
	UNION ALL ` + newest(jobsql.EligibleKeyed) + `
	UNION ALL (` + from + jobsql.Eligible + ` AND j.state = 'ready' AND j.unparked_at` + recent + ` ORDER BY j.unparked_at DESC` + limit + `)
	UNION ALL ` + from + `j.id = ANY ($6::bigint[]) AND (j.state = 'ready' AND ` + jobsql.Eligible + `) IS TRUE) j
WHERE ` + jobsql.HasFairIndex("$1::text") + `
GROUP BY priority, share`
})

func scanSample(row pgx.CollectableRow) (s sample, err error) {
	var runAt time.Time
	var id int64
	err = row.Scan(&s.priority, &s.share, &runAt, &id, &s.jobs, &s.more, &s.keyed)
	s.first = position(s.priority, runAt, id)
	return s, err
}

// recountStep returns the step that samples shares again, in order. It omits those without jobs.
func recountStep(db *pgdb.DB, r *claim.Request, shares []sample, jobs int, into *[]sample) pgdb.Step {
	return step(db, r, recountSQL, pgdb.ScanRows(into, scanSample),
		pgdb.Column(shares, func(s sample) int16 { return s.priority }),
		pgdb.Column(shares, func(s sample) int64 { return s.share }),
		pgdb.Column(shares, func(s sample) pgtype.Timestamptz {
			if s.first.RunAt.IsZero() {
				return pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true}
			}
			return pgtype.Timestamptz{Time: s.first.RunAt, Valid: true}
		}),
		pgdb.Column(shares, func(s sample) int64 { return int64(s.first.ID) }), int32(jobs))
}

// find returns the shares among which a claim is divided, or none if it can take every job.
func (s *Scheduler) find(ctx context.Context, db *pgdb.DB, r *claim.Request) (*survey, error) {
	t := &s.tracking
	s.scanIfDue(ctx, db, *r)
	if t.active {
		return s.track(ctx, db, r)
	}
	found, free := new(survey), r.Limit
	if r.FreeSlots != 0 {
		free = r.FreeSlots
	}
	t.lookedAt = s.elapsed()
	steps := []pgdb.Step{surveyStep(db, r, s.rotation, min(max(free, minNamedSteps), maxNamedSteps), false, found), pgdb.AddTime(&found.took)}
	due := r.Promote
	if due && r.Ranges == nil { // with ranges, searches from the front are slow
		steps = append(steps, pgdb.Step{SQL: db.SQL(hasDueSQL), Args: []any{r.Queue}, Rows: pgdb.ScanValue(&due)})
	}
	err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, steps...)
	found.due = due
	t.excess, t.active = max(t.excess+found.took-found.expected-surveyTime, 0), claim.TimedOut(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parents = nil
	for _, sh := range s.shares {
		sh.forgetJobs()
	}
	return found, err
}

func (sh *share) forgetJobs() { sh.jobs, sh.more, sh.keyed = 0, false, false }

// scanIfDue starts a scan if one is due, and applies one that has ended. Every scan starts from the front, so no position can
// lose a job.
func (s *Scheduler) scanIfDue(ctx context.Context, db *pgdb.DB, r claim.Request) {
	t := &s.tracking
	if t.scan == nil && (t.active || t.excess >= tolerance) && s.elapsed() >= t.nextScan {
		result, from := make(chan scan, 1), s.rotation
		run := func(ctx context.Context) { result <- scanShares(ctx, db, r, from) }
		t.scan = result
		if s.Go != nil {
			s.Go(run)
		} else {
			run(ctx)
		}
	}
	select {
	case done := <-t.scan:
		s.scanned(&done)
	default:
	}
}

func (s *Scheduler) scanned(done *scan) {
	t := &s.tracking
	t.scan, t.nextScan, t.active, t.excess = nil, s.elapsed()+done.next, done.slow, 0
	if done.slow {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.recordLocked(done.samples)
		s.rotation.advance(&done.survey, func(key) bool { return s.rivals < scanJobs })
	}
}

// scanShares runs a scan, outside the pool and without the session's timeouts. It also times a small survey, since those of
// claims may have been slow only because the server was busy. After a failure, claims survey again and report any error.
func scanShares(ctx context.Context, db *pgdb.DB, r claim.Request, from rotation) (done scan) {
	surveyFor := func(jobs, steps int, into *survey) pgdb.Step {
		r.Limit = jobs
		return surveyStep(db, &r, from, steps, true, into)
	}
	var small survey
	began := time.Now()
	err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, PoolWait: pgdb.NoPoolWait, Timeout: scanTimeout, Retry: pgdb.NoRetry},
		pgdb.Step{SQL: pgdb.NoTimeoutsSQL}, pgdb.CancelAfter(scanTimeout),
		surveyFor(scanJobs, scanSteps, &done.survey), pgdb.AddTime(&done.took),
		surveyFor(1, maxNamedSteps, &small), pgdb.AddTime(&small.took))
	done.slow = err == nil && small.took-done.took > small.expected+surveyTime
	done.next = min(max(scanRatio*time.Since(began), time.Second), time.Minute)
	return done
}

// track is find while surveys are slow. It samples the known shares that are first in line, and those that have new jobs.
func (s *Scheduler) track(ctx context.Context, db *pgdb.DB, r *claim.Request) (*survey, error) {
	known, parents := s.tracked()
	t, began := &s.tracking, s.elapsed()
	var arrived, samples []sample
	var limited bool
	steps := []pgdb.Step{
		step(db, r, arrivalsSQL(), pgdb.ScanRows(&arrived, scanSample),
			t.priorities, pgdb.Millis(min(began-t.lookedAt, time.Minute)+claim.CommitLag), parents),
		{SQL: db.SQL(`SELECT ` + queueLimited), Args: []any{r.Queue}, Rows: pgdb.ScanValue(&limited)},
	}
	for ; steps != nil || len(known) > 0 && !fill(samples, r.Limit); steps = nil {
		n := 0
		for jobs := 0; n < len(known) && (n < maxNamedSteps || jobs < r.Limit); n++ {
			jobs += known[n].jobs
		}
		var current []sample
		recount := recountStep(db, r, known[:n], r.Limit/max(n, minNamedSteps)+2, &current)
		if err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, append(steps, recount)...); err != nil {
			return nil, err
		}
		s.replace(known[:n], current)
		known, samples = known[n:], append(samples, current...)
	}
	t.lookedAt = began
	if samples = append(samples, arrived...); !limited && !fill(samples, r.Limit) {
		s.replace(nil, arrived)
		samples = nil
	}
	return &survey{samples: samples, due: r.Promote}, nil
}

// fill reports whether the shares may have n jobs.
func fill(samples []sample, n int) bool {
	return slices.ContainsFunc(samples, func(s sample) bool {
		n -= s.jobs
		return n <= 0 || s.more
	})
}

// tracked returns the shares that are known to have jobs, by their right to another, and the jobs that may have become ready
// as finalizers. It notes the shares' priorities.
func (s *Scheduler) tracked() (known []sample, parents []int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.tracking
	inLine := func(a, b *share) int { return compare(a, b, int64(a.held()), int64(b.held())) }
	for _, sh := range slices.SortedFunc(maps.Values(s.shares), inLine) {
		if sh.jobs > 0 {
			known = append(known, sh.sample)
		}
		if !slices.Contains(t.priorities, sh.priority) {
			t.priorities = append(t.priorities[max(len(t.priorities)+1-maxPriorities, 0):], sh.priority)
		}
	}
	if s.parents == nil {
		s.parents = map[tree.ID]time.Duration{}
	}
	for id, endedAt := range s.parents {
		parents = append(parents, int64(id))
		if s.elapsed()-endedAt > claim.CommitLag {
			delete(s.parents, id)
		}
	}
	return known, parents
}

// replace discards old samples and records current ones.
func (s *Scheduler) replace(old, current []sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range old {
		s.shares[o.key].forgetJobs()
	}
	s.recordLocked(current)
}
