// Package wire is what the harness and the programs of the peers say to each other.
//
// Each peer is a program of its own, in Go or for Node, so that its memory is its own, and so that one which hangs or
// crashes takes nobody with it. Called with the argument "describe", it writes a [Description] to its standard output.
// Called with "run", it reads a [Task] from its standard input, does it once, and writes [Message] after [Message] to its
// file descriptor 3, each as a line of JSON; the last has the [Figures], or an error.
//
// Where the measured part begins and ends, the program says so and waits for a line on its standard input: the
// harness then reads what the servers have used so far. When its standard input ends, so does the program.
package wire

// Workloads, as programs know them.
const (
	Flat    = "flat"    // jobs that are there before the workers start
	Trees   = "trees"   // the same of trees whose results are rolled up
	Steady  = "steady"  // producers and workers together
	Burst   = "burst"   // many jobs at once for workers that had none, on tables that PostgreSQL knows as empty
	Latency = "latency" // from the insert to the handler's start
	Restore = "restore" // dead jobs made runnable
	Outage  = "outage"  // the same while others are inserted and run
	Last    = "last"    // from the end of the last child to the start of its parent
	Serve   = "serve"   // a worker until it is told to end: those of a task with Processes have it
	Own     = "own"     // what only one peer does, and measures by itself

	// RestoreTrees is no workload: a peer that can do it restores trees, and others get as many jobs that stand alone.
	RestoreTrees = "restore-trees"
)

// Description says what a program can do.
type Description struct {
	Version  string    `json:"version"` // of the peer
	Variants []Variant `json:"variants"`
}

// Variant is a peer at one setting.
type Variant struct {
	Name     string `json:"name"`     // as in river-bench
	Settings string `json:"settings"` // in words, for the reader of a table
	Redis    bool   `json:"redis"`    // it keeps its jobs in Redis, not in PostgreSQL
	// Connections to PostgreSQL, at most, where it does best with another number than the others; 0: it does not.
	Connections int `json:"connections,omitempty"`
	// Minor: it is there to be compared with the peer's main setting, and has no line in plots.
	Minor bool `json:"minor,omitempty"`
	// Can has the workloads that the peer has an API for, and about how many jobs a second it does of each: what is slow is
	// given less to do.
	Can map[string]int `json:"can"`
}

// Task is one run of a workload. What a workload has no use for is zero.
type Task struct {
	Case        string  `json:"case"` // its name
	Variant     string  `json:"variant"`
	Workload    string  `json:"workload"`
	Database    string  `json:"database"`    // URL of an empty database
	Redis       string  `json:"redis"`       // path of the unix socket of an empty server
	Folder      string  `json:"folder"`      // for files of the run; every account may pass
	Connections int     `json:"connections"` // to PostgreSQL, at most
	Jobs        int     `json:"jobs"`        // to insert before the clock starts; of trees: at least so many, in whole trees
	Children    int     `json:"children"`    // of each job that has any
	Levels      int     `json:"levels"`      // of jobs with children
	Seconds     float64 `json:"seconds"`     // for which producers insert
	Rate        float64 `json:"rate"`        // inserts a second; 0: as fast as workers keep up
	Producers   int     `json:"producers"`   // that insert one job at a time; 0: one that inserts batches
	Groups      int     `json:"groups"`      // jobs are of so many groups, of which one job runs at a time
	GroupEvery  int     `json:"group_every"` // only one job in so many has a group; 0: all have
	Processes   int     `json:"processes"`   // workers, each in a process of its own; 0: one, in this process
	History     int     `json:"history"`     // jobs that ended before
	Dead        int     `json:"dead"`        // jobs that died before
	Parked      int     `json:"parked"`      // jobs that are due in a year
	Due         float64 `json:"due"`         // jobs are due so many seconds after their insert
	Serve       bool    `json:"serve"`       // what an outage's restore brings back is run at once
	Burn        float64 `json:"burn"`        // seconds for which a backend only computes, in place of an outage's restore
	Pairs       int     `json:"pairs"`       // of short drains after a flat one: one in Database, one in Control
	PairJobs    int     `json:"pair_jobs"`   // in each of those drains
	Control     string  `json:"control"`     // URL of a second empty database, if there are Pairs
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

// Message is a line of a program's. One field is set.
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
}

// Names of values.
const (
	Rate       = "rate"        // jobs, or entries, a second
	InsertRate = "insert_rate" // jobs inserted a second, before the clock started
	P50        = "p50"
	P99        = "p99"
	BeforeP99  = "before_p99" // of an outage's foreground, before the restore began
	CommitP50  = "commit_p50" // from the commit that ended the last child
	CommitP99  = "commit_p99"
	Rise       = "rise"    // of an outage's foreground: the p99 during the restore, as a multiple of that before
	Paired     = "paired"  // rate in the filled database as a share of that in the control: the median of the pairs
	Kept       = "kept"    // time that the inserts were scheduled to take, as a share of what they took
	Repeats    = "repeats" // runs of jobs that had run
)
