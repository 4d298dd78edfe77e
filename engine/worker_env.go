package engine

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/engine/internal/logwriter"
	"github.com/coppicehq/coppice/tree"
)

// workerEnv is the state that all parts of a worker share. They embed it.
type workerEnv struct {
	client  *Client
	store   bridge.Store
	config  WorkerConfig
	logs    *workerLogs
	jobLogs *logwriter.Writer
	held    *holding.Claims
	stats   *statsWriter
	reports *outcomeReporter
	created time.Time // the origin of the worker's monotonic clock

	assigned   atomic.Pointer[assignment] // takes precedence over config
	registered atomic.Pointer[assignment] // the one in the worker's row

	handlerTxs sync.Map // of the attempts that called CompleteTx or FanOutTx: jobsql.Fence to *txCalls
	commits    *commitChecker

	reservation *atomic.Pointer[reservation] // holds nil if there is none
	nodes       *nodeWorkers                 // of a worker on a coordinator
	siblings    *nodeWorkers                 // of one of those, including itself; otherwise nil

	id       atomic.Int64
	stopping atomic.Bool // the worker is stopping; unstarted jobs are released
	renew    trigger     // requests an early heartbeat

	reconcileRequestedAt atomic.Int64 // ns since the worker's start at the latest requestReconcile; 0: none
}

func newWorkerEnv(client *Client, assigned *assignment, config WorkerConfig) *workerEnv {
	env := &workerEnv{
		client: client, config: config, logs: newWorkerLogs(config.Logger), held: holding.New(), created: time.Now(), renew: newTrigger(),
		reports: &outcomeReporter{client: client}, reservation: new(atomic.Pointer[reservation]), nodes: new(nodeWorkers),
	}
	env.assigned.Store(assigned)
	env.registered.Store(assigned)
	return env
}

// ID returns the id of the worker's current registration, or 0.
func (w *workerEnv) ID() tree.WorkerID { return tree.WorkerID(w.id.Load()) }

func (w *workerEnv) sinceStart() time.Duration { return time.Since(w.created) }

// renewSoon requests an early heartbeat, for example because a claim found that the lease had expired.
func (w *workerEnv) renewSoon() {
	w.renew.fire()
	for _, m := range w.nodes.list() {
		m.env.renewSoon()
	}
}

// requestReconcile is called when the database may have assigned jobs to this worker without the worker knowing, for example
// after a lost response. The reconciler then looks for them after a later heartbeat (see [reconciler.due]).
func (w *workerEnv) requestReconcile() { w.reconcileRequestedAt.Store(int64(w.sinceStart())) }

// trigger wakes a goroutine that receives from it. Signals that arrive while it is busy are merged into one.
type trigger chan struct{}

func newTrigger() trigger { return make(trigger, 1) }

func (t trigger) fire() {
	select {
	case t <- struct{}{}:
	default: // a signal is pending
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
