package drive

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/bench/wire"
)

// Program is what the program of a peer is made of.
type Program struct {
	Module   string // whose version is the peer's; "": the repository's
	Variants []Variant
}

// Variant is a peer at one setting.
type Variant struct {
	wire.Variant
	// Open prepares the system on its empty store: tables, clients.
	Open func(ctx context.Context, env Env) (System, error)
}

// Env is where a system works.
type Env struct {
	Task wire.Task
	Pool *pgxpool.Pool // to the task's database; nil for a peer on Redis
}

// System is a job system under measurement, used through its public API alone. Jobs have numbers, from 0, which their
// handlers are told.
type System interface {
	// Insert inserts the jobs from one number up to another, in one batch.
	Insert(ctx context.Context, from, to int) error
	// Work starts a worker. It returns what stops it.
	Work(ctx context.Context, h Handler) (stop func(context.Context) error, err error)
	// Busy says whether the store has jobs that have not ended. It must read one snapshot, taken at its start.
	Busy(ctx context.Context) (bool, error)
	// Close ends the clients.
	Close()
}

// Handler is what jobs do.
type Handler struct {
	// Run is called by a job without children. When it fails, the job is to be dead at once.
	Run func(n int) error
	// Gather is called by a job with children, with the results it has read. A job's result is how many jobs its tree has.
	Gather func(n int, results, sum int) error
	// Front is called by a job of the front queue; nil: that queue is not served.
	Front func(n int)
	// FrontOnly: no other queue is.
	FrontOnly bool
}

// SingleInserter inserts jobs one at a time, from many goroutines.
type SingleInserter interface {
	// InsertOne inserts the job of a number.
	InsertOne(ctx context.Context, n int) error
}

// TreeInserter inserts trees.
type TreeInserter interface {
	// InsertTrees inserts all of them, in one batch if the system can.
	InsertTrees(ctx context.Context, roots []Node) error
}

// Node is a job of a tree. Numbers are given in preorder.
type Node struct {
	N        int // its number
	Children []Node
}

// Restorer makes dead jobs runnable.
type Restorer interface {
	// Restore does so with all there are, and says how many there were.
	Restore(ctx context.Context) (int, error)
}

// Fronted has a second queue, beside the one that all other jobs are in.
type Fronted interface {
	// InsertFront inserts a job into it, of a number that counts by itself.
	InsertFront(ctx context.Context, n int) error
}

// Recaller remembers when jobs ended.
type Recaller interface {
	// Ends returns, by the number of each parent that has ended, when the transaction committed that ended the last of its
	// children. The time is the database's, taken right before the log is written to the disk.
	Ends(ctx context.Context) (map[int]time.Time, error)
}

// Measurer does a case that only it has.
type Measurer interface {
	// Measure does the case that the task names.
	Measure(ctx context.Context) (*wire.Figures, error)
}

// Filler puts rows into the tables which the workload is not about: the task says how many.
type Filler interface {
	// Fill does so, before the clock starts.
	Fill(ctx context.Context) error
}
