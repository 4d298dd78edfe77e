package dlqcmd

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// filterFlags are the flags that select dead letters.
type filterFlags struct {
	values     input.Filter
	kept, held bool // --held is the former name of --kept
	selection  input.Selection
}

// newFilterFlags adds the filter flags to cmd. The command calls check, and then resolve.
func newFilterFlags(cmd *cobra.Command) *filterFlags {
	f := &filterFlags{}
	app.Repeatable(cmd, &f.values.Causes, "cause", "string", `with this cause (see "coppice dlq causes")`)
	app.Repeatable(cmd, &f.values.ExcludeCauses, "exclude-cause", "string", "without this cause")
	app.Repeatable(cmd, &f.values.Queues, "queue", "string", "in this queue")
	app.Repeatable(cmd, &f.values.Kinds, "kind", "string", "of this kind")
	app.Repeatable(cmd, &f.values.Reasons, "reason", "string", "failed for this reason, e.g. attempts_spent")
	app.Repeatable(cmd, &f.values.Subjects, "subject", "string", "with this subject")
	app.Repeatable(cmd, &f.values.Origins, "origin", "string", "with this origin")
	app.Repeatable(cmd, &f.values.Impacts, "impact", "string", "with this impact: none, degraded or blocking")
	app.Repeatable(cmd, &f.values.Trees, "tree", "int", "in the tree that contains this job")
	app.Repeatable(cmd, &f.values.Parents, "parent", "int", "children of this job")
	app.Repeatable(cmd, &f.values.Fingerprints, "fingerprint", "string", `with this fingerprint or unique prefix (see "coppice dlq show")`)
	app.Repeatable(cmd, &f.values.IDs, "id", "ints", "with these job IDs")
	app.Repeatable(cmd, &f.values.Texts, "text", "string", "with this case-insensitive substring in the error")
	app.Repeatable(cmd, &f.values.Args, "args", "string", `with args that contain this JSON or @FILE, e.g. '{"user": {"id": 7}}'`)
	app.Repeatable(cmd, &f.values.Tags, "tag", "stringArray", "with this tag")
	app.Repeatable(cmd, &f.values.After, "since", "string", "failed at or after this time")
	app.Repeatable(cmd, &f.values.Before, "until", "string", "failed before this time")
	app.Repeatable(cmd, &f.values.MinAttempts, "min-attempts", "int", "with at least this many attempts")
	app.Repeatable(cmd, &f.values.MaxAttempts, "max-attempts", "int", "with at most this many attempts")
	cmd.Flags().BoolVar(&f.values.RootsOnly, "roots", false, "without a parent")
	cmd.Flags().BoolVar(&f.values.Orphans, "orphans", false, "with an ancestor that completed, was cancelled or no longer exists")
	cmd.Flags().BoolVar(&f.kept, "kept", false, "exempt from retention; --kept=false selects the others")
	cmd.Flags().BoolVar(&f.held, "held", false, "")
	cmd.Flags().Lookup("held").Hidden = true
	app.GroupFlags(cmd.Flags(), app.FilterGroup, "cause", "exclude-cause", "queue", "kind", "reason", "subject", "origin", "impact",
		"tree", "parent", "fingerprint", "id", "text", "args", "tag", "since", "until", "min-attempts", "max-attempts",
		"roots", "orphans", "kept", "held")
	app.AddFormerName(cmd, "since", "after")
	app.AddFormerName(cmd, "until", "before")
	return f
}

