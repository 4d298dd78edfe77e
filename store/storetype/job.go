package storetype

import (
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// JobRow is everything stored about one job. Unset strings are empty. Durations and numbers use zero for "none" or "the
// worker's default". Optional times are pointers. Ages are never negative, and no duration exceeds about 292 years.
type JobRow struct {
	Place    Place      `db:"place"`
	ID       tree.ID    `db:"id"`
	RootID   tree.ID    `db:"root_id"`
	ParentID tree.ID    `db:"parent_id"` // zero: a root
	Kind     string     `db:"kind"`
	Queue    string     `db:"queue"`
	State    tree.State `db:"state"`
	Held     bool       `db:"held"`     // on hold, independent of State
	Due      bool       `db:"due"`      // scheduled and now due
	Priority int        `db:"priority"` // lower first

	CreatedAt  time.Time     `db:"created_at"`
	RunAt      time.Time     `db:"run_at"`      // due time
	StartedAt  *time.Time    `db:"started_at"`  // of the newest attempt
	AgeFrom    *time.Time    `db:"age_from"`    // when MaxAge starts counting; nil: CreatedAt
	StalledAt  *time.Time    `db:"stalled_at"`  // when a dead child began to block it
	DeadlineAt *time.Time    `db:"deadline_at"` // when the rest of the tree is cancelled
	SealBy     *time.Time    `db:"seal_by"`     // when it is dead-lettered unless sealed
	Age        time.Duration `db:"age"`         // since it was created
	DueIn      time.Duration `db:"due_in"`      // until RunAt if it is scheduled, or waits; zero: now
	RunningFor time.Duration `db:"running_for"` // since StartedAt if it is running
	StalledFor time.Duration `db:"stalled_for"` // since StalledAt, if it is waiting and not being closed

	Attempt       int             `db:"attempt"` // attempts started, the running one included
	MaxAttempts   int             `db:"max_attempts"`
	Lost          int             `db:"lost"` // times a worker died on it
	Snoozes       int             `db:"snoozes"`
	Restores      int             `db:"restores"` // restores after its own death since its last edit, snooze or fan-out
	ClaimSeq      int64           `db:"claim_seq"`
	WorkerID      tree.WorkerID   `db:"worker_id"` // live: its current worker; otherwise its last, if known
	Timeout       time.Duration   `db:"timeout"`   // of one attempt; zero: the worker's default; tree.NoTimeout: none
	MaxAge        time.Duration   `db:"max_age"`   // maximum age for retries; zero: none
	BackoffBase   time.Duration   `db:"backoff_base"`
	BackoffCap    time.Duration   `db:"backoff_cap"`
	BackoffFactor float32         `db:"backoff_factor"`
	BackoffJitter float32         `db:"backoff_jitter"`
	OnLost        tree.LostPolicy `db:"on_lost"`
	Progress      *float32        `db:"progress"` // 0 to 1

	Counters
	Round         int             `db:"round"`        // zero: Work; n: a finalizer's nth round
	ParentRound   int             `db:"parent_round"` // the parent's round that it belongs to
	Sealed        bool            `db:"sealed"`       // no more children will come
	Closing       string          `db:"closing"`      // the pending outcome: "cancelled" or a dead-letter reason
	ClosingBy     string          `db:"closing_by"`   // who requested it; "": the engine itself
	ClosingWhy    string          `db:"closing_why"`
	OnDead        tree.DeadPolicy `db:"on_dead"`
	TolerateCount int             `db:"tolerate_count"` // number of dead children that count as settled
	TolerateRatio float32         `db:"tolerate_ratio"` // share of the children that may be dead
	MaxRunning    int             `db:"max_running"`    // of a root: how many jobs of its tree may run at once; zero: no limit

	OnceOnly bool `db:"once_only"` // it has tree.Once or tree.OnceFor

	Paged     bool `db:"paged"`      // it is a paged job, and has read as many pages as it has rounds
	MorePages bool `db:"more_pages"` // it has not read its last page

	SkipOnTimeout bool `db:"skip_on_timeout"` // of a signal step: at SealBy it is skipped, not dead-lettered

	After   []string `db:"after"`   // the keys of its dependencies
	Blocked bool     `db:"blocked"` // it waits for its or an ancestor's dependencies, or did when it ended

	DedupKey string          `db:"dedup_key"`
	ChildKey string          `db:"child_key"`
	GroupKey string          `db:"group_key"`
	LimitKey string          `db:"limit_key"`
	Effect   string          `db:"effect"`  // once-only effects in flight, now or when the job ended
	Circuit  string          `db:"circuit"` // the open circuit that postponed it, if it is scheduled
	KeepFor  *time.Duration  `db:"keep"`    // history retention; nil: the queue's; zero: none
	Tags     []string        `db:"tags"`
	Args     json.RawMessage `db:"args"` // the bytes that were inserted
	Meta     json.RawMessage `db:"meta"` // nil if absent, like Checkpoint and Steps

	Share   string      `db:"share"` // its key; see tree.Share
	Subject string      `db:"subject"`
	Origin  string      `db:"origin"`
	Impact  tree.Impact `db:"impact"` // while it is live or dead, by the current mapping of origins

	Checkpoint json.RawMessage `db:"checkpoint"`
	Steps      json.RawMessage `db:"steps"` // once-only effects that were done, with their results; nil: none

	// In the dead-letter queue.
	FailedAt    *time.Time  `db:"failed_at"`
	Kept        bool        `db:"kept"` // exempt from retention
	Reason      tree.Reason `db:"reason"`
	Fingerprint string      `db:"fingerprint"`
	DroppedKey  string      `db:"dropped_key"` // its former dedup key

	// Version is the application's version in the job's last attempt. A live job has one while it runs, and after a failed attempt.
	Version string `db:"app_version"`

	// Actor is who cancelled it, or sent it to the dead-letter queue.
	Actor string `db:"actor"`

	// In the history.
	FinishedAt *time.Time      `db:"finished_at"`
	Result     json.RawMessage `db:"result"`
	Skipped    bool            `db:"skipped"` // completed without running: Error has its guard's reason

	// Error is why it died, was cancelled or was skipped. A live job has none: see [AttemptError].
	Error string `db:"error"`
}

// Place is the table that has a job's row.
type Place string

// The places of a job. It moves from one to another in one transaction and is never in two.
const (
	PlaceLive    Place = "live"    // jobs
	PlaceDead    Place = "dead"    // dead_jobs
	PlaceHistory Place = "history" // history
)

// Counters are a parent's counts of its children.
type Counters struct {
	Pending   int `db:"pending"` // not yet settled
	Completed int `db:"completed"`
	Dead      int `db:"dead"` // in the dead-letter queue
	Cancelled int `db:"cancelled"`
	Removed   int `db:"removed"` // deleted from the dead-letter queue
}

// AttemptError is one failed attempt of a job.
type AttemptError struct {
	At       time.Time     `db:"at"`
	Age      time.Duration `db:"age"`     // since At
	Attempt  int           `db:"attempt"` // from 1; a restore resets it
	Round    int           `db:"round"`
	Outcome  tree.Outcome  `db:"outcome"`
	WorkerID tree.WorkerID `db:"worker_id"`   // zero: not known
	Version  string        `db:"app_version"` // of the application; "": not known
	Error    string        `db:"error"`       // at most tree.MaxErrorBytes
	Stack    string        `db:"stack"`       // of a panic; at most tree.MaxStackBytes
	// Restore is the restore of the job after which the attempt ran, from 1; zero: before the first. Reopening counts as
	// a restore. Unlike [JobRow.Restores], it is not reset by edits, snoozes and fan-outs.
	//
	// It is derived from the audit log, the time of the latest restore and the attempt numbers, so it can be wrong. An earlier
	// restore is missed if the audit log does not name the job, because it was restored with its tree or the log was purged, and the
	// job did not fail in the same round both before and after it. If the log was purged, a replacement by a duplicate between two
	// errors counts as a restore. A restore in a transaction that began before the job died also counts for the errors since then.
	Restore int `db:"-"`
}

// ResultRow is one child's result, as read by its parent's finalizer.
type ResultRow struct {
	ChildID tree.ID `db:"child_id"`
	Kind    string  `db:"kind"`
	Key     string  `db:"child_key"` // "": none
	Value   []byte  `db:"value"`     // JSON
}
