package engine

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/tree"
)

// Defaults of a worker.
const (
	DefaultMaxRunning   = 100
	DefaultPollInterval = time.Second
	DefaultLease        = 30 * time.Second
	DefaultGrace        = 10 * time.Second
)

// QueueConfig says how a worker serves one queue.
type QueueConfig struct {
	// MaxRunning is how many jobs of the queue this worker runs at once, 1 to 10,000; 0: DefaultMaxRunning.
	MaxRunning int
}

// WorkerConfig configures a worker. The zero value serves the default queue.
type WorkerConfig struct {
	// Queues are the queues to serve. Empty: tree.DefaultQueue alone.
	Queues map[string]QueueConfig
	// Name identifies the process in lists, which show tree.MaxKindBytes of it. "": the host's name.
	Name string
	// Sole promises that no two workers use this Name at once, as with the pods of a StatefulSet; several of
	// one process need a Name each. That goes for workers that are not Sole too, and for the host's name, which
	// those without a Name have. Jobs that a killed process was running are then taken back when the next
	// worker of that name starts, instead of when the lease is over. It takes those of one that lives too. A Name
	// over tree.MaxKindBytes is refused then.
	Sole bool
	// PollInterval is how often an empty queue is asked for jobs if no wake-up comes, 10 ms to an hour.
	// Polling finds every job; wake-ups only find it sooner. 0: DefaultPollInterval, or 10 ms times the
	// number of queues if that is longer, unless PollOnly is set.
	PollInterval time.Duration
	// PollOnly does without LISTEN and its connection, for PgBouncer in transaction mode.
	PollOnly bool
	// Lease is how long the worker may fail to reach the database before its jobs are taken back, 1 s to an
	// hour; 0: DefaultLease.
	Lease time.Duration
	// RenewInterval is how often the lease is renewed, 100 ms to half of Lease; 0: a third of Lease.
	RenewInterval time.Duration
	// Grace is how long Stop lets handlers run before it cancels their contexts; 0: DefaultGrace; negative:
	// it cancels them at once.
	Grace time.Duration
	// Timeout of jobs that set none and whose handler's registration sets none; 0: tree.DefaultTimeout;
	// tree.NoTimeout: none.
	Timeout time.Duration
	// Backoff of jobs that set none and whose handler's registration sets none; nil: tree.DefaultBackoff.
	Backoff *tree.Backoff
	// MaxResultBytes limits a result's JSON, 1 to 64 MiB; 0: tree.MaxResultBytes.
	MaxResultBytes int
	// Middleware wraps every attempt, the first outermost.
	Middleware []Middleware
	// Logger; nil: the client's.
	Logger *slog.Logger
}

// withDefaults fills in what is zero and reports everything that is wrong, at once.
func (c WorkerConfig) withDefaults(client *Client) (WorkerConfig, error) {
	var wrong []error
	complain := func(format string, a ...any) { wrong = append(wrong, fmt.Errorf(format, a...)) }
	queues := make(map[string]QueueConfig, len(c.Queues))
	for name, q := range c.Queues {
		if err := tree.CheckQueue(name); err != nil {
			complain("Queues: name %w", err)
		}
		if q.MaxRunning == 0 {
			q.MaxRunning = DefaultMaxRunning
		}
		if q.MaxRunning < 1 || q.MaxRunning > 10_000 {
			complain("Queues[%q].MaxRunning: %d is outside 1 to 10000", name, q.MaxRunning)
		}
		queues[name] = q
	}
	if len(queues) == 0 {
		queues[tree.DefaultQueue] = QueueConfig{MaxRunning: DefaultMaxRunning}
	}
	c.Queues = queues
	if c.PollInterval == 0 {
		c.PollInterval = DefaultPollInterval
		if !c.PollOnly {
			c.PollInterval = min(max(c.PollInterval, time.Duration(len(queues))*askEvery), time.Hour)
		}
	}
	if c.PollInterval < 10*time.Millisecond || c.PollInterval > time.Hour {
		complain("PollInterval: %v is outside 10ms to 1h", c.PollInterval)
	}
	setDefault(&c.Lease, DefaultLease)
	if c.Lease < time.Second || c.Lease > time.Hour {
		complain("Lease: %v is outside 1s to 1h", c.Lease)
	}
	if c.RenewInterval != 0 && (c.RenewInterval < 100*time.Millisecond || c.RenewInterval > c.Lease/2) {
		complain("RenewInterval: %v is outside 100ms to half of the Lease of %v", c.RenewInterval, c.Lease)
	}
	setDefault(&c.RenewInterval, c.Lease/3)
	setDefault(&c.Grace, DefaultGrace)
	setDefault(&c.Timeout, tree.DefaultTimeout)
	if c.Timeout != tree.NoTimeout && (c.Timeout < 0 || c.Timeout > tree.MaxDuration) {
		complain("Timeout: %v is outside 0 to %v; for none use tree.NoTimeout", c.Timeout, tree.MaxDuration)
	}
	backoff := tree.DefaultBackoff()
	if c.Backoff != nil {
		backoff = *c.Backoff // which the caller may change for the next worker
	}
	if err := backoff.Check(); err != nil {
		complain("Backoff: %w", err)
	}
	c.Backoff = &backoff
	setDefault(&c.MaxResultBytes, tree.MaxResultBytes)
	if c.MaxResultBytes < 1 || c.MaxResultBytes > 64<<20 {
		complain("MaxResultBytes: %d is outside 1 to %d", c.MaxResultBytes, 64<<20)
	}
	for i, m := range c.Middleware {
		if m == nil {
			complain("Middleware[%d]: is nil", i)
		}
	}
	if c.Name == "" {
		if c.Sole {
			complain("Sole: needs a Name of the process's own")
		}
		c.Name, _ = os.Hostname()
	}
	name := tree.CleanText(c.Name, tree.MaxKindBytes)
	if c.Sole && name != c.Name {
		complain("Sole: the Name is over %d bytes, or no text: as it would be stored it may be another's", tree.MaxKindBytes)
	}
	c.Name = name
	if c.Logger == nil {
		c.Logger = client.logger
	}
	c.Logger = faultlog.Guard(c.Logger)
	if len(wrong) > 0 {
		return c, fmt.Errorf("coppice: worker configuration: %w", errors.Join(wrong...))
	}
	return c, nil
}

// patience is how long to wait for an answer of the database at the given try, from 0: a third of the lease, or
// longestFirst, doubled with each try up to eight times, for the server may only be slow. Without a limit, one
// connection that went dark would keep outcomes from being written although the others work.
func (c *WorkerConfig) patience(try int) time.Duration {
	return max(c.beatWithin(), time.Second) << min(try, maxPatience)
}

// beatWithin is how long a beat may take.
func (c *WorkerConfig) beatWithin() time.Duration { return min(c.Lease/3, longestFirst) }

// longestFirst bounds the first wait, however long the lease is: a connection that went dark is as dark then.
const longestFirst = 10 * time.Second

// askEvery, times the number of queues, is the shortest default poll interval: it makes a hundred polls a
// second.
const askEvery = 10 * time.Millisecond

// maxPatience is the number of tries after which patience grows no more.
const maxPatience = 3

// setDefault sets a zero value to its default.
func setDefault[T comparable](value *T, def T) {
	var zero T
	if *value == zero {
		*value = def
	}
}
