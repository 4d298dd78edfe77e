package storetype

import (
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Retention holds how long a queue keeps dead and finished jobs.
type Retention struct {
	Dead      *time.Duration `db:"dead_retention"`    // for dead letters; nil: forever
	DeadFloor *time.Duration `db:"dead_floor"`        // the minimum for Dead, overriding a shorter value; nil: none
	History   *time.Duration `db:"history_retention"` // finished jobs; nil: tree.DefaultHistoryRetention; zero: none kept
	Archive   bool           `db:"archive"`           // dead letters are archived before a purge
}

// LimitRow is a key's limit and its current usage.
type LimitRow struct {
	Key        string
	MaxRunning int           // 0: no limit
	Rate       float64       // per second; 0: no limit
	Burst      float64       // of the rate
	Tokens     float64       // rate tokens available now
	NextToken  time.Duration // time until the next token, if a job is waiting for it; otherwise 0
	Running    int           // running jobs with the key
	Parked     int           // jobs waiting for capacity, counted up to 1,000
}

// CircuitRow is an open or half-open circuit, as reported by its workers' latest heartbeats.
type CircuitRow struct {
	Name string
	// State is [CircuitHalfOpen] only if no worker has it open.
	State   CircuitState
	In      time.Duration // CircuitOpen: time until the first worker allows a probe; zero: now
	Workers int           // workers on which it is not closed
	Error   string        // the latest failure on one of the workers
}

// CircuitState is the state of a circuit that is not closed.
type CircuitState string

// The states of a circuit that is not closed.
const (
	CircuitOpen     CircuitState = "open"      // its jobs are postponed
	CircuitHalfOpen CircuitState = "half_open" // some jobs may run as probes; the others are postponed
)

// StatsPoint is the statistics of one step of time.
type StatsPoint struct {
	At time.Time // the start of the step
	// Attempts that completed their job, that failed, and that dead-lettered it (which count as failed too), and claims.
	Completed, Failed, Dead, Claimed int64
	MeanWait, MaxWait                time.Duration // how long the claimed jobs had been due
	Ready, Scheduled, Running        int64         // each queue's highest sample, added up, without held and parked jobs
	OldestReady                      time.Duration // the longest time that a sampled ready job had been due
	Sampled                          bool          // a reaper took a sample; otherwise the previous four fields are unknown
	Capped                           bool          // a sample stopped counting, so they are lower bounds
}

// OriginImpact counts a subject's jobs of one origin.
type OriginImpact struct {
	Origin     string      // empty for jobs without one
	Impact     tree.Impact // that of the origin
	Live, Dead int         // the jobs, each counted up to 100
	JobID      tree.ID     // one of them, a dead letter if there is any
}

// Pass is the record of one pass of a reaper.
type Pass struct {
	ID        int64          `db:"id"`
	Name      string         `db:"name"` // reaper.PassRescue, PassUpkeep, PassPurge or PassHistory
	Host      string         `db:"host"`
	PID       int            `db:"pid"`
	StartedAt time.Time      `db:"started_at"` // by the database clock
	Took      *time.Duration `db:"took"`       // nil: still running, or its process died
	Rows      int64          `db:"rows"`       // rows moved, changed or removed
	Queues    []string       `db:"queues"`     // the affected queues, if known, ascending
	Error     string         `db:"error"`      // "": success
}
