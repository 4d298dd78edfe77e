package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/startgate"
)

// probeTimeout bounds reading a probe's request, writing its response, and an idle connection.
const probeTimeout = 10 * time.Second

// probes reports the health of the command's worker. It needs no credentials, so it gives no details.
type probes struct {
	worker atomic.Pointer[engine.Worker] // nil at first
}

func (p *probes) health() engine.Health {
	if w := p.worker.Load(); w != nil {
		return w.Health()
	}
	return engine.Health{}
}

// live is false only if a restart would help, which it does not during an outage of the database.
func (p *probes) live() bool { return len(p.health().Stuck) == 0 }

func (p *probes) ready() bool { return p.health().Err() == nil }

// cannotStart returns the kinds and the error of a worker that has been failing to start jobs for at least a time.
func (p *probes) cannotStart(atLeast time.Duration) ([]string, error) {
	if fault, ok := errors.AsType[*startgate.LastingError](p.health().ClaimErr); ok && fault.For >= atLeast {
		return fault.AllKinds, fault
	}
	return nil, nil
}

// serve announces the probes on log and serves them until stop is called, which may be long after ctx has ended.
func (p *probes) serve(ctx context.Context, address string, log io.Writer) (stop func(), err error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%s; choose another address with --health", err.Error()) // not wrapped: it is no database error
	}
	mux := http.NewServeMux()
	for route, ok := range map[string]func() bool{"GET /healthz": p.live, "GET /readyz": p.ready} {
		mux.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) {
			if ok() {
				fmt.Fprintln(w, "ok")
			} else {
				http.Error(w, "not ready", http.StatusServiceUnavailable)
			}
		})
	}
	server := &http.Server{Handler: mux, ReadTimeout: probeTimeout, WriteTimeout: probeTimeout}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // if it fails, so do the probes
	fmt.Fprintf(log, "serving /healthz and /readyz at http://%s/\n", listener.Addr())
	return func() {
		_ = server.Close()
		serving.Wait()
	}, nil
}
