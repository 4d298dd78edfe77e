package product

import (
	"fmt"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/tree"
)

const (
	// logRootsSQL lets the ledger see every tree, even one that is cancelled at once and leaves no history.
	logRootsSQL = `CREATE TABLE new_roots (id bigint, args json, meta json);
		CREATE FUNCTION log_root() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS
			$$ BEGIN INSERT INTO new_roots VALUES (NEW.id, NEW.args, NEW.meta); RETURN NULL; END $$;
		CREATE TRIGGER log_root AFTER INSERT ON {s}.jobs FOR EACH ROW WHEN (NEW.parent_id IS NULL) EXECUTE FUNCTION log_root()`

	// lookSQL reads nothing of the record.
	lookSQL = `WITH roots AS (DELETE FROM new_roots RETURNING *) SELECT (SELECT json_agg(roots ORDER BY id) FROM roots),
		(SELECT json_agg(j ORDER BY id) FROM (
			SELECT id, root_id AS root, child_key AS key, held, state IN ('ready', 'running') AS ready, false AS dead, '' AS reason FROM {s}.jobs
			UNION ALL SELECT id, root_id, child_key, false, false, true, reason FROM {s}.dead_jobs) j),
		(SELECT string_agg(concat(cursor_at, ticks_skipped, backfill), '' ORDER BY name) FROM {s}.schedules)`

	startClocksSQL = `UPDATE {s}.schedules SET cursor_at = $1::timestamptz, due_at = now()`

	// moveClockSQL sets the schedules' clocks to $1, and makes live jobs older by $2.
	moveClockSQL = `WITH aged AS (
			UPDATE {s}.jobs SET created_at = created_at - $2::interval, run_at = run_at - $2::interval, deadline_at = deadline_at - $2::interval
		), waited AS (
			UPDATE {s}.need_steps SET waiting_since = waiting_since - $2::interval, timeout_at = timeout_at - $2::interval WHERE waiting_since IS NOT NULL
		) UPDATE {s}.schedules SET clock_offset_us = extract(epoch FROM $1::timestamptz - now()) * 1000000,
			due_at = CASE WHEN $2::interval = '0' THEN due_at
				ELSE now() + (extract(epoch FROM due_at - $1::timestamptz) * 1000000 + clock_offset_us) * interval '1 microsecond' END`

	// setOwnerSQL keeps the test kit from running the schedules, unless $1 is NULL.
	setOwnerSQL = `UPDATE {s}.schedules SET owner = $1::text`
)

// newRoot is a row of new_roots.
type newRoot struct {
	ID         tree.ID
	Args, Meta map[string]string
}

// seenJob is a live job or a dead letter.
type seenJob struct {
	ID, Root          tree.ID
	Key               string
	Held, Ready, Dead bool
	Reason            tree.Reason
}

func (s *season) exec(sql string, args ...any) {
	s.check(s.env.Pool().Exec(s.ctx(), s.db.SQL(sql), args...))
}

// look tells the ledger which jobs exist, and reports whether anything has changed.
func (s *season) look() (changed bool) {
	var roots []newRoot
	var jobs []seenJob
	var progress string
	s.check(nil, s.env.Pool().QueryRow(s.ctx(), s.db.SQL(lookSQL), pgx.QueryExecModeCacheStatement).Scan(&roots, &jobs, &progress))
	before := s.stored
	s.stored = fmt.Sprint(jobs, progress)
	s.enterJobs(roots, jobs)
	return s.stored != before || len(roots) > 0
}

// runScheduler takes steps until nothing changes, unless the scheduler is down.
func (s *season) runScheduler() {
	if s.schedulerDown {
		return
	}
	for more := true; more; more = s.look() {
		s.check(s.scheduler.RunDue(s.ctx()))
	}
	for _, l := range s.schedules {
		if s.hasNeeds {
			l.checkWaits()
		}
		l.compareRecords(true)
	}
}

// moveClock is much cheaper than the test kit's Advance, but does not age the history.
func (s *season) moveClock(to time.Time) {
	s.exec(moveClockSQL, to, to.Sub(s.now))
	s.enterTime(to)
	for _, r := range s.runs {
		if r.isLive() && r.schedule.deadline > 0 {
			s.check(control.TerminateOverdue(s.ctx(), s.db, 1_000))
			s.finishTerminations()
			s.look()
			return
		}
	}
}

