package drive

import (
	"context"
	"os/exec"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/bench/wire"
)

// Program describes a peer's program.
type Program struct {
	Module   string // whose version is the peer's; "": the repository's
	Version  string // of a peer that is no Go module
	Variants []Variant
}

// Variant is a peer at one setting.
type Variant struct {
	wire.Variant
	// Open prepares the system on its empty store: tables, clients.
	Open func(ctx context.Context, env Env) (System, error)
	// Measure, in place of Open, runs the whole task.
	Measure func(ctx context.Context, env Env, mark Mark) (*wire.Figures, error)
}

// Mark tells the harness that the measured part begins or ends, with [wire.Begin] or [wire.End].
type Mark func(ctx context.Context, mark string) error

// Env is the environment of a system.
type Env struct {
	Task wire.Task
	Pool *pgxpool.Pool // to the task's database; nil for a peer on Redis
	// Prepared is true if another system has created the tables.
	Prepared bool
}

// System is a job system under measurement, used only through its public API. Jobs are numbered from 0, and their
// handlers receive the number.
type System interface {
	// Insert inserts the jobs numbered from up to but excluding to, in one batch.
	Insert(ctx context.Context, from, to int) error
	// Work starts a worker, and returns a function that stops it.
	Work(ctx context.Context, h Handler) (stop func(context.Context) error, err error)
	// Busy reports whether the store has unfinished jobs. It must read one snapshot, taken at its start.
	Busy(ctx context.Context) (bool, error)
	// Close ends the clients.
	Close()
}

// Handler is what jobs do.
type Handler struct {
	// Run is called by a job without children. If it fails, the job must become dead without a retry.
	Run func(n int) error
	// Gather is called by a job with children, with the count and sum of the results that it read. A job's result is
	// the size of its subtree.
	Gather func(n int, results, sum int) error
	// Front is called by a job of the front queue; nil: that queue is not served.
	Front func(n int)
	// FrontOnly serves only the front queue.
	FrontOnly bool
}

// SingleInserter inserts jobs one at a time, from many goroutines.
type SingleInserter interface {
	// InsertOne inserts job n.
	InsertOne(ctx context.Context, n int) error
}

// TxInserter inserts jobs in the caller's transactions.
type TxInserter interface {
	// NewTxClient returns a function that inserts job n through a new client.
	NewTxClient() (InsertTx, error)
}

// InsertTx inserts job n in tx.
type InsertTx func(ctx context.Context, tx pgx.Tx, n int) error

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
	// Restore restores all dead jobs, and returns their number.
	Restore(ctx context.Context) (int, error)
}

// FrontInserter has a second queue, the front queue, for foreground jobs.
type FrontInserter interface {
	// InsertFront inserts job n into the front queue, which has its own numbering.
	InsertFront(ctx context.Context, n int) error
}

// CommitTimer knows the commit times of finished jobs.
type CommitTimer interface {
	// CommitTimes returns, for each finished parent's number, the commit time of its last child. That is the database's
	// time just before the WAL flush.
	CommitTimes(ctx context.Context) (map[int]time.Time, error)
}

// Measurer implements cases that only one peer has.
type Measurer interface {
	// Measure runs the case that the task names.
	Measure(ctx context.Context) (*wire.Figures, error)
}

// Counter counts jobs.
type Counter interface {
	// Count returns the number of unfinished jobs.
	Count(ctx context.Context) (int, error)
}

// ClaimRecognizer tells claims from a worker's other statements.
type ClaimRecognizer interface {
	// IsClaim reports whether the statement claims jobs.
	IsClaim(sql string) bool
}

// ExternalWorker is a system whose worker is another program.
type ExternalWorker interface {
	// WorkerCommand returns a program that talks like a peer's program that runs [wire.Serve].
	WorkerCommand(ctx context.Context) *exec.Cmd
}

// Filler adds the task's background rows to the tables.
type Filler interface {
	// Fill adds the rows, before the clock starts.
	Fill(ctx context.Context) error
}
