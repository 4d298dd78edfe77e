package workcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/startgate"
)

// probeTimeout bounds reading a probe's request, writing its response, and an idle connection.
const probeTimeout = 10 * time.Second

// probes reports the health of the command's workers. It needs no credentials, so it gives no details.
type probes struct {
	mu      sync.Mutex // protects workers
	workers []*engine.Worker
}

func (p *probes) add(w *engine.Worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.workers = append(p.workers, w)
}

// live is false only if a restart would help, which it does not during an outage of the database.
func (p *probes) live() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !slices.ContainsFunc(p.workers, func(w *engine.Worker) bool { return len(w.Health().Stuck) > 0 })
}

func (p *probes) ready() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.workers) > 0 && !slices.ContainsFunc(p.workers, func(w *engine.Worker) bool { return w.Health().Err() != nil })
}

// cannotStart returns the kinds and the errors of the workers that have been failing to start jobs for at least a time.
func (p *probes) cannotStart(atLeast time.Duration) (kinds []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.workers {
		if fault, ok := errors.AsType[*startgate.LastingError](w.Health().ClaimErr); ok && fault.For >= atLeast {
			kinds = append(kinds, fault.AllKinds...)
			err = errors.Join(err, fault)
		}
	}
	return kinds, err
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
