package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrRegistered is wrapped by the error returned for a second Work or Finalize handler for one kind.
var ErrRegistered = errors.New("coppice: the kind already has a handler of this type")

var errNilRegistration = errors.New("coppice: registering needs a registry and a handler; one is nil")

// Registry maps kinds to handlers. The zero value is an empty registry. It is safe for concurrent use. [NewWorker]
// copies the handlers, so later registrations do not affect existing workers.
type Registry struct {
	mu       sync.Mutex          // protects following fields
	work     map[string]*handler // by kind and alias
	finalize map[string]*handler // by kind and alias
}

// NewRegistry makes an empty registry.
func NewRegistry() *Registry { return &Registry{} }

// None is the result type of handlers without a result. Nothing is stored for it, whereas struct{} is stored as {}.
type None struct{}

// UnmarshalJSON accepts and discards any result, so that Wait[None] works for any job.
func (*None) UnmarshalJSON([]byte) error { return nil }

// handler is a registered handler with its types erased.
type handler struct {
	name       string // the kind, used as the circuit's name
	options    handlerOptions
	run        runFunc
	circuitKey func(*JobInfo, *store.Claim) string // nil: its jobs have one circuit
}

// runFunc decodes the args, calls the handler and encodes its result. It returns nil bytes if there is no result.
type runFunc func(ctx context.Context, info *JobInfo, claim *store.Claim, kids *Children) ([]byte, error)

type handlerOptions struct {
	aliases []string
	timeout time.Duration
	backoff *tree.Backoff
	guard   any // the function passed to Guard; nil: none
	guarded bool

	circuit      *CircuitConfig // nil: none
	circuitKey   any            // the function passed to CircuitKey; nil: none
	circuitKeyed bool
}

// HandlerOption sets a property of one registration.
type HandlerOption func(*handlerOptions)

// Alias also registers the handler under former names of its kind, so that jobs inserted before a rename still run.
func Alias(kinds ...string) HandlerOption {
	return func(o *handlerOptions) { o.aliases = append(o.aliases, kinds...) }
}

// HandlerTimeout sets the timeout for jobs of the kind that do not set their own. tree.NoTimeout disables it. Zero
// means the worker's default.
func HandlerTimeout(d time.Duration) HandlerOption { return func(o *handlerOptions) { o.timeout = d } }

// HandlerBackoff sets the backoff for jobs of the kind that do not set their own.
func HandlerBackoff(b tree.Backoff) HandlerOption {
	return func(o *handlerOptions) { o.backoff = &b }
}

// Work registers the handler for jobs of A's kind that have no children. If no worker of their queue has such a
// handler, they stay ready, and "coppice job explain" and the workers' logs report this.
//
// The handler's result is encoded as JSON for the parent's Finalize handler and for [Wait]. Nothing is stored for
// [None] or for a value that encodes as null, such as a nil pointer, slice or map.
//
// Errors: [ErrRegistered], or an invalid kind or option.
func Work[A tree.Args, R any](reg *Registry, f func(ctx context.Context, job *Job[A]) (R, error), options ...HandlerOption) error {
	if reg == nil || f == nil {
		return errNilRegistration
	}
	return add(reg, &reg.work, options, func(ctx context.Context, job *Job[A], _ *Children) (R, error) { return f(ctx, job) })
}

// Finalize registers the handler for jobs of A's kind that have children. It runs after all children have settled. The
// kind's Work handler is not a fallback: without a Finalize handler, these jobs stay ready. Errors are as for [Work].
func Finalize[A tree.Args, R any](reg *Registry, f func(ctx context.Context, job *Job[A], kids *Children) (R, error), options ...HandlerOption) error {
	if reg == nil || f == nil {
		return errNilRegistration
	}
	return add(reg, &reg.finalize, options, f)
}

// MustWork is like [Work] but panics on an error.
func MustWork[A tree.Args, R any](reg *Registry, f func(ctx context.Context, job *Job[A]) (R, error), options ...HandlerOption) {
	if err := Work(reg, f, options...); err != nil {
		panic(err)
	}
}

// MustFinalize is like [Finalize] but panics on an error.
func MustFinalize[A tree.Args, R any](reg *Registry, f func(ctx context.Context, job *Job[A], kids *Children) (R, error), options ...HandlerOption) {
	if err := Finalize(reg, f, options...); err != nil {
		panic(err)
	}
}