// check parses and validates the flags.
func (f *filterFlags) check(cmd *cobra.Command) (err error) {
	switch kept, held := cmd.Flags().Changed("kept"), cmd.Flags().Changed("held"); {
	case kept && held && f.kept != f.held:
		return app.Usage(cmd, "--kept and its former name --held have different values")
	case kept:
		f.values.Kept = &f.kept
	case held:
		f.values.Kept = &f.held
	}
	if cmd.Flags().Changed("orphans") && !f.values.Orphans { // ignoring it would widen the selection
		return app.Usage(cmd, "--orphans=false is not supported; omit it to select both")
	}
	app.WarnIfGrouped(cmd, f.values.IDs...)
	if err := f.readSources(cmd); err != nil {
		return err
	}
	f.selection, err = f.values.Parse(time.Now())
	var field *input.FieldError
	switch {
	case errors.As(err, &field) && field.Field == "reason" && cmd.Flags().Lookup("why") != nil && !slices.Contains(f.values.Reasons, ""):
		return app.Usage(cmd, "--%v; to give a reason for the audit log, use --why", err)
	case field != nil:
		if name := app.TimeFlagFor(field.Field); name != "" && !cmd.Flags().Changed(field.Field) {
			field.Field = name
		}
		return app.Usage(cmd, "--%v", err)
	case err != nil:
		return app.Usage(cmd, "%v", err)
	case f.values.RootsOnly && f.values.Parents != nil:
		app.Warn(cmd, "nothing can match both --roots and --parent: a root has no parent")
	}
	return nil
}

// readSources replaces values that name a file or standard input with their contents.
func (f *filterFlags) readSources(cmd *cobra.Command) error {
	for flag, lists := range map[string][]string{"id": f.values.IDs, "tree": f.values.Trees, "parent": f.values.Parents} {
		for i, list := range lists {
			if list != "-" {
				continue
			}
			ids, err := app.ParseIDs(cmd, list)
			if err != nil {
				return app.Usage(cmd, "--%s: %v", flag, err)
			}
			words := make([]string, len(ids))
			for j, id := range ids {
				words[j] = tree.ID(id).String()
			}
			lists[i] = strings.Join(words, " ")
		}
	}
	for i, value := range f.values.Args {
		raw, err := app.ReadJSONFlag(cmd, "args", value, store.MaxFilterArgs)
		if err != nil {
			return err
		}
		f.values.Args[i] = string(raw)
	}
	return nil
}

// isZero reports whether no flag narrows the selection, and --all was not given either.
func (f *filterFlags) isZero() bool { return f.selection.At(time.Now()).IsZero() }

// resolve opens the store and returns the filter. Ages are measured by the database clock, which set the failure times.
func (f *filterFlags) resolve(a *app.App, cmd *cobra.Command) (st *store.Store, filter dlq.Filter, err error) {
	if st, err = a.Open(cmd.Context()); err != nil {
		return nil, filter, err
	}
	var now time.Time
	if f.selection.Relative() {
		if now, err = st.Now(cmd.Context()); err != nil {
			return nil, filter, err
		}
	}
	filter = f.selection.At(now)
	if filter.RootIDs, err = app.RootsOf(cmd, st, filter.RootIDs); err != nil {
		return nil, filter, err
	}
	filter.Fingerprints = slices.Clone(filter.Fingerprints)
	for i, prefix := range filter.Fingerprints {
		matches, err := lookup.Fingerprints(cmd.Context(), pgdb.Of(st), prefix, 2)
		if err != nil {
			return nil, filter, err
		}
		if len(matches) == 0 {
			a.Hint(`warning: no dead letter has the fingerprint %q; see "coppice dlq groups --by-fingerprint"`, human.OneLine(prefix, 60))
		}
		if filter.Fingerprints[i], err = input.Fingerprint(prefix, matches); err != nil {
			return nil, filter, app.Usage(cmd, "--fingerprint: %v", err)
		}
	}
	if err := deadletter.CheckSearchable(cmd.Context(), pgdb.Of(st), filter); err != nil {
		return nil, filter, err
	}
	if filter.Causes == nil && filter.ExcludeCauses == nil {
		return st, filter, nil
	}
	// Resolved once, so that a confirmed action selects what its prompt counted.
	if err := deadletter.Prepare(cmd.Context(), pgdb.Of(st), &filter); err != nil {
		return nil, filter, err
	}
	for _, id := range deadletter.UnknownCauses(filter) {
		a.Hint(`warning: no dead letter has the cause %s; see "coppice dlq causes"`, id)
	}
	return st, filter, nil
}

// warnUnknown warns about names in the filter that do not exist. matched says whether the filter matched anything.
func (f *filterFlags) warnUnknown(cmd *cobra.Command, st *store.Store, matched bool) {
	app.Names{lookup.Queue: f.values.Queues, lookup.Kind: f.values.Kinds, lookup.Tag: f.values.Tags}.WarnUnknown(cmd, st, matched)
}
