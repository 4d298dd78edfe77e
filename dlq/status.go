package dlq

import (
	"context"
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// Status summarizes what needs an operator's attention.
type Status struct {
	At time.Time // when it was read, by the database clock

	DeadLetters     int64       // their exact number
	DeathsPerMinute StatusCount // the dead letters that died in the last minute
	Causes          []Cause     // the 15 largest causes, as from [Letters.Causes]
	MoreCauses      bool        // whether there are others
	DiedAgain       []string    // the ids of those Causes whose Sample died after a retry, so that another is unlikely to help

	SupersededTrees   []tree.ID        // up to 100 trees of each server that have dead letters, and that a later run has replaced
	SupersededLetters int64            // their dead letters, which are part of DeadLetters. A retry by filter leaves them.
	SupersededCauses  map[string]int64 // the same, by the id of their cause

	StalledTrees         StatusCount   // the trees in which a finalizer waits for a dead child
	StalledFor           time.Duration // the longest time that one of them has waited
	Orphans, OrphanTrees StatusCount   // the dead letters whose parent has ended, with their dead descendants, and their trees
	HeldTrees            StatusCount   // the live trees whose root is held
	// IncompleteTrees counts the trees whose root completed in the last 24 hours although some of its own children are dead, or were deleted or
	// detached, or after dead letters had been deleted, purged or dismissed at any depth.
	IncompleteTrees StatusCount
	IncompleteRoots []tree.ID   // the newest ten of those
	WaitingSignals  StatusCount // the steps that wait for a signal. They do not count as needing attention.

	PausedQueues []string          // their names, in ascending order
	PausedBy     map[string]string // who paused each of them
	Workers      StatusWorkers     // the registered workers
	Bulks        []Bulk            // up to ten bulk operations that are unfinished, or stopped themselves in the last 24 hours

	// These list the first ten names each of the schedules that have waited more than a minute for a scheduler, whose last tick
	// failed, and that are paused.
	OverdueSchedules, FailingSchedules, PausedSchedules []string
	MissingPeriods                                      int64 // those of all schedules. Problems name them.
	WaitingSteps                                        int64 // the steps that wait for their needs. Problems name the causes that need an operator.

	Problems     []StatusProblem // up to ten of each type
	MoreProblems bool            // whether some were omitted, or there are too many live jobs to examine all

	needsAttention bool
}

// NeedsAttention is the test of "coppice status --exit-code", for the status as it was read.
func (s *Status) NeedsAttention() bool { return s.needsAttention }

// StatusProblem is something that keeps jobs from finishing, or is about to remove dead letters. Fields that do not apply are zero.
type StatusProblem struct {
	// Type is no_worker, unhandled_kind, encrypted_condition, held_jobs, open_jobs, backlog, blocked_schedule, no_scheduler, failed_reload, wrong_file,
	// different_files, lost_pause, undeclared_pipeline, dropped_ticks, undecided, blocked_steps, unmet_need, outdated_steps, possibly_outdated,
	// missing_periods, slow_step, purge, purged_children, stalled_key, no_archive, postponed_purge or uneven_settings.
	// docs/reference/status.md defines them.
	Type           string
	NeedsAttention bool     // false while it may well pass by itself
	Text           string   // a description for people
	Command        []string // the arguments of the coppice command to run next

	Queue, Kind, Limit, Schedule string  // what it concerns
	Job, Tree                    tree.ID // one of its jobs, or the run that blocks a schedule

	Count StatusCount // its jobs, dead letters, ticks, periods or workers
	// Cause is of a backlog: limit, queue_limit, tree_limit, group, circuit, start or workers. Of blocked steps or an unmet need: as in
	// tree.NeedCause. Of a lost pause: schedule or queue. Of a pipeline that no worker declares: undeclared. Of the latest dropped tick:
	// duplicate, deadline, purge, missed or params. Of an old worker that serves once-only jobs: once.
	Cause      string
	Wait       time.Duration   // the longest so far
	Drain      time.Duration   // the estimated time that a backlog needs without new jobs, or 0 if unknown
	PurgeAt    *time.Time      // when the first dead letter expires
	Finalizers []tree.ID       // the first ten that the purge resumes
	Change     *StatusChange   // the last related row of the audit log, or nil
	OtherHolds []StatusChange  // up to ten such rows for recent holds in the queue by other people, or for other reasons
	Workers    []tree.WorkerID // those whose reload failed, or that have an older file
	Errors     []string        // why the reload failed
}

// StatusChange is a row of the audit log, with the fields of store.AuditRow except Age.
type StatusChange struct {
	ID                           int64
	At                           time.Time
	RootID, JobID                tree.ID
	Action, Queue, Actor, Reason string
	Detail                       json.RawMessage
}

// StatusCount is a count that examines a limited number of rows, newest first.
type StatusCount struct {
	N       int64 // the number found
	AtLeast bool  // whether there were more rows than it examined, so that the true number may be higher
}

// StatusWorkers counts workers by the state of their leases.
type StatusWorkers struct {
	Live     int // workers that claim jobs
	Stopping int // workers that are shutting down
	Expired  int // workers that have stopped sending heartbeats, and that no reaper has removed yet
}

// StatusFilter selects what a [Status] covers. The zero value selects everything.
type StatusFilter struct {
	// Queues limits it to the dead letters, roots and workers of these queues, and omits bulk operations. Nil matches
	// any queue, and an empty non-nil list matches none.
	Queues []string
}

// Status returns the summary that "coppice status" prints. It takes no locks, and its parts are read one after another,
// so they can differ slightly while jobs run.
//
// Its cost is bounded: each [StatusCount] examines 10,000 deaths, stalled finalizers, live trees or finished trees.
// Orphans are looked for among 100,000 dead letters or the dead children of 10,000 parents, and counted up to 10,000.
//
// Errors: [ErrBadFilter].
func (l *Letters) Status(ctx context.Context, f StatusFilter) (*Status, error) {
	status, err := summary.Read(ctx, l.db, f.Queues, summary.MaxRows)
	if err != nil {
		return nil, err
	}
	out := twin.Of[*Status](status)
	out.needsAttention = status.NeedsAttention()
	return out, nil
}