// add registers f under the kind of A and its aliases in one of the registry's maps.
func add[A tree.Args, R any](reg *Registry, into *map[string]*handler, options []HandlerOption,
	f func(context.Context, *Job[A], *Children) (R, error),
) error {
	kind, err := kindOf[A]()
	if err != nil {
		return fmt.Errorf("coppice: register a handler: %w", err)
	}
	h := &handler{name: kind}
	var wrong []error
	for _, option := range options {
		if option == nil {
			wrong = append(wrong, errors.New("an option is nil"))
			continue
		}
		option(&h.options)
	}
	wrong = append(wrong, h.options.check()...)
	guard, err := guardOf[A](&h.options)
	if err != nil {
		wrong = append(wrong, err)
	}
	h.run = untyped(f, guard)
	if h.circuitKey, err = circuitKeyOf[A](&h.options); err != nil {
		wrong = append(wrong, err)
	}
	which := "Work"
	if into == &reg.finalize {
		which = "Finalize"
	}
	reg.mu.Lock()
	defer reg.mu.Unlock()
	names := append([]string{kind}, h.options.aliases...)
	for i, name := range names {
		if _, taken := (*into)[name]; taken || slices.Contains(names[:i], name) {
			wrong = append(wrong, fmt.Errorf("%w: %q", ErrRegistered, name))
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("coppice: register the %s handler of %q (%v): %w", which, kind, reflect.TypeFor[A](), errors.Join(wrong...))
	}
	if *into == nil {
		*into = map[string]*handler{}
	}
	for _, name := range names {
		(*into)[name] = h
	}
	return nil
}

// check fills in defaults and lists everything that is wrong.
func (o *handlerOptions) check() (wrong []error) {
	for _, alias := range o.aliases {
		if err := tree.CheckKind(alias); err != nil {
			wrong = append(wrong, fmt.Errorf("alias: %w", err))
		}
	}
	if o.timeout != tree.NoTimeout && (o.timeout < 0 || o.timeout > tree.MaxDuration) {
		wrong = append(wrong, fmt.Errorf("timeout %v is outside 0 to %v; for none use tree.NoTimeout", o.timeout, tree.MaxDuration))
	}
	if o.backoff != nil {
		if err := o.backoff.Check(); err != nil {
			wrong = append(wrong, fmt.Errorf("backoff: %w", err))
		}
	}
	if o.circuitKey != nil && o.circuit == nil {
		o.circuit = &CircuitConfig{}
	}
	if o.circuit != nil {
		config, bad := o.circuit.withDefaults()
		o.circuit, wrong = &config, append(wrong, bad...)
	}
	return wrong
}

// kindOf returns the kind of A's zero value or, for a pointer type, of a newly allocated value.
func kindOf[A tree.Args]() (string, error) {
	var zero A
	switch t := reflect.TypeFor[A](); t.Kind() {
	case reflect.Pointer:
		zero = reflect.New(t.Elem()).Interface().(A)
	case reflect.Interface:
		return "", fmt.Errorf("%v is an interface, and so has no kind; each type of args needs a handler of its own", t)
	default:
	}
	return tree.KindOf(zero)
}

// untyped hides the types of a handler: args come as JSON, and the result leaves as JSON.
func untyped[A tree.Args, R any](f func(context.Context, *Job[A], *Children) (R, error), guard func(context.Context, *Job[A]) (string, error)) runFunc {
	return func(ctx context.Context, info *JobInfo, claim *store.Claim, kids *Children) ([]byte, error) {
		job, err := decode[A](info, claim)
		if err != nil {
			return nil, err
		}
		if guard != nil {
			if info.skipped, err = guard(ctx, job); err != nil || info.skipped != "" {
				return nil, err
			}
		}
		result, err := f(ctx, job, kids)
		if err != nil {
			return nil, err
		}
		return encode(result)
	}
}

// snapshot copies the current handlers, so that later registrations do not affect a worker.
func (r *Registry) snapshot() (work, finalize map[string]*handler) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.work), maps.Clone(r.finalize)
}

// undecodableError means that a job's args cannot be decoded for its handler. A retry would not help.
type undecodableError struct{ err error }

func (e *undecodableError) Error() string { return "args do not decode: " + e.err.Error() }
func (e *undecodableError) Unwrap() error { return e.err }

// badResultError means that a result cannot be stored. A retry would produce the same result.
type badResultError struct{ err error }

func (e *badResultError) Error() string { return "result cannot be stored: " + e.err.Error() }
func (e *badResultError) Unwrap() error { return e.err }

func decode[A tree.Args](info *JobInfo, claim *store.Claim) (*Job[A], error) {
	job := &Job[A]{JobInfo: info}
	if err := json.Unmarshal(claim.Args, &job.Args); err != nil {
		return nil, &undecodableError{err}
	}
	return job, nil
}

func encode(result any) ([]byte, error) {
	if _, none := result.(None); none {
		return nil, nil
	}
	raw, err := tree.Encode(result)
	if err != nil {
		return nil, &badResultError{err}
	}
	if string(raw) == "null" {
		return nil, nil
	}
	if err := tree.CheckStrings(result, raw); err != nil {
		return nil, &badResultError{err}
	}
	return raw, nil
}