func (s *season) finishTerminations() {
	roots, _, err := control.TerminatingTrees(s.ctx(), s.db, 0, 1_000)
	s.check(nil, err)
	for _, root := range roots {
		s.check(control.Cascade(s.ctx(), s.db, root))
	}
}

// pass lets time pass, and stops at each tick for the scheduler and the worker.
func (s *season) pass(d time.Duration) {
	s.runAllJobs()
	for end := s.now.Add(d); s.now.Before(end); {
		s.moveClock(s.nextTick(end))
		s.runScheduler()
		s.runAllJobs()
	}
}

// nextTick returns the next tick of any schedule, or end if that is earlier.
func (s *season) nextTick(end time.Time) time.Time {
	for _, l := range s.schedules {
		if ticks := l.timetable.ticks(s.now, end); len(ticks) > 0 {
			end = ticks[0]
		}
	}
	return end
}

// outage lets time pass without a scheduler or a worker. The history ages, and a reaper purges it.
func (s *season) outage(d time.Duration) {
	if s.hasNeeds { // the test kit would do this unseen, and so start deadlines
		s.release()
		s.look()
	}
	s.logf("nothing runs for %v", d)
	s.schedulerDown = true
	s.aged += d
	s.exec(setOwnerSQL, "another program")
	s.env.Advance(s.t, d)
	s.exec(setOwnerSQL, nil)
	s.enterTime(s.now.Add(d))
	s.look()
	s.compareSteps(s.runs)
	s.compareStatus()
}

func (s *season) registerWorker() {
	var registered struct{ Worker string }
	s.worker.path = "/workers"
	kinds := []string{nightKind}
	s.call(http.MethodPost, "", object{"queues": []string{remoteQueue}, "kinds": kinds, "finalizer_kinds": kinds, "lease": "1h"}, &registered)
	s.worker.path += "/" + registered.Worker
}

// runAllJobs runs jobs until none is left, unless the worker is down.
func (s *season) runAllJobs() {
	for !s.workerDown && s.runJob() {
		if !s.hasReadyJob() || (s.hasNeeds && s.chance(0.2)) {
			s.compare()
			s.runScheduler()
		}
	}
}

func (s *season) hasReadyJob() bool {
	for _, r := range s.runs {
		for _, j := range r.jobs {
			if j.Ready && !j.Held {
				return true
			}
		}
	}
	return false
}

// runJob is the handler of all jobs. It runs one, and enters its outcome in the ledger.
func (s *season) runJob() bool {
	if !s.hasReadyJob() {
		return false
	}
	claimed := s.claimJob()
	s.requiref(len(claimed) == 1, "a job is ready, but the worker gets none")
	s.requiref(s.startJob(claimed[0]), "job %d belongs to no run", claimed[0].ID)
	s.settleJob(claimed[0])
	return true
}

type claimedJob struct {
	ID    tree.ID
	Claim int64
}

// claimJob claims at most one job.
func (s *season) claimJob() []claimedJob {
	var claimed struct {
		Cursor string
		Jobs   []claimedJob
	}
	s.call(http.MethodPost, "/claim", object{"limit": 1, "wait": 0, "cursor": s.worker.cursor}, &claimed)
	s.worker.cursor = claimed.Cursor
	return claimed.Jobs
}

// startJob reports false if the ledger does not know the job.
func (s *season) startJob(got claimedJob) bool {
	r, step := s.stepOfJob(got.ID)
	if r != nil {
		r.checkStepStarts(step)
	}
	return r != nil
}

func (s *season) settleJob(got claimedJob) {
	r, step := s.stepOfJob(got.ID)
	outcome := "fatal"
	if !s.chance(s.failureRate) {
		outcome = "complete"
		r.outcomes[step] = stepCompleted
		r.enterCompletion(step)
	}
	s.logf("  %v, step %q: %s", r, step, outcome)
	s.call(http.MethodPost, "/settle", object{"outcomes": []object{{"id": got.ID, "claim": got.Claim, "outcome": outcome}}}, nil)
	if outcome == "fatal" {
		s.finishTerminations()
	}
	s.look()
}

func (s *season) stepOfJob(id tree.ID) (*ledgerRun, string) {
	for _, r := range s.runs {
		for step, j := range r.jobs {
			if j.ID == id {
				return r, step
			}
		}
	}
	return nil, ""
}
