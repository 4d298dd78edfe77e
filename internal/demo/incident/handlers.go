package incident

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// NewWorker returns a worker for the shop's queues, which the caller runs. Its attempts and mails are recorded.
func (in *Incident) NewWorker() (*engine.Worker, error) {
	queue := engine.QueueConfig{MaxRunning: 200}
	return engine.NewWorker(in.Client, in.registry(), engine.WorkerConfig{
		Name:         "shop",
		Queues:       map[string]engine.QueueConfig{QueueMedia: queue, QueueBilling: queue, QueueMail: queue},
		PollInterval: 200 * time.Millisecond,
		Backoff:      &tree.Backoff{Base: 5 * time.Millisecond, Factor: 2, Cap: 20 * time.Millisecond},
		Middleware:   []engine.Middleware{in.recordRuns},
	})
}

func (in *Incident) registry() *engine.Registry {
	reg := engine.NewRegistry()
	failDuringOutage(in, reg, func(r *rand.Rand, args resize) error {
		return fmt.Errorf("upload %s: dial tcp %s: connect: connection refused", args.Path, address(r, 9000))
	})
	failDuringOutage(in, reg, func(r *rand.Rand, _ thumbnail) error {
		palette := make([]byte, 2+r.IntN(200))
		return fmt.Errorf("unexpected color %d", palette[len(palette)+r.IntN(50)]) // panics
	})
	failDuringOutage(in, reg, func(r *rand.Rand, args charge) error {
		return fmt.Errorf("charge invoice %d: %w", args.Invoice, providerError(r, args.Invoice%4 == 0))
	})
	failDuringOutage(in, reg, func(r *rand.Rand, args export) error {
		return fmt.Errorf("list payouts for report %d: %w", args.Report, providerError(r, false))
	})
	engine.MustWork(reg, func(context.Context, *engine.Job[section]) (engine.None, error) { return engine.None{}, nil })
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[legacyImport]) (engine.None, error) {
		return engine.None{}, fmt.Errorf("parse %s: unsupported format version 2", job.Args.File)
	})
	engine.MustWork(reg, in.sendMail)
	engine.MustWork(reg, in.runPayoutStep)

	countChildren[album](reg)
	countChildren[invoices](reg)
	countChildren[campaign](reg)
	countChildren[digest](reg)
	countChildren[report](reg)
	countChildren[catalog](reg)
	countChildren[payouts](reg)
	return reg
}

// failDuringOutage registers a handler that returns the error from fail if the outage affects its job.
func failDuringOutage[A tree.Args](in *Incident, reg *engine.Registry, fail func(*rand.Rand, A) error) {
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[A]) (engine.None, error) {
		if in.fails(job.Args) {
			return engine.None{}, fail(in.random(job.JobInfo), job.Args)
		}
		return engine.None{}, nil
	})
}

// countChildren registers a finalizer whose result says how its children ended.
func countChildren[A tree.Args](reg *engine.Registry) {
	engine.MustFinalize(reg, func(_ context.Context, _ *engine.Job[A], kids *engine.Children) (map[string]int, error) {
		return map[string]int{"completed": kids.Completed, "missing": kids.Total() - kids.Completed}, nil
	})
}

func (in *Incident) sendMail(_ context.Context, job *engine.Job[Mail]) (engine.None, error) {
	switch _, domain, _ := strings.Cut(job.Args.To, "@"); {
	case domain != "example.com" && domain != "example.org":
		return engine.None{}, engine.Fatal(fmt.Errorf("smtp: 553 5.1.3 <%s>: recipient address rejected: bad syntax", job.Args.To))
	case in.fails(job.Args):
		return engine.None{}, fmt.Errorf("smtp: dial tcp %s: connect: connection refused", address(in.random(job.JobInfo), 587))
	}
	in.recordMail(job)
	return engine.None{}, nil
}

func (in *Incident) fails(args tree.Args) bool { return in.outage.Load() && in.affected[args] }

// random returns the source of an attempt's error text, which does not depend on the order in which jobs run.
func (in *Incident) random(job *engine.JobInfo) *rand.Rand {
	return rand.New(rand.NewPCG(in.seed, uint64(job.ID)<<8|uint64(job.Attempt)))
}

// address returns one of a service's addresses, from the ranges reserved for documentation.
func address(r *rand.Rand, port int) string {
	if r.IntN(3) == 0 {
		return fmt.Sprintf("[2001:db8:4::%x]:%d", 0xa0+r.IntN(32), port)
	}
	return fmt.Sprintf("192.0.2.%d:%d", 10+r.IntN(32), port)
}

// providerError returns a response of the payment provider. About one request id in twelve has no digit.
func providerError(r *rand.Rand, throttled bool) error {
	const alphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	id := make([]byte, 14)
	for i := range id {
		id[i] = alphabet[r.IntN(len(alphabet))]
	}
	if throttled {
		return fmt.Errorf(`HTTP 429: {"error":"rate_limited","message":"Too many requests"} (request req_%s)`, id)
	}
	return fmt.Errorf(`HTTP 503: {"error":"unavailable","message":"Service temporarily unavailable"} (request req_%s)`, id)
}
