// Package wire defines the protocol between the harness and the peers' programs.
//
// Each peer is a separate program, so that its memory can be measured and a hang or crash affects no other.
// With the argument "describe", it writes a [Description] to standard output. With "run", it reads a [Task] from
// standard input, runs it once, and writes each [Message] to file descriptor 3 as a line of JSON. The last message has
// the [Figures] or an error.
//
// At the start and the end of the measured part, the program sends a mark and waits for a line on standard input, while
// the harness samples the servers' resource use. The program exits when standard input is closed.
package wire

import "time"

// Protocol is the version of this protocol and of the workloads. Raise it when a task gains a field or is timed
// differently, so that a program built before is refused rather than compared at other work.
const Protocol = 4

// Workloads, as programs know them.
const (
	Flat    = "flat"    // jobs that are there before the workers start
	Trees   = "trees"   // the same with trees, whose results are rolled up
	Steady  = "steady"  // producers and workers together
	Burst   = "burst"   // a sudden load on idle workers, with tables that were analyzed while empty
	Latency = "latency" // from the insert to the handler's start
	Commit  = "commit"  // from the commit of the inserting transaction to the handler's start in another process
	Restore = "restore" // dead jobs made runnable
	Outage  = "outage"  // the same while others are inserted and run
	Last    = "last"    // from the end of the last child to the start of its parent
	Inserts = "inserts" // producers without workers
	Idle    = "idle"    // many workers with nothing to do
	Service = "service" // one process with nothing to do, and all of its background work
	Serve   = "serve"   // one of the worker processes of a task with Processes
	Own     = "own"     // a measurement that one peer implements itself

	// RestoreTrees is a capability, not a workload. Peers without it restore the same number of independent jobs.
	RestoreTrees = "restore-trees"
)

// Tools that the harness prepares for the tasks that need them.
const (
	Command    = "command"    // the coppice command
	Node       = "node"       // Node, with the packages of peers/node installed
	Celery     = "celery"     // Python, with Celery installed
	Python     = "python"     // the same if it is available, or else the system's
	TypeScript = "typescript" // Node, with the TypeScript client built
)

// The variants of the program that measures what options cost.
const (
	With    = "with"
	Without = "without"
)

// Description describes a program's variants.
type Description struct {
	Protocol int       `json:"protocol"`
	Version  string    `json:"version"` // of the peer
	Variants []Variant `json:"variants"`
}

// Variant is a peer at one setting.
type Variant struct {
	Name     string `json:"name"`     // as in river-bench
	Settings string `json:"settings"` // in words, for the reader of a table
	Redis    bool   `json:"redis"`    // it keeps its jobs in Redis, not in PostgreSQL
	// Connections overrides the maximum number of connections to PostgreSQL; 0: the common default.
	Connections int `json:"connections,omitempty"`
	// Minor variants are only for comparison with the peer's main one, and have no line in plots.
	Minor bool `json:"minor,omitempty"`
	// Needs lists the tools that all of its tasks need.
	Needs []string `json:"needs,omitempty"`
	// Can maps each workload that the peer supports to its approximate rate in jobs a second. Slow peers get fewer
	// jobs.
	Can map[string]int `json:"can"`
}

