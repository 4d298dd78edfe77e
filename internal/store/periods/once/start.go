package once

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Request is a claimed once-only job whose handler is about to be called.
type Request struct {
	jobsql.Fence
	// Harmless is set if the handler only collects the results of the job's rows. It is skipped like any other, but nothing is recorded
	// about it, so a crash does not make it a dead letter.
	Harmless bool
}

// lockJobsSQL locks and reads the claims $1, $2 of the worker $3, using jobs_pkey with SKIP LOCKED.
var lockJobsSQL = `SELECT ` + jobColumns + ` FROM unnest($1::bigint[], $2::bigint[]) AS b(id, seq) CROSS JOIN LATERAL (
		SELECT id, claim_seq, root_id, parent_id, parent_round, child_key, kind, queue, round, args, closing, effect, created_at, started_at,
			once_ms, once_key, once_decided_at, once_repeat_at
		FROM {s}.jobs j WHERE j.id = ANY (ARRAY[b.id]) AND ` + isHeld + ` FOR NO KEY UPDATE SKIP LOCKED) j
	` + withAncestors

const (
	isHeld = `j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint AND j.once_ms IS NOT NULL`

	// heldSQL lists the valid claims among the same, using jobs_pkey, without locks.
	heldSQL = `SELECT b.id, b.seq FROM unnest($1::bigint[], $2::bigint[]) AS b(id, seq)
		WHERE (SELECT ` + isHeld + ` FROM {s}.jobs j WHERE j.id = b.id)`

	// lockStepsSQL takes the advisory locks $1 in their order. Runs that only may be the same work have rows of their own in once_work,
	// so those rows cannot keep two of them from starting a step together. Only this transaction takes the locks.
	lockStepsSQL = `SELECT pg_advisory_xact_lock(k # hashtextextended({name}, 0)) FROM unnest($1::bigint[]) AS k`

	// lockWorkSQL locks the rows $1 to $5 of once_work by their primary key, with SKIP LOCKED, and lists the places of those that it got.
	lockWorkSQL = `SELECT u.n FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[])
			WITH ORDINALITY AS u(name, schedule, period, item, run, n)
		CROSS JOIN LATERAL (SELECT FROM {s}.once_work w
			WHERE (w.name, w.schedule, w.period, w.item, w.run) = (u.name, u.schedule, u.period, u.item, u.run) FOR UPDATE SKIP LOCKED) w`

	// resultsSQL reads the results of the jobs $1, if they have the kinds $2, to which a ciphertext is bound. A result does not pass from
	// one queue to another, which may have other readers, unless $3 is empty. It uses history_id, without locks.
	resultsSQL = `SELECT u.n, h.result FROM unnest($1::bigint[], $2::text[], $3::text[]) WITH ORDINALITY AS u(id, kind, queue, n)
		CROSS JOIN LATERAL (SELECT result FROM {s}.history WHERE id = u.id AND kind = u.kind AND u.queue IN ('', queue) LIMIT 1) h`

	// beginSQL records that the jobs of [insertArgs] begin their work, and marks them. It takes over the rows that are locked for the jobs
	// $11. It leaves out a job whose row another transaction has added meanwhile, for which it waits in the order of the keys.
	beginSQL = `WITH begun AS (` + insertWorkSQL + `begun_by, begun_at) SELECT ` + workValues + `, u.id, clock_timestamp()` + fromWorkSQL + `
		ON CONFLICT ON CONSTRAINT once_work_pkey DO UPDATE SET begun_by = excluded.begun_by, begun_at = excluded.begun_at, interrupted_at = NULL,
			` + forgetExpired + `, once_ms = excluded.once_ms, due_at = greatest(w.due_at, excluded.due_at)
		WHERE (excluded.begun_by IN (SELECT unnest($11::bigint[]))) IS TRUE RETURNING begun_by
	) UPDATE {s}.jobs j SET started_at = now(), effect = '` + reserved.OnceEffect + `' FROM begun b WHERE j.id = ANY (ARRAY[b.begun_by]) RETURNING j.id`

	// forgetExpired keeps a longer period of the new job from reviving a completion that has expired.
	forgetExpired = `done_by = CASE WHEN w.once_ms = 0 OR w.done_at + w.once_ms * interval '1 millisecond' > clock_timestamp() THEN w.done_by END`

	// noteSkipSQL notes the trees $6 on the locked rows $1 to $5 of once_work, if those trees have an undo job. An order that skips its payment
	// and then fails may well be refunded. It uses the primary keys.
	noteSkipSQL = `WITH noted AS MATERIALIZED (
		SELECT o.ctid AS place, u.root
		FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[], $6::bigint[]) AS u(name, schedule, period, item, run, root)
		CROSS JOIN LATERAL (SELECT ctid FROM {s}.once_work o
			WHERE (o.name, o.schedule, o.period, o.item, o.run) = (u.name, u.schedule, u.period, u.item, u.run)
				AND (SELECT ` + jobsql.HasUndoJob + ` FROM {s}.jobs WHERE id = u.root) OFFSET 0) o
	) UPDATE {s}.once_work w SET skipped_in = n.root FROM noted n WHERE w.ctid = ANY (ARRAY[n.place])`

	// markSQL prepares the locked jobs $1, which do not do their work, for their outcomes. Those with $2 get the marker, so that they become
	// dead letters that wait for a decision. Those with $3 have had their turn. It uses jobs_pkey.
	markSQL = `UPDATE {s}.jobs j SET effect = CASE WHEN u.asks THEN '` + reserved.OnceEffect + `' END, started_at = CASE WHEN u.started THEN now() END
		FROM unnest($1::bigint[], $2::boolean[], $3::boolean[]) AS u(id, asks, started) WHERE j.id = ANY (ARRAY[u.id])`
)

