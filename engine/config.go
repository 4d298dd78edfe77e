package engine

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/util/appversion"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Default values for [WorkerConfig] and [QueueConfig].
const (
	DefaultMaxRunning = 100
	DefaultLease      = 30 * time.Second
	DefaultGrace      = 10 * time.Second

	defaultPollInterval = time.Second
	defaultLinger       = 50 * time.Millisecond
)

// QueueConfig says how a worker serves one queue.
type QueueConfig struct {
	// MaxRunning is how many of the queue's jobs this worker runs at once, from 1 to 10,000. Zero means
	// DefaultMaxRunning.
	MaxRunning int
}

// WorkerConfig configures a worker. The zero value serves the default queue.
type WorkerConfig struct {
	// Queues are the queues to serve. Empty means only tree.DefaultQueue.
	Queues map[string]QueueConfig
	// Nodes are the numbers of the nodes to serve in a Citus cluster. Empty means all, including those that are added later.
	// Nodes with work get equal parts of a queue's MaxRunning, and one alone may use all of it.
	Nodes []int
	// Name identifies the process in lists. It is truncated to tree.MaxKindBytes. Empty means the host name.
	Name string
	// Sole declares that Name is unique: no two workers use it at the same time, as with the pods of a StatefulSet. The
	// jobs of a killed process are then rescued when the next worker with that name starts, not when the lease expires.
	//
	// Jobs are taken from every other worker with that name, even one that is alive or does not set Sole. Workers in
	// one process therefore need different names, and note that workers without a Name use the host name. With Sole, a
	// Name that is empty or longer than tree.MaxKindBytes is rejected.
	Sole bool
	// Version is the application's version, which attempts and finished jobs record: at most 128 printable ASCII characters.
	// Empty means $COPPICE_APP_VERSION, or else the program's build: the main module's version, or the first seven digits of
	// a commit that has no tag. Go omits both if it builds outside the repository, and for "go run".
	Version string
	// PollInterval is how often an empty queue is polled if no wake-up arrives, from 10 ms to an hour. Polling finds
	// every job; wake-ups only find it sooner. Zero means one second, or 10 ms per queue if that is longer and
	// PollOnly is not set.
	PollInterval time.Duration
	// PollOnly disables LISTEN and its connection, for use with PgBouncer in transaction mode.
	PollOnly bool
	// Linger is how long a busy worker may wait for a larger batch, at most 1 s. It records successful jobs that are
	// outside trees, groups and limits at most this often, unless a batch is full. The first outcome after a quiet
	// interval never waits. It also bounds the pause between claims behind a fast stream of inserts. Zero means
	// 50 ms; a negative value disables it, at the cost of more transactions.
	Linger time.Duration
	// Lease is how long the worker may fail to reach the database before its jobs are rescued, from 1 s to an hour.
	// Zero means DefaultLease.
	Lease time.Duration
	// RenewInterval is how often the lease is renewed, from 100 ms to half of Lease. Zero means a third of Lease.
	RenewInterval time.Duration
	// Grace is how long Stop lets handlers run before it cancels their contexts. Zero means DefaultGrace; a negative
	// value cancels them immediately.
	Grace time.Duration
	// Timeout applies if neither the job nor its handler's registration sets one. Zero means tree.DefaultTimeout;
	// tree.NoTimeout disables it.
	Timeout time.Duration
	// Backoff applies if neither the job nor its handler's registration sets one. Nil means tree.DefaultBackoff.
	Backoff *tree.Backoff
	// MaxResultBytes limits the size of a result's JSON, from 1 byte to 64 MiB. Zero means tree.MaxResultBytes.
	MaxResultBytes int
	// Middleware wraps every attempt. The first element is the outermost.
	Middleware []Middleware
	// Logger receives the worker's log output. Nil means the client's logger.
	Logger *slog.Logger
}

