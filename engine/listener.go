package engine

import (
	"context"
	"errors"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/tree"
)

// listener receives a worker's notifications. While it cannot, the worker continues by polling.
type listener struct {
	*workerEnv
	fetchers *fetcherSet
}

// run listens until ctx ends, and reconnects if the connection breaks.
func (l *listener) run(ctx context.Context) {
	// The timeout can be short, because the next heartbeat does the same work.
	withTimeout := func(f func(context.Context)) {
		ctx, cancel := context.WithTimeout(ctx, l.config.callTimeout(0))
		defer cancel()
		f(ctx)
	}
	for failures := 0; ; failures++ {
		err := notify.ListenWithPeers(ctx, l.client.db, notify.Handlers{
			Sender: l.client.notifier.Sender(),
			Ready: func() {
				failures = 0
				l.fetchers.setListening(true)
				l.logs.notListening.Recovered()
				l.fetchers.pollAll() // catch up on what was missed while not listening
				withTimeout(l.fetchers.tryRefreshSettings)
				withTimeout(l.applyDirectives)
				withTimeout(l.fetchers.countPeers)
			},
			Wake:    l.fetchers.wake,
			Changed: func(string) { withTimeout(l.fetchers.tryRefreshSettings) },
			Directives: func(worker tree.WorkerID) {
				if worker == l.ID() {
					withTimeout(l.applyDirectives)
				}
			},
		}, l.fetchers.heardEmpty)
		if l.fetchers.listening.Load() {
			l.requestReconcile() // an idle worker may see no other sign of a failover
		}
		l.fetchers.setListening(false)
		if ctx.Err() != nil {
			return
		}
		l.logs.notListening.Failed(err)
		maxDelay := maxReconnectDelay
		if errors.Is(err, notify.ErrNotDelivered) { // a pooler's mode rarely changes
			maxDelay = time.Minute
		}
		if backoff.Sleep(ctx, backoff.Delay(100*time.Millisecond, maxDelay, failures)) != nil {
			return
		}
	}
}
