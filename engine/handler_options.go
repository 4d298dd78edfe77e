package engine

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

type handlerOptions struct {
	startgate.Options

	kind    *string // nil: that of the args type
	aliases []string
	timeout time.Duration
	backoff *tree.Backoff
	guard   any // the function passed to Guard; nil: none

	inheritsValues bool
	paged          bool // set by Paged

	circuit    *CircuitConfig // nil: none
	circuitKey any            // the function passed to CircuitKey; nil: none

	batch    *batchHandler // set by WorkBatch
	batchKey any           // the function passed to BatchKey; nil: none
}

// HandlerOption sets a property of one registration.
type HandlerOption func(*handlerOptions)

// Alias also registers the handler under former names of its kind, so that jobs inserted before a rename still run.
//
// Within a second of the worker's start, keys from tree.DedupByArgs and tree.DedupBy match across these names, in every Go program that
// inserts. That lasts until a worker starts with the kind but not the alias. Overlapping transactions can still insert one job under each name.
func Alias(kinds ...string) HandlerOption {
	return func(o *handlerOptions) { o.aliases = append(o.aliases, kinds...) }
}

// HandlerKind registers the handler under a kind that is known only at run time, instead of the kind of its args type.
// One args type can then serve several kinds.
func HandlerKind(kind string) HandlerOption { return func(o *handlerOptions) { o.kind = &kind } }

// HandlerTimeout sets the timeout for jobs of the kind that do not set their own. tree.NoTimeout disables it. Zero
// means the worker's default.
func HandlerTimeout(d time.Duration) HandlerOption { return func(o *handlerOptions) { o.timeout = d } }

// HandlerBackoff sets the backoff for jobs of the kind that do not set their own.
func HandlerBackoff(b tree.Backoff) HandlerOption {
	return func(o *handlerOptions) { o.backoff = &b }
}

// Guard calls f before every attempt to decide whether the work is still needed. If f returns a reason to skip, the job
// completes without running and without a result, and the history records it as skipped for that reason. If f returns
// "", the handler runs. An error or a panic fails the attempt. The job's timeout includes the guard. A must be the
// handler's args type.
func Guard[A tree.Args](f func(ctx context.Context, job *Job[A]) (skip string, err error)) HandlerOption {
	return func(o *handlerOptions) { o.guard = f }
}

// check fills in defaults and lists everything that is wrong.
func (o *handlerOptions) check() (errs []error) {
	if o.kind != nil {
		if err := validate.Kind(*o.kind); err != nil {
			errs = append(errs, fmt.Errorf("kind: %w", err))
		}
	}
	for _, alias := range o.aliases {
		if err := validate.Kind(alias); err != nil {
			errs = append(errs, fmt.Errorf("alias: %w", err))
		}
	}
	if o.timeout != tree.NoTimeout && (o.timeout < 0 || o.timeout > tree.MaxDuration) {
		errs = append(errs, fmt.Errorf("timeout %v is outside 0 to %v; for none use tree.NoTimeout", o.timeout, tree.MaxDuration))
	}
	if o.backoff != nil {
		if err := o.backoff.Check(); err != nil {
			errs = append(errs, fmt.Errorf("backoff: %w", err))
		}
	}
	if o.circuitKey != nil && o.circuit == nil {
		o.circuit = &CircuitConfig{}
	}
	if o.circuit != nil {
		config, circuitErrs := o.circuit.withDefaults()
		o.circuit, errs = &config, append(errs, circuitErrs...)
	}
	return errs
}

// optionFunc returns the function that was passed to a generic option, or nil if the option was not used. It is an
// error if the function is nil, or is not an F because its args are not the handler's.
func optionFunc[F any](option string, given any) (F, error) {
	f, ok := given.(F)
	switch {
	case given == nil:
	case !ok:
		return f, fmt.Errorf("%s is a %T: expected a %T", option, given, f)
	case reflect.ValueOf(given).IsNil():
		return f, fmt.Errorf("%s is nil", option)
	}
	return f, nil
}