// Start decides whether once-only jobs run, and records the start of those that do. That is on disk when it returns, and from then on
// such a job does not return to its queue, unless its worker first removes [reserved.OnceEffect] from its effects. The caller settles the
// other jobs with failure.OfOnce. A stale claim has the zero answer. The call is safe to repeat.
//
// Locks: the jobs, SKIP LOCKED; an advisory lock for each step, in ascending order; the rows of once_work, SKIP LOCKED.
func Start(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, requests []Request) (map[jobsql.Fence]Answer, error) {
	var s starter
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, Commit: pgdb.DurableCommit, LockWait: pgdb.BriefWait}
	err := pgdb.Pipeline(ctx, db, o, func(tx pgdb.Tx) error {
		s = starter{db: db, tx: tx, answers: make(map[jobsql.Fence]Answer, len(requests))}
		return s.run(ctx, worker, requests)
	})
	if pgdb.IsLockTimeout(err) { // another worker has stalled in this transaction
		for _, r := range requests {
			s.answers[r.Fence] = Answer{Verdict: Locked}
		}
	} else if err != nil {
		return nil, fmt.Errorf("check %d once-only jobs: %w", len(requests), err)
	}
	return s.answers, nil
}

// starter is one transaction of [Start].
type starter struct {
	db      *pgdb.DB
	tx      pgdb.Tx
	answers map[jobsql.Fence]Answer
}

func (s *starter) run(ctx context.Context, worker tree.WorkerID, requests []Request) error {
	jobs, err := s.lockJobs(ctx, worker, requests)
	if err != nil || len(jobs) == 0 {
		return err
	}
	unreadable, err := identify(ctx, s.db, s.tx, jobs)
	if err != nil {
		return err
	}
	for _, j := range jobs {
		if unreadable[j] {
			s.answers[j.Fence] = Answer{Verdict: Unreadable, Why: "this once-only job is known by args that cannot be decrypted; give its worker the key"}
		}
	}
	jobs = pgdb.Without(jobs, func(j *job) bool { return unreadable[j] })
	jobs, locked, err := s.lockAndRead(ctx, jobs)
	if err != nil {
		return err
	}
	begin, others := s.decide(jobs)
	if err := s.readResults(ctx, others); err != nil {
		return err
	}
	if err := s.askAboutLostResults(ctx, others); err != nil {
		return err
	}
	return s.write(ctx, begin, others, locked)
}

