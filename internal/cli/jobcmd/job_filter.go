package jobcmd

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// jobFilterFlags are the flags that select live jobs or trees.
type jobFilterFlags struct {
	values input.JobFilter
	tree   int64
}

// newJobFilterFlags adds the filter flags to cmd.
func newJobFilterFlags(cmd *cobra.Command, trees bool) *jobFilterFlags {
	f, flags := &jobFilterFlags{}, cmd.Flags()
	app.Repeatable(cmd, &f.values.Queues, "queue", "string", "in this queue")
	app.Repeatable(cmd, &f.values.Kinds, "kind", "string", "of this kind")
	app.Repeatable(cmd, &f.values.States, "state", "string", "in this state: ready, scheduled, running or waiting")
	app.Repeatable(cmd, &f.values.Tags, "tag", "stringArray", "with this tag; repeat to require several")
	app.Repeatable(cmd, &f.values.OlderThan, "older-than", "string", "inserted before this time")
	app.Repeatable(cmd, &f.values.NewerThan, "newer-than", "string", "inserted at or after this time")
	flags.BoolVar(&f.values.Held, "held", false, "on hold")
	flags.BoolVar(&f.values.Stalled, "stalled", false, "blocked by a dead child")
	app.GroupFlags(flags, app.JobFilterGroup, "queue", "kind", "state", "tag", "older-than", "newer-than", "held", "stalled")
	if !trees {
		flags.Int64Var(&f.tree, "tree", 0, "in the tree that contains this job")
		app.GroupFlags(flags, app.JobFilterGroup, "tree")
	}
	return f
}

// ignoreEmpty drops empty names, which a list treats as no condition.
func (f *jobFilterFlags) ignoreEmpty() {
	v := &f.values
	v.Queues, v.Kinds, v.States, v.Tags = app.Without(v.Queues, ""), app.Without(v.Kinds, ""), app.Without(v.States, ""), app.Without(v.Tags, "")
}

// parse returns the filter without its tree.
func (f *jobFilterFlags) parse(cmd *cobra.Command, now time.Time) (store.JobFilter, error) {
	filter, err := f.values.Parse(now)
	switch _, isField := errors.AsType[*input.FieldError](err); {
	case isField:
		return filter, app.Usage(cmd, "--%v", err)
	case err != nil:
		return filter, app.Usage(cmd, "%v", err)
	case cmd.Flags().Changed("tree") && f.tree <= 0:
		return filter, app.Usage(cmd, "invalid --tree %d: expected a job ID", f.tree)
	}
	return filter, nil
}

// resolve checks the flags, opens the store and returns the filter. Ages are measured by the database clock.
func (f *jobFilterFlags) resolve(a *app.App, cmd *cobra.Command) (st *store.Store, filter store.JobFilter, err error) {
	if filter, err = f.parse(cmd, time.Now()); err != nil {
		return nil, filter, err
	}
	if st, err = a.Open(cmd.Context()); err != nil {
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
		roots, err := app.RootsOf(cmd, st, []tree.ID{tree.ID(f.tree)})
		if err != nil {
			return nil, filter, err
		}
		filter.RootID = roots[0]
	}
	return st, filter, nil
}

// warnUnknown warns about names in the filter that do not exist. matched says whether the filter matched anything.
func (f *jobFilterFlags) warnUnknown(cmd *cobra.Command, st *store.Store, matched bool) {
	app.Names{lookup.Queue: f.values.Queues, lookup.Kind: f.values.Kinds, lookup.Tag: f.values.Tags}.WarnUnknown(cmd, st, matched)
}
