package view

import (
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Job is a job in full.
type Job struct {
	RunLabel
	ID             tree.ID         `json:"id"`
	Place          storetype.Place `json:"place"`
	Tree           tree.ID         `json:"tree"`
	Parent         tree.ID         `json:"parent,omitempty"`
	Kind           string          `json:"kind"`
	Queue          string          `json:"queue"`
	State          tree.State      `json:"state"`
	Held           bool            `json:"held"`
	Priority       int             `json:"priority"`
	CreatedAt      time.Time       `json:"created_at"`
	RunAt          time.Time       `json:"run_at"`
	StartedAt      *time.Time      `json:"started_at"`
	StalledAt      *time.Time      `json:"stalled_at"`
	StalledBy      tree.ID         `json:"stalled_by,omitempty"` // a dead letter that blocks it, at any depth
	FailedAt       *time.Time      `json:"failed_at"`
	FinishedAt     *time.Time      `json:"finished_at"`
	Attempt        int             `json:"attempt"`
	MaxAttempts    int             `json:"max_attempts"`
	Lost           int             `json:"lost"`
	Snoozes        int             `json:"snoozes"`
	Restores       int             `json:"restores"` // restores after its own failure, since the last edit or success
	Worker         tree.WorkerID   `json:"worker,omitempty"`
	Version        string          `json:"version,omitempty"` // of the application, in its last attempt
	TimeoutSeconds float64         `json:"timeout_seconds"`   // 0: the worker's default; -1: none
	Round          int             `json:"round"`
	Sealed         bool            `json:"sealed"`
	After          []string        `json:"after,omitempty"`   // the keys of its dependencies
	Blocked        bool            `json:"blocked,omitempty"` // it waits for its or an ancestor's dependencies, or did when it ended
	Closing        string          `json:"closing,omitempty"`
	ClosingBy      string          `json:"closing_by,omitempty"`
	ClosingWhy     string          `json:"closing_why,omitempty"`
	SealBy         *time.Time      `json:"seal_by,omitempty"`
	DeadlineAt     *time.Time      `json:"deadline_at,omitempty"`
	Progress       *float32        `json:"progress,omitempty"`
	Checkpoint     json.RawMessage `json:"checkpoint,omitempty"`
	StepInFlight   string          `json:"step_in_flight,omitempty"` // a started step that must not run twice
	Steps          json.RawMessage `json:"steps,omitempty"`          // completed steps, with their results
	OnceOnly       bool            `json:"once_only,omitempty"`      // it has once or once_for
	Circuit        string          `json:"circuit,omitempty"`        // the circuit that deferred it
	Skipped        bool            `json:"skipped,omitempty"`
	SkipOnTimeout  bool            `json:"skip_on_timeout,omitempty"` // a signal step that its timeout skips
	Actor          string          `json:"actor,omitempty"`
	Group          string          `json:"group,omitempty"`
	Limit          string          `json:"limit,omitempty"`
	MaxRunning     int             `json:"max_running,omitempty"` // of a root: the limit of its tree
	OnDead         tree.DeadPolicy `json:"on_dead"`
	Children       Counters        `json:"children"`
	Pages          *Pages          `json:"pages,omitempty"` // if it is a paged job
	Key            string          `json:"key,omitempty"`
	DedupKey       string          `json:"dedup_key,omitempty"`
	DroppedKey     string          `json:"dropped_key,omitempty"`
	Tags           []string        `json:"tags"`
	Share          string          `json:"share,omitempty"` // the tenant whose slots it uses in a fair queue
	Subject        string          `json:"subject,omitempty"`
	Origin         string          `json:"origin,omitempty"`
	Impact         tree.Impact     `json:"impact"` // on its subject, while it is live or dead: none, degraded or blocking
	Args           json.RawMessage `json:"args"`
	Meta           json.RawMessage `json:"meta,omitempty"`
	Result         json.RawMessage `json:"result,omitempty"`
	Reason         tree.Reason     `json:"reason,omitempty"`
	Error          string          `json:"error,omitempty"`
	Headline       string          `json:"headline,omitempty"`    // the part of the error that says what went wrong
	Fingerprint    string          `json:"fingerprint,omitempty"` // of a dead letter
	Kept           bool            `json:"kept,omitempty"`        // a dead letter that is exempt from retention
	Orphan         bool            `json:"orphan,omitempty"`      // set by NewDeadLetter, like PurgeAt
	PurgeAt        *time.Time      `json:"purge_at,omitempty"`    // when the retention of a dead letter ends
	Dismissal      *Dismissal      `json:"dismissal,omitempty"`   // if it was dismissed
	Failures       []Failure       `json:"failures"`              // newest first

	Row *StepRow `json:"row,omitempty"` // if it is a row of a pipeline's step; its args are the row's value

	Needs *tree.StepNeeds `json:"needs,omitempty"` // if it has needs, waits behind one, or is needed by a waiting step

	Warnings []string `json:"warnings,omitempty"` // such as children that its handler returned too late; the latest ten, newest first
}

// StepRow says which row of a step a job is.
type StepRow struct {
	Step    string  `json:"step"`
	Number  int     `json:"number"` // from 1
	Job     tree.ID `json:"job"`    // of the row
	StepJob tree.ID `json:"step_job"`
	Inner   string  `json:"inner,omitempty"` // the name of the row's step that this job is; "": it is the row
}

// Failure is one failed attempt of a job.
type Failure struct {
	At       time.Time     `json:"at"`
	Attempt  int           `json:"attempt"`
	Round    int           `json:"round"`
	Restore  int           `json:"restore"` // after which restore of the job; 0: before the first
	Outcome  tree.Outcome  `json:"outcome"`
	Worker   tree.WorkerID `json:"worker,omitempty"`
	Version  string        `json:"version,omitempty"` // of the application
	Error    string        `json:"error"`
	Stack    string        `json:"stack,omitempty"`
	Headline string        `json:"headline,omitempty"` // the part of the error that says what went wrong
}

// Counters counts the children of a job by outcome.
type Counters struct {
	Pending   int `json:"pending"`
	Completed int `json:"completed"`
	Dead      int `json:"dead"`
	Cancelled int `json:"cancelled"`
	Removed   int `json:"removed"`
}

// Jobs is a page of live jobs.
type Jobs struct {
	LeftOut

	Jobs []LiveJob `json:"jobs"`
	Next tree.ID   `json:"next"` // cursor of the next page; 0 on the last page

	NextCursor string `json:"next_cursor,omitempty"` // replaces next if the list spans the nodes of a cluster
}

// LiveJob is one job of [Jobs].
type LiveJob struct {
	Child
	RunLabel
	Tree           tree.ID       `json:"tree"`
	CreatedAt      time.Time     `json:"created_at"`
	Worker         tree.WorkerID `json:"worker,omitempty"`
	RunningSeconds float64       `json:"running_seconds"`

	Shown
}

// NewJob returns the view of a job and its failed attempts. stalledBy is its entry in store.StalledJobs, or 0.
func NewJob(j *store.JobRow, stalledBy tree.ID, failed []storetype.AttemptError) Job {
	out := Job{
		ID: j.ID, Place: j.Place, Tree: j.RootID, Parent: j.ParentID, Kind: j.Kind, Queue: j.Queue, State: j.State,
		Held: j.Held, Priority: j.Priority, CreatedAt: j.CreatedAt, RunAt: *encodable(&j.RunAt), StartedAt: j.StartedAt,
		StalledAt: j.StalledAt, StalledBy: stalledBy, FailedAt: j.FailedAt, FinishedAt: j.FinishedAt, Attempt: j.Attempt,
		MaxAttempts: j.MaxAttempts, Lost: j.Lost, Snoozes: j.Snoozes, Restores: j.Restores, Worker: j.WorkerID, Version: j.Version,
		TimeoutSeconds: j.Timeout.Seconds(), Round: j.Round, Sealed: j.Sealed, After: j.After, Blocked: j.Blocked,
		Closing: j.Closing, ClosingBy: j.ClosingBy, ClosingWhy: j.ClosingWhy,
		SealBy: encodable(j.SealBy), DeadlineAt: encodable(j.DeadlineAt), Progress: j.Progress, Checkpoint: j.Checkpoint,
		StepInFlight: j.Effect, Steps: j.Steps, OnceOnly: j.OnceOnly, Circuit: j.Circuit, Skipped: j.Skipped, SkipOnTimeout: j.SkipOnTimeout,
		Actor: j.Actor, Group: j.GroupKey, Limit: j.LimitKey, MaxRunning: j.MaxRunning, OnDead: j.OnDead,
		Children: NewCounters(j.Counters), Key: j.ChildKey, DedupKey: j.DedupKey, DroppedKey: j.DroppedKey,
		Tags: append([]string{}, j.Tags...), Args: j.Args, Meta: j.Meta, Result: j.Result, Reason: j.Reason,
		Error: j.Error, Headline: headline.Of(j.Error), Fingerprint: j.Fingerprint, Kept: j.Kept, Failures: []Failure{},
		Share: j.Share, Subject: j.Subject, Origin: j.Origin, Impact: j.Impact, Pages: PagesOf(j),
	}
	if j.Timeout == tree.NoTimeout {
		out.TimeoutSeconds = -1
	}
	for _, f := range failed {
		out.Failures = append(out.Failures, Failure{
			f.At, f.Attempt, f.Round, f.Restore, f.Outcome, f.WorkerID, f.Version, f.Error, f.Stack, headline.Of(f.Error),
		})
	}
	return out
}

// NewCounters returns the view of a job's child counters.
func NewCounters(c storetype.Counters) Counters {
	return Counters{c.Pending, c.Completed, c.Dead, c.Cancelled, c.Removed}
}

// NewJobs returns a page of live jobs. next is the cursor of the following page, or 0.
func NewJobs(found []store.LiveRow, next tree.ID) Jobs {
	out := Jobs{Jobs: make([]LiveJob, len(found)), Next: next}
	for i, j := range found {
		out.Jobs[i] = LiveJob{NewChild(j.ChildRow), RunLabel{}, j.RootID, j.CreatedAt, j.WorkerID, j.Runs.Seconds(), Shown{}}
	}
	return out
}