// lockJobs returns the jobs that have yet to be decided.
func (s *starter) lockJobs(ctx context.Context, worker tree.WorkerID, requests []Request) (jobs []*job, err error) {
	harmless := map[jobsql.Fence]bool{}
	for _, r := range requests {
		harmless[r.Fence] = r.Harmless
	}
	ids, seqs := jobsql.FenceArrays(pgdb.Column(requests, func(r Request) jobsql.Fence { return r.Fence }))
	args := []any{ids, seqs, int64(worker)}
	if err := pgdb.QueryTx(ctx, s.tx, s.db.SQL(lockJobsSQL), args, scanJobs(&jobs)); err != nil {
		return nil, err
	}
	if len(jobs) < len(requests) {
		var f jobsql.Fence
		held := pgdb.ScanEach([]any{(*int64)(&f.ID), &f.Seq}, func() { s.answers[f] = Answer{Verdict: Locked} })
		if err := pgdb.QueryTx(ctx, s.tx, s.db.SQL(heldSQL), args, held); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(jobs, func(j *job) bool {
		j.harmless = harmless[j.Fence]
		switch {
		case j.marked && j.started: // the response to an earlier call was lost
			s.answers[j.Fence] = Answer{Verdict: Run}
		case j.terminating:
			s.answers[j.Fence] = Answer{Verdict: Release}
		default:
			s.answers[j.Fence] = Answer{Verdict: Locked} // until it is decided
			return false
		}
		return true
	}), nil
}

// lockAndRead adds the events to the jobs. It leaves out a job whose row of once_work exists, but could not be locked. The rows are read in
// a later statement than the one that locks them, which would compare a new row with the jobs of an old snapshot.
func (s *starter) lockAndRead(ctx context.Context, jobs []*job) (_ []*job, locked map[*job]bool, err error) {
	if keys := stepLocks(jobs); len(keys) > 0 {
		if err := s.db.ExecTx(ctx, s.tx, lockStepsSQL, keys); err != nil {
			return nil, nil, err
		}
	}
	locked = map[*job]bool{}
	var n int
	if err := pgdb.Queue(ctx, s.tx, s.db.SQL(lockWorkSQL), workArgs(jobs), pgdb.ScanEach([]any{&n}, func() { locked[jobs[n-1]] = true })); err != nil {
		return nil, nil, err
	}
	if err := queueKeptKeys(ctx, s.db, s.tx, jobs); err != nil {
		return nil, nil, err
	}
	if err := readRecords(ctx, s.db, s.tx, jobs); err != nil {
		return nil, nil, err
	}
	rest := pgdb.Without(jobs, func(j *job) bool { return j.hasRecord && !locked[j] })
	if err := readPastSteps(ctx, s.db, s.tx, rest); err != nil {
		return nil, nil, err
	}
	if err := readOtherNames(ctx, s.db, s.tx, rest); err != nil {
		return nil, nil, err
	}
	if err := readForgotten(ctx, s.db, s.tx, rest); err != nil {
		return nil, nil, err
	}
	if err := readUncheckedRows(ctx, s.db, s.tx, rest); err != nil {
		return nil, nil, err
	}
	if err := readLackingRows(ctx, s.db, s.tx, rest); err != nil {
		return nil, nil, err
	}
	return rest, locked, readRows(ctx, s.db, s.tx, rest)
}

// stepLocks returns the keys of the advisory locks for the jobs' steps, in ascending order.
func stepLocks(jobs []*job) (keys []int64) {
	for _, j := range jobs {
		if j.work.Schedule != "" {
			hash := fnv.New64a()
			fmt.Fprintf(hash, "%q %q %q", j.work.Schedule, j.work.Period, j.work.name)
			keys = append(keys, int64(hash.Sum64()))
		}
	}
	return pgdb.SortedUnique(keys)
}

// decide answers the jobs, and returns those that are to begin their work. Their answers are known only once that is written.
func (s *starter) decide(jobs []*job) (begin, others []*job) {
	beginning := map[work][]*job{} // in any run
	for _, j := range jobs {
		key := j.work
		key.Run = ""
		for _, other := range beginning[key] {
			if other.work == j.work || other.work.MayBe(j.work.Identity) {
				j.events = append(j.events, event{kind: running, job: other.ID})
			}
		}
		answer := j.decide()
		if answer.Verdict == Run && !j.harmless {
			beginning[key] = append(beginning[key], j)
			begin = append(begin, j)
			continue
		}
		s.answers[j.Fence] = answer
		others = append(others, j)
	}
	return begin, others
}

// readResults gives the skipped jobs the results of those that did their work. A step that had none gets null, by which its dependents can
// tell that it has completed.
func (s *starter) readResults(ctx context.Context, jobs []*job) error {
	skipped := pgdb.Without(jobs, func(j *job) bool { return s.answers[j.Fence].Verdict != Skip })
	if len(skipped) == 0 {
		return nil
	}
	reuse := func(j *job, result []byte) {
		if result == nil && j.isStep && j.run != nil {
			result = []byte("null")
		}
		answer := s.answers[j.Fence]
		answer.Result = result
		s.answers[j.Fence] = answer
	}
	for _, j := range skipped {
		if j.hadNoResult(s.answers[j.Fence].cause) {
			reuse(j, nil)
		}
	}
	args := []any{
		pgdb.Column(skipped, func(j *job) int64 { return int64(s.answers[j.Fence].cause.job) }),
		pgdb.Column(skipped, func(j *job) string { return j.kind }),
		pgdb.Column(skipped, func(j *job) string {
			if j.run != nil {
				return ""
			}
			return j.queue
		}),
	}
	var n int
	var result []byte
	return pgdb.Queue(ctx, s.tx, s.db.SQL(resultsSQL), args, pgdb.ScanEach([]any{&n, &result}, func() { reuse(skipped[n-1], slices.Clone(result)) }))
}

// write sends its statements with the commit.
func (s *starter) write(ctx context.Context, begin, others []*job, locked map[*job]bool) error {
	verdict := func(j *job) Verdict { return s.answers[j.Fence].Verdict }
	others = pgdb.Without(others, func(j *job) bool { return verdict(j) == Release && !j.marked })
	if len(others) > 0 {
		err := s.db.ExecTx(ctx, s.tx, markSQL, idsOf(others),
			pgdb.Column(others, func(j *job) bool { return verdict(j) == Ask }),
			pgdb.Column(others, func(j *job) bool { return verdict(j) == Skip || verdict(j) == Run }))
		if err != nil {
			return err
		}
	}
	if skipped := pgdb.Without(others, func(j *job) bool { return verdict(j) != Skip || !locked[j] || j.ID == j.root }); len(skipped) > 0 {
		roots := pgdb.Column(skipped, func(j *job) int64 { return int64(j.root) })
		if err := s.db.ExecTx(ctx, s.tx, noteSkipSQL, append(workArgs(skipped), roots)...); err != nil {
			return err
		}
	}
	if len(begin) == 0 {
		return nil
	}
	fences := map[tree.ID]jobsql.Fence{}
	for _, j := range begin {
		fences[j.ID] = j.Fence
	}
	args := append(insertArgs(begin), idsOf(pgdb.Without(begin, func(j *job) bool { return !locked[j] })))
	var id tree.ID
	return pgdb.Queue(ctx, s.tx, s.db.SQL(beginSQL), args, pgdb.ScanEach([]any{(*int64)(&id)}, func() { s.answers[fences[id]] = Answer{Verdict: Run} }))
}

func idsOf(jobs []*job) []int64 { return pgdb.Column(jobs, func(j *job) int64 { return int64(j.ID) }) }
