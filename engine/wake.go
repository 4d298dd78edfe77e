package engine

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Signal says whether workers were notified of new jobs. If not, nothing is lost: workers find the jobs
// within their poll interval.
type Signal struct {
	// Sent is true if a worker in this process was woken or has taken the job, or a NOTIFY will be sent within
	// milliseconds. It does not confirm delivery.
	Sent bool
	// Cause is why Sent is false: [ErrInTransaction], or the error of the previous NOTIFY (a new one is still
	// attempted). It is nil if Sent is true or nothing was inserted.
	Cause error
}

// ErrInTransaction is the Cause in the [Signal] of jobs inserted in the caller's transaction. It is not a failure:
// workers cannot see the jobs before the commit. The client wakes them after it.
var ErrInTransaction = errors.New("coppice: inserted in the caller's transaction; workers are woken after its commit")

// signal wakes workers of the queues: those of this client directly, by calling wake on their fetchers, and others by
// NOTIFY.
func (c *Client) signal(queues []string, wake func(*fetcher)) Signal {
	err := c.notifier.Wake(queues)
	woken := c.wakeLocal(queues, wake) // last, because Go runs the most recently woken goroutine first
	if woken || err == nil {
		return Signal{Sent: true}
	}
	return Signal{Cause: err}
}

// wakeFor picks how an insert wakes fetchers: they need not look for due jobs unless it has scheduled some.
func wakeFor(plan *tree.Plan) func(*fetcher) {
	for i := range plan.Specs {
		if s := &plan.Specs[i]; s.Delay > 0 || !s.DueAt.IsZero() || s.OnDuplicate == tree.Replace {
			return (*fetcher).wake
		}
	}
	return (*fetcher).wakeForReady
}

// wakeLocal wakes the workers of this client, and returns whether there was one for every queue.
func (c *Client) wakeLocal(queues []string, wake func(*fetcher)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := len(queues) > 0
	for _, queue := range queues {
		served := false
		for set := range c.local {
			if f := set.byQueue()[queue]; f != nil {
				wake(f)
				served = true
			}
		}
		if !served {
			c.otherQueues.add(queue)
		}
		all = all && served
	}
	return all
}

// Wake notifies workers that the queues may have jobs. Wake-ups are sent within milliseconds; if one is lost,
// workers find the jobs within their poll interval. In a cluster it reaches all nodes, but a handler's client only the job's.
func (c *Client) Wake(queues ...string) {
	if len(queues) == 0 {
		return
	}
	nodes, known := cluster.Known(c.db)
	if !known {
		c.notifier.IfCluster(c.Wake)
	}
	for _, node := range nodes {
		c.on(node).signal(queues, (*fetcher).wake)
	}
	if nodes == nil {
		c.signal(queues, (*fetcher).wake)
	}
}

// wakeOnCommit has the queues woken when the caller's transaction commits. If its id cannot be read, polling finds the jobs.
func (i Inserter) wakeOnCommit(ctx context.Context, queues []string) {
	if len(queues) == 0 || i.ownTx {
		return
	}
	if id, err := pgdb.IDOf(ctx, i.tx); err == nil {
		i.client.commits.Watch(id, queues)
	}
}

// flushWakeups waits until the wake-ups of committed inserts have been sent, or ctx ends.
func (c *Client) flushWakeups(ctx context.Context) error {
	if err := c.commits.Flush(ctx); err != nil {
		return err
	}
	return c.notifier.Flush(ctx)
}

// notify wakes the queues in which jobs became ready and the waiters for jobs that ended: directly in this client, and
// by NOTIFY in others.
func (c *Client) notify(woken []string, ended []tree.ID) {
	c.Wake(woken...)
	if len(ended) > 0 {
		c.waiters.Ended(ended...)
		c.notifier.Ended(ended)
	}
}

func (c *Client) addLocal(set *fetcherSet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.local[set] = struct{}{}
}

func (c *Client) removeLocal(set *fetcherSet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.local, set)
}
