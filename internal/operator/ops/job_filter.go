package ops

import (
	"cmp"
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobFields lists the fields of a filter of live jobs. One of trees has all but "tree".
func JobFields() []Field { return jobFields(&storetype.JobFilter{}, time.Time{}) }

func jobFields(f *storetype.JobFilter, now time.Time) []Field {
	member := func(texts []string) (tree.ID, error) {
		id, err := input.ID(texts[0])
		return tree.ID(id), err
	}
	return []Field{
		whereField(&f.Where, now),
		{"queue", "string", "in this queue", verbatim(&f.Queues)},
		{"kind", "string", "of this kind", verbatim(&f.Kinds)},
		{"state", "string", "in this state: ready, scheduled, running or waiting", into(&f.States, input.LiveStates)},
		{"tag", "stringArray", "with this tag; repeat to require several", verbatim(&f.Tags)},
		{"older-than", "string", "inserted before this time", timeBound(&f.CreatedBefore, now, time.Time.Before)},
		{"newer-than", "string", "inserted at or after this time", timeBound(&f.CreatedAfter, now, time.Time.After)},
		{"held", "bool", "on hold", boolean(&f.Held)},
		{"stalled", "bool", "blocked by a dead child", boolean(&f.Stalled)},
		{"tree", "int64", "in the tree that contains this job", into(&f.RootID, member)},
		{"all", "bool", "select everything that is live, unless a filter narrows it", boolean(&f.All)},
	}
}

// ParseJobFilter is the part of [Session.JobFilter] that needs no database. Errors: [*input.FieldError], [store.ErrBadFilter].
func ParseJobFilter(v Values, now time.Time) (f storetype.JobFilter, err error) {
	err = v.parse(jobFields(&f, now))
	return f, cmp.Or(err, control.CheckFilter(f))
}

// JobFilter parses a filter of live jobs or trees, and resolves its ages and its tree.
func (s *Session) JobFilter(ctx context.Context, v Values) (storetype.JobFilter, error) {
	f, err := parseNow(ctx, s, v, ParseJobFilter)
	if err == nil && s.Destroys {
		err = refuseIgnored(v, JobFields())
	}
	if !control.IsZeroFilter(f) { // an action must still refuse an empty filter
		f.CreatedBefore = s.before(f.CreatedBefore)
	}
	if err != nil || f.RootID == 0 {
		return f, err
	}
	roots, err := s.rootsOf(ctx, []tree.ID{f.RootID})
	if err == nil {
		f.RootID = roots[0]
	}
	return f, err
}

// JobList returns the filter that lists the jobs which f selects.
func JobList(f storetype.JobFilter) store.LiveFilter {
	return store.LiveFilter{
		Queues: f.Queues, Kinds: f.Kinds, States: f.States, Tags: f.Tags, RootID: f.RootID, Held: f.Held, Stalled: f.Stalled,
		CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore, Where: f.Where,
	}
}

// TreeList returns the filter that lists the trees which f selects, and matching trees whose root is dead.
func TreeList(f storetype.JobFilter) store.TreeFilter {
	return store.TreeFilter{
		OneOf: &store.TreeLists{Queues: f.Queues, Kinds: f.Kinds, States: f.States, Tags: f.Tags, Where: f.Where},
		Held:  f.Held, StalledOnly: f.Stalled, CreatedAfter: f.CreatedAfter, CreatedBefore: f.CreatedBefore,
	}
}