// withDefaults replaces zero fields with their defaults and returns all validation errors together.
func (c WorkerConfig) withDefaults(client *Client) (WorkerConfig, error) {
	var errs []error
	invalid := func(format string, a ...any) { errs = append(errs, fmt.Errorf(format, a...)) }
	queues := make(map[string]QueueConfig, len(c.Queues))
	for name, q := range c.Queues {
		if err := validate.Queue(name); err != nil {
			invalid("Queues: name %w", err)
		}
		q.MaxRunning = cmp.Or(q.MaxRunning, DefaultMaxRunning)
		if q.MaxRunning < 1 || q.MaxRunning > 10_000 {
			invalid("Queues[%q].MaxRunning: %d is outside 1 to 10000", name, q.MaxRunning)
		}
		queues[name] = q
	}
	if len(queues) == 0 {
		queues[tree.DefaultQueue] = QueueConfig{MaxRunning: DefaultMaxRunning}
	}
	if total := client.total; total != nil {
		for name, q := range queues {
			q.MaxRunning = min(q.MaxRunning, total.Slots())
			queues[name] = q
		}
	}
	c.Queues, c.Nodes = queues, slices.Clone(c.Nodes)
	for _, number := range c.Nodes {
		if number < 1 || number > cluster.MaxNumber {
			invalid("Nodes: %d is outside 1 to %d", number, cluster.MaxNumber)
		}
	}
	if c.PollInterval == 0 {
		c.PollInterval = defaultPollInterval
		if !c.PollOnly {
			c.PollInterval = min(max(c.PollInterval, time.Duration(len(queues))*pollIntervalPerQueue), time.Hour)
		}
	}
	if c.PollInterval < 10*time.Millisecond || c.PollInterval > time.Hour {
		invalid("PollInterval: %v is outside 10ms to 1h", c.PollInterval)
	}
	setDefault(&c.Linger, defaultLinger)
	if c.Linger > time.Second {
		invalid("Linger: %v is over 1s", c.Linger)
	}
	setDefault(&c.Lease, DefaultLease)
	if c.Lease < time.Second || c.Lease > time.Hour {
		invalid("Lease: %v is outside 1s to 1h", c.Lease)
	}
	if c.RenewInterval != 0 && (c.RenewInterval < 100*time.Millisecond || c.RenewInterval > c.Lease/2) {
		invalid("RenewInterval: %v is outside 100ms to half of the Lease of %v", c.RenewInterval, c.Lease)
	}
	setDefault(&c.RenewInterval, c.Lease/3)
	setDefault(&c.Grace, DefaultGrace)
	setDefault(&c.Timeout, tree.DefaultTimeout)
	if c.Timeout != tree.NoTimeout && (c.Timeout < 0 || c.Timeout > tree.MaxDuration) {
		invalid("Timeout: %v is outside 0 to %v; for none use tree.NoTimeout", c.Timeout, tree.MaxDuration)
	}
	policy := tree.DefaultBackoff()
	if c.Backoff != nil {
		policy = *c.Backoff // a copy, because the caller may change it for the next worker
	}
	if err := policy.Check(); err != nil {
		invalid("Backoff: %w", err)
	}
	c.Backoff = &policy
	setDefault(&c.MaxResultBytes, tree.MaxResultBytes)
	if c.MaxResultBytes < 1 || c.MaxResultBytes > 64<<20 {
		invalid("MaxResultBytes: %d is outside 1 to %d", c.MaxResultBytes, 64<<20)
	}
	for i, m := range c.Middleware {
		if m == nil {
			invalid("Middleware[%d]: is nil", i)
		}
	}
	if c.Name == "" {
		if c.Sole {
			invalid("Sole: needs a Name that is unique to the process")
		}
		c.Name, _ = os.Hostname()
	}
	name := tree.CleanText(c.Name, tree.MaxKindBytes)
	if c.Sole && name != c.Name {
		invalid("Sole: the Name is over %d bytes or not valid text, so once stored it could match another worker's", tree.MaxKindBytes)
	}
	c.Name = name
	version, err := appversion.Resolve(c.Version)
	if err != nil {
		invalid("Version: %w", err)
	}
	c.Version = version
	c.Logger = faultlog.Guard(cmp.Or(c.Logger, client.logger))
	if len(errs) > 0 {
		return c, fmt.Errorf("coppice: worker configuration: %w", errors.Join(errs...))
	}
	return c, nil
}

// callTimeout returns the timeout of a database call on the given try, numbered from 0. It starts at a third of the lease,
// limited to between one second and maxFirstTimeout, and doubles with each try up to a factor of eight, because the server
// may just be slow. Without a timeout, one dead connection would block outcomes although the others work.
func (c *WorkerConfig) callTimeout(try int) time.Duration {
	first := max(c.heartbeatTimeout(), time.Second)
	return backoff.Delay(first, first<<maxTimeoutDoublings, try)
}

// heartbeatTimeout returns the timeout of a heartbeat.
func (c *WorkerConfig) heartbeatTimeout() time.Duration { return min(c.Lease/3, maxFirstTimeout) }

// maxFirstTimeout caps the first timeout: a long lease is no reason to wait longer on a dead connection.
const maxFirstTimeout = 10 * time.Second

// pollIntervalPerQueue times the number of queues is the shortest default poll interval, which allows 100 polls per second.
const pollIntervalPerQueue = 10 * time.Millisecond

// maxTimeoutDoublings is the number of tries after which callTimeout stops growing.
const maxTimeoutDoublings = 3

// setDefault sets a zero value to its default.
func setDefault[T comparable](value *T, def T) {
	var zero T
	if *value == zero {
		*value = def
	}
}
