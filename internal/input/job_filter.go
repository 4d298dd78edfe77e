package input

import (
	"cmp"
	"time"

	"github.com/coppicehq/coppice/store"
)

// JobFilter is an unparsed filter of live jobs or trees.
type JobFilter struct {
	Queues, Kinds, States      []string // a job must have one of the values of each
	Tags, OlderThan, NewerThan []string // all values must hold
	Held, Stalled, All         bool
}

// Parse parses and checks the filter, with ages counted from now. The error for a single field is a [*FieldError].
func (f JobFilter) Parse(now time.Time) (store.JobFilter, error) {
	var first error
	check := func(field string, err error) {
		if err != nil && first == nil {
			first = &FieldError{field, err}
		}
	}
	out := store.JobFilter{Queues: f.Queues, Kinds: f.Kinds, Tags: f.Tags, Held: f.Held, Stalled: f.Stalled, All: f.All}
	check("queue", noneEmpty(f.Queues))
	check("kind", noneEmpty(f.Kinds))
	check("state", noneEmpty(f.States))
	check("tag", noneEmpty(f.Tags))
	var err error
	out.States, err = LiveStates(f.States)
	check("state", err)
	for _, text := range f.OlderThan {
		m, err := Time(text)
		if check("older-than", err); out.CreatedBefore.IsZero() || m.From(now).Before(out.CreatedBefore) {
			out.CreatedBefore = m.From(now)
		}
	}
	for _, text := range f.NewerThan {
		m, err := Time(text)
		if check("newer-than", err); m.From(now).After(out.CreatedAfter) {
			out.CreatedAfter = m.From(now)
		}
	}
	return out, cmp.Or(first, out.Check())
}

// HasTimes reports whether the result of Parse may depend on now, which should then be the database's time.
func (f JobFilter) HasTimes() bool { return len(f.OlderThan)+len(f.NewerThan) > 0 }

// JobList returns the filter that lists the jobs which f selects.
func JobList(f store.JobFilter) store.LiveFilter {
	return store.LiveFilter{
		Queues: f.Queues, Kinds: f.Kinds, States: f.States, Tags: f.Tags, RootID: f.RootID, Held: f.Held, Stalled: f.Stalled,
		CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore,
	}
}

// TreeList returns the filter that lists the trees which f selects, and matching trees whose root is dead.
func TreeList(f store.JobFilter) store.TreeFilter {
	return store.TreeFilter{
		OneOf: &store.TreeLists{Queues: f.Queues, Kinds: f.Kinds, States: f.States, Tags: f.Tags},
		Held:  f.Held, StalledOnly: f.Stalled, CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore,
	}
}
