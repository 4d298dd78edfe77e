package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/tree"
)

// ErrRegistered is wrapped by the error returned for a second Work or Finalize handler for one kind.
var ErrRegistered = errors.New("coppice: the kind already has a handler of this type")

var errNilRegistration = errors.New("coppice: registering needs a registry and a handler; one is nil")

// Registry maps kinds to handlers. The zero value is an empty registry. It is safe for concurrent use. [NewWorker]
// copies the handlers, so later registrations do not affect existing workers.
type Registry struct {
	reloadMark                     //nolint:unused // package reload calls its method
	mu         sync.Mutex          // protects following fields
	work       map[string]*handler // by kind and alias
	finalize   map[string]*handler // by kind and alias
}

// NewRegistry makes an empty registry.
func NewRegistry() *Registry { return &Registry{} }

// None is the result type of handlers without a result. Nothing is stored for it, whereas struct{} is stored as {}.
type None struct{}

// UnmarshalJSON accepts and discards any result, so that Wait[None] works for any job.
func (*None) UnmarshalJSON([]byte) error { return nil }

// NoResult adapts a function or method value that returns only an error, for [Work]:
//
//	engine.MustWork(handlers, engine.NoResult(mailer.Send))
func NoResult[A tree.Args](f func(ctx context.Context, job *Job[A]) error) func(context.Context, *Job[A]) (None, error) {
	if f == nil {
		return nil // which Work refuses
	}
	return func(ctx context.Context, job *Job[A]) (None, error) { return None{}, f(ctx, job) }
}

// NoResultFinalizer is [NoResult] for [Finalize].
func NoResultFinalizer[A tree.Args](
	f func(ctx context.Context, job *Job[A], kids *Children) error,
) func(context.Context, *Job[A], *Children) (None, error) {
	if f == nil {
		return nil // which Finalize refuses
	}
	return func(ctx context.Context, job *Job[A], kids *Children) (None, error) { return None{}, f(ctx, job, kids) }
}

// Work registers the handler for jobs of A's kind that have no children. If no worker of their queue has such a
// handler, they stay ready, and "coppice job explain" and the workers' logs report this.
//
// The handler's result is encoded as JSON for the parent's Finalize handler and for [Wait]. Nothing is stored for
// [None] or for a value that encodes as null, such as a nil pointer, slice or map. For a function without a result, use [NoResult].
//
// Errors: [ErrRegistered], or an invalid kind or option.
func Work[A tree.Args, R any](reg *Registry, f func(ctx context.Context, job *Job[A]) (R, error), options ...HandlerOption) error {
	if reg == nil || f == nil {
		return errNilRegistration
	}
	return add(reg, options, func(ctx context.Context, job *Job[A], _ *Children) (R, error) { return f(ctx, job) }, &reg.work)
}

// Finalize registers the handler for jobs of A's kind that have children. It runs after all children have settled. The
// kind's Work handler is not a fallback: without a Finalize handler, these jobs stay ready. Errors are as for [Work].
func Finalize[A tree.Args, R any](
	reg *Registry, f func(ctx context.Context, job *Job[A], kids *Children) (R, error), options ...HandlerOption,
) error {
	if reg == nil || f == nil {
		return errNilRegistration
	}
	return add(reg, options, f, &reg.finalize)
}

// MustWork is like [Work] but panics on an error.
func MustWork[A tree.Args, R any](reg *Registry, f func(ctx context.Context, job *Job[A]) (R, error), options ...HandlerOption) {
	if err := Work(reg, f, options...); err != nil {
		panic(err)
	}
}

// MustFinalize is like [Finalize] but panics on an error.
func MustFinalize[A tree.Args, R any](
	reg *Registry, f func(ctx context.Context, job *Job[A], kids *Children) (R, error), options ...HandlerOption,
) {
	if err := Finalize(reg, f, options...); err != nil {
		panic(err)
	}
}

// add registers f under the kind of A and its aliases in one or both of the registry's maps.
func add[A tree.Args, R any](
	reg *Registry, options []HandlerOption, f func(context.Context, *Job[A], *Children) (R, error), into ...*map[string]*handler,
) error {
	kind, err := kindOf[A]()
	if err != nil {
		return fmt.Errorf("coppice: register a handler: %w", err)
	}
	h := &handler{name: kind}
	var errs []error
	for _, option := range options {
		if option == nil {
			errs = append(errs, errors.New("an option is nil"))
			continue
		}
		option(&h.options)
	}
	if h.options.kind != nil {
		kind, h.name = *h.options.kind, *h.options.kind
	}
	errs = slices.Concat(errs, h.options.check(), checkBatch[A](&h.options))
	guard, err := optionFunc[func(context.Context, *Job[A]) (string, error)]("the guard", h.options.guard)
	if err != nil {
		errs = append(errs, err)
	}
	h.run = untyped(f, guard)
	if h.circuitKey, err = circuitKeyOf[A](&h.options); err != nil {
		errs = append(errs, err)
	}
	which := "Work"
	if h.options.paged {
		which = "Paged"
	} else if into[0] == &reg.finalize {
		which = "Finalize"
	}
	reg.mu.Lock()
	defer reg.mu.Unlock()
	names := append([]string{kind}, h.options.aliases...)
	for i, name := range names {
		taken := slices.ContainsFunc(into, func(handlers *map[string]*handler) bool { return (*handlers)[name] != nil })
		if taken || name == tree.GroupKind || slices.Contains(names[:i], name) {
			errs = append(errs, fmt.Errorf("%w: %q", ErrRegistered, name))
		}
	}
	if len(errs) > 0 {
		return fmt.Errorf("coppice: register the %s handler of %q (%v): %w", which, kind, reflect.TypeFor[A](), errors.Join(errs...))
	}
	for _, handlers := range into {
		if *handlers == nil {
			*handlers = map[string]*handler{}
		}
		for _, name := range names {
			(*handlers)[name] = h
		}
	}
	return nil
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

// snapshot copies the current handlers, so that later registrations do not affect a worker.
func (r *Registry) snapshot() handlerSet {
	r.mu.Lock()
	defer r.mu.Unlock()
	return handlerSet{work: maps.Clone(r.work), finalize: maps.Clone(r.finalize)}
}
