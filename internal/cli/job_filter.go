package cli

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// jobFilterHelp follows the flags that select live jobs or trees in the help.
const jobFilterHelp = `Every filter flag must match; a tree is matched by its root. A repeated --queue, --kind or --state
matches any of its values. A time is an age such as 90m or 2d, or a date such as "2026-01-31 15:04".`

// jobFilterFlags are the flags that select live jobs or trees.
type jobFilterFlags struct {
	values input.JobFilter
	tree   int64
}

// newJobFilterFlags adds the filter flags to cmd.
func newJobFilterFlags(cmd *cobra.Command, trees bool) *jobFilterFlags {
	f, flags := &jobFilterFlags{}, cmd.Flags()
	repeatable(cmd, &f.values.Queues, "queue", "string", "in this queue")
	repeatable(cmd, &f.values.Kinds, "kind", "string", "of this kind")
	repeatable(cmd, &f.values.States, "state", "string", "in this state: ready, scheduled, running or waiting")
	repeatable(cmd, &f.values.Tags, "tag", "stringArray", "with this tag; repeat to require several")
	repeatable(cmd, &f.values.OlderThan, "older-than", "string", "inserted before this time")
	repeatable(cmd, &f.values.NewerThan, "newer-than", "string", "inserted at or after this time")
	flags.BoolVar(&f.values.Held, "held", false, "on hold")
	flags.BoolVar(&f.values.Stalled, "stalled", false, "blocked by a dead child")
	groupFlags(flags, jobFilterGroup, "queue", "kind", "state", "tag", "older-than", "newer-than", "held", "stalled")
	if !trees {
		flags.Int64Var(&f.tree, "tree", 0, "in the tree that contains this job")
		groupFlags(flags, jobFilterGroup, "tree")
	}
	return f
}

// ignoreEmpty drops empty names, which a list treats as no condition.
func (f *jobFilterFlags) ignoreEmpty() {
	v := &f.values
	v.Queues, v.Kinds, v.States, v.Tags = without(v.Queues, ""), without(v.Kinds, ""), without(v.States, ""), without(v.Tags, "")
}

// parse returns the filter without its tree.
func (f *jobFilterFlags) parse(cmd *cobra.Command, now time.Time) (store.JobFilter, error) {
	filter, err := f.values.Parse(now)
	switch _, isField := errors.AsType[*input.FieldError](err); {
	case isField:
		return filter, usage(cmd, "--%v", err)
	case err != nil:
		return filter, usage(cmd, "%v", err)
	case cmd.Flags().Changed("tree") && f.tree <= 0:
		return filter, usage(cmd, "invalid --tree %d: expected a job ID", f.tree)
	}
	return filter, nil
}

// resolve checks the flags, opens the store and returns the filter. Ages are measured by the database clock.
func (f *jobFilterFlags) resolve(a *App, cmd *cobra.Command) (st *store.Store, filter store.JobFilter, err error) {
	if filter, err = f.parse(cmd, time.Now()); err != nil {
		return nil, filter, err
	}
	if st, err = a.open(cmd.Context()); err != nil {
		return nil, filter, err
	}
	if f.values.HasTimes() {
		now, err := st.Now(cmd.Context())
		if err == nil {
			filter, err = f.parse(cmd, now)
		}
		if err != nil {
			return nil, filter, err
		}
	}
	if f.tree != 0 {
		roots, err := rootsOf(cmd, st, []tree.ID{tree.ID(f.tree)})
		if err != nil {
			return nil, filter, err
		}
		filter.RootID = roots[0]
	}
	return st, filter, nil
}

// warnUnknown warns about names in the filter that do not exist. matched says whether the filter matched anything.
func (f *jobFilterFlags) warnUnknown(cmd *cobra.Command, st *store.Store, matched bool) {
	names{lookup.Queue: f.values.Queues, lookup.Kind: f.values.Kinds, lookup.Tag: f.values.Tags}.warnUnknown(cmd, st, matched)
}