// Task is one run of a workload. Fields that the workload does not use are zero.
type Task struct {
	Case        string  `json:"case"` // its name
	Variant     string  `json:"variant"`
	Workload    string  `json:"workload"`
	Database    string  `json:"database"`    // URL of an empty database
	Redis       string  `json:"redis"`       // path of the unix socket of an empty server
	Folder      string  `json:"folder"`      // for the run's files; accessible to every account
	Connections int     `json:"connections"` // to PostgreSQL, at most
	Jobs        int     `json:"jobs"`        // to insert before the clock starts; rounded up to whole trees
	Children    int     `json:"children"`    // of each job that has any
	Levels      int     `json:"levels"`      // of jobs with children
	Seconds     float64 `json:"seconds"`     // for which producers insert
	Rate        float64 `json:"rate"`        // inserts a second; 0: as fast as workers keep up
	Producers   int     `json:"producers"`   // that insert one job at a time; 0: one that inserts batches
	Groups      int     `json:"groups"`      // number of groups, each of which runs one job at a time
	GroupEvery  int     `json:"group_every"` // only every nth job has a group; 0: all have one
	Processes   int     `json:"processes"`   // workers, each in a process of its own; 0: one, in this process
	History     int     `json:"history"`     // jobs that ended before
	Dead        int     `json:"dead"`        // jobs that died before
	Parked      int     `json:"parked"`      // jobs that are due in a year
	Due         float64 `json:"due"`         // delay of each job, in seconds
	Serve       bool    `json:"serve"`       // run restored jobs at once
	Burn        float64 `json:"burn"`        // seconds for which a backend only computes, in place of an outage's restore
	Pairs       int     `json:"pairs"`       // of short drains after a flat one: one in Database, one in Control
	PairJobs    int     `json:"pair_jobs"`   // in each of those drains
	Control     string  `json:"control"`     // URL of a second empty database, if there are Pairs
	FanOut      bool    `json:"fan_out"`     // only roots are inserted, and their handlers add the children
	ArgsBytes   int     `json:"args_bytes"`  // of incompressible text in each job's args
	Sleep       float64 `json:"sleep"`       // seconds that each handler takes
	Slots       int     `json:"slots"`       // handlers at once; 0: the variant's setting
	Compute     int     `json:"compute"`     // squares that each handler adds up
	Cores       int     `json:"cores"`       // processes of a pool that has one for each core; 0: the machine's cores
	Memory      bool    `json:"memory"`      // report the memory of the worker's process
	Dedup       bool    `json:"dedup"`       // each job has a dedup key of its own
	SQL         bool    `json:"sql"`         // insert by calling an SQL function
	InTx        bool    `json:"in_tx"`       // insert in a transaction of the caller
	Hold        float64 `json:"hold"`        // seconds for which that transaction stays open after the insert, on average
	Clients     int     `json:"clients"`     // among which such inserts are spread, as among processes; 0: one
	Workers     int     `json:"workers"`     // idle ones, each with a client and a pool of its own
	Queues      int     `json:"queues"`      // of an idle service, including the default one

	Tools map[string]string `json:"tools"` // the paths of the programs that the variant and the case need
}

// TreeSize is how many jobs a tree has.
func (t Task) TreeSize() int {
	size := 1
	for range t.Levels {
		size = 1 + t.Children*size
	}
	return size
}

// Marks of the measured part.
const (
	Begin = "begin"
	End   = "end"
)

// Message is one line of a program's output. One field is set.
type Message struct {
	Mark    string   `json:"mark,omitempty"` // Begin or End: the program waits for an answer
	Figures *Figures `json:"figures,omitempty"`
	Error   string   `json:"error,omitempty"`
}

// Figures are what a run measured.
type Figures struct {
	Jobs    int     `json:"jobs"`    // that ended in the measured part
	Seconds float64 `json:"seconds"` // that it took
	// Values by name, see the constants. A rate is a number a second, a latency in milliseconds.
	Values map[string]float64 `json:"values"`
	// Percentiles of the latency from 0 to 100, in milliseconds: 101 of them, or none.
	Percentiles []float64 `json:"percentiles,omitempty"`
	PerSecond   []int     `json:"per_second,omitempty"` // jobs that ran in each second of the measured part
	// Starts is when each job started. Only the worker process of a task with InTx reports it.
	Starts map[int]time.Time `json:"starts,omitempty"`
}

// Names of values.
const (
	Rate         = "rate"        // jobs, or entries, a second
	InsertRate   = "insert_rate" // jobs inserted a second, before the clock started
	P50          = "p50"
	P99          = "p99"
	BeforeP99    = "before_p99" // of an outage's foreground, before the restore began
	CommitP50    = "commit_p50" // from the commit that ended the last child
	CommitP99    = "commit_p99"
	Rise         = "rise"     // of an outage's foreground: the p99 during the restore, as a multiple of that before
	Paired       = "paired"   // rate in the filled database as a share of that in the control: the median of the pairs
	Kept         = "kept"     // time that the inserts were scheduled to take, as a share of what they took
	Repeats      = "repeats"  // repeated runs of jobs
	Share        = "share"    // the rate as a share of slots ÷ duration
	Gap          = "gap"      // mean milliseconds from one job of a group to the next
	Wait         = "wait"     // milliseconds that work took, or waited, behind a backlog
	PeakMB       = "peak_mb"  // resident memory of a command
	FirstMB      = "first_mb" // peak resident memory of a worker in the first fifth of the run
	MiddleMB     = "middle_mb"
	LastMB       = "last_mb"
	Transactions = "transactions" // a second, of idle workers
	IdleClaims   = "idle_claims"  // a second
	WokenClaims  = "woken_claims" // that follow one insert
	Statements   = "statements"   // a minute, of an idle service
	RoundTrips   = "round_trips"  // a minute
	Connections  = "connections"  // that are open at the end
)

// Unit returns the unit of a value that is the result of a case.
func Unit(value string) string {
	switch value {
	case Rate:
		return "jobs/s"
	case Transactions:
		return "transactions/s"
	case Statements:
		return "statements/min"
	case Wait:
		return "ms"
	case Share:
		return "of the slots"
	case Gap:
		return "ms between jobs"
	}
	return "ms, " + value
}
