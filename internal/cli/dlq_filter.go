package cli

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// filterHelp is what the help of every command with these flags says of them.
const filterHelp = `A dead letter must match every filter flag. A repeated --queue, --kind, --reason, --fingerprint,
--tree, --parent or --id matches any of its values; other repeated flags must all match. Names match
exactly, without patterns. A time is 2026-01-31, "2026-01-31 15:04" (UTC), 2026-01-31T15:04+01:00,
or an age such as 90m, 30d or "2h ago". IDs can be listed as 4711,4712, or read from standard input
with "-".`

// filterFlags are the flags that select dead letters.
type filterFlags struct {
	typed     input.Filter
	held      bool
	selection input.Selection
}

// newFilterFlags gives a command the flags. It calls check before it opens the database, and filter after that.
func newFilterFlags(cmd *cobra.Command) *filterFlags {
	f := &filterFlags{}
	repeatable(cmd, &f.typed.Queues, "queue", "string", "in this queue")
	repeatable(cmd, &f.typed.Kinds, "kind", "string", "of this kind")
	repeatable(cmd, &f.typed.Reasons, "reason", "string", "failed for this reason, e.g. attempts_spent")
	repeatable(cmd, &f.typed.Trees, "tree", "int", "in the tree that contains this job")
	repeatable(cmd, &f.typed.Parents, "parent", "int", "children of this job")
	repeatable(cmd, &f.typed.Fingerprints, "fingerprint", "string", `with this fingerprint or unique prefix (see "coppice dlq groups")`)
	repeatable(cmd, &f.typed.IDs, "id", "ints", "with these job IDs")
	repeatable(cmd, &f.typed.Texts, "text", "string", "with this case-insensitive substring in the error")
	repeatable(cmd, &f.typed.Args, "args", "string", `with args that contain this JSON or @FILE, e.g. '{"user": {"id": 7}}'`)
	repeatable(cmd, &f.typed.Tags, "tag", "stringArray", "with this tag")
	repeatable(cmd, &f.typed.After, "after", "string", "failed at or after this time")
	repeatable(cmd, &f.typed.Before, "before", "string", "failed before this time")
	repeatable(cmd, &f.typed.MinAttempts, "min-attempts", "int", "with at least this many attempts")
	repeatable(cmd, &f.typed.MaxAttempts, "max-attempts", "int", "with at most this many attempts")
	cmd.Flags().BoolVar(&f.typed.RootsOnly, "roots", false, "without a parent")
	cmd.Flags().BoolVar(&f.held, "held", false, "held against retention; --held=false selects the others")
	groupFlags(cmd.Flags(), filterGroup, "queue", "kind", "reason", "tree", "parent", "fingerprint", "id", "text", "args", "tag",
		"after", "before", "min-attempts", "max-attempts", "roots", "held")
	return f
}

// check parses the flags, and refuses what cannot be meant.
func (f *filterFlags) check(cmd *cobra.Command) (err error) {
	if cmd.Flags().Changed("held") {
		f.typed.Kept = &f.held
	}
	warnIfGrouped(cmd, f.typed.IDs...)
	if err := f.readSources(cmd); err != nil {
		return err
	}
	f.selection, err = f.typed.Parse(time.Now())
	var field *input.FieldError
	switch {
	case errors.As(err, &field) && field.Field == "reason" && cmd.Flags().Lookup("why") != nil && !slices.Contains(f.typed.Reasons, ""):
		return usage(cmd, "--%v; to give a reason for the audit log, use --why", err)
	case field != nil:
		return usage(cmd, "--%v", err)
	case err != nil:
		return usage(cmd, "%v", err)
	case f.typed.RootsOnly && f.typed.Parents != nil:
		warn(cmd, "nothing can match both --roots and --parent: a root has no parent")
	}
	return nil
}

// readSources replaces the values that name a file or standard input with what these contain.
func (f *filterFlags) readSources(cmd *cobra.Command) error {
	for flag, lists := range map[string][]string{"id": f.typed.IDs, "tree": f.typed.Trees, "parent": f.typed.Parents} {
		for i, list := range lists {
			if list != "-" {
				continue
			}
			ids, err := parseIDs(cmd, list)
			if err != nil {
				return usage(cmd, "--%s: %v", flag, err)
			}
			words := make([]string, len(ids))
			for j, id := range ids {
				words[j] = tree.ID(id).String()
			}
			lists[i] = strings.Join(words, " ")
		}
	}
	for i, value := range f.typed.Args {
		raw, err := readJSONFlag(cmd, "args", value, store.MaxFilterArgs)
		if err != nil {
			return err
		}
		f.typed.Args[i] = string(raw)
	}
	return nil
}

// isZero reports whether no flag narrows the selection, and --all was not given either.
func (f *filterFlags) isZero() bool { return f.selection.At(time.Now()).IsZero() }

// filter is what the flags mean now. Ages go by the database's clock, which dated the dead letters.
func (f *filterFlags) filter(cmd *cobra.Command, st *store.Store) (filter dlq.Filter, err error) {
	var now time.Time
	if f.selection.Relative() {
		if now, err = st.Now(cmd.Context()); err != nil {
			return filter, err
		}
	}
	filter = f.selection.At(now)
	if filter.RootIDs, err = rootsOf(cmd, st, filter.RootIDs); err != nil {
		return filter, err
	}
	filter.Fingerprints = slices.Clone(filter.Fingerprints)
	for i, prefix := range filter.Fingerprints {
		matches, err := st.DeadFingerprints(cmd.Context(), prefix, 2)
		if err != nil {
			return filter, err
		}
		if len(matches) == 0 {
			warn(cmd, `no dead letter has the fingerprint %q; "coppice dlq groups" lists the fingerprints`, oneLine(prefix, 60))
		}
		if filter.Fingerprints[i], err = input.Fingerprint(prefix, matches); err != nil {
			return filter, usage(cmd, "--fingerprint: %v", err)
		}
	}
	return filter, nil
}

// warnOfUnknown points out names in the filter that do not exist. matched says whether the filter matched anything.
func (f *filterFlags) warnOfUnknown(cmd *cobra.Command, st *store.Store, matched bool) {
	names{store.QueueName: f.typed.Queues, store.KindName: f.typed.Kinds, store.TagName: f.typed.Tags}.warnOfUnknown(cmd, st, matched)
}

// rootsOf returns the roots of the trees that some jobs are in. A job that no longer exists stands for itself: if it was a root, dead letters
// of its tree may be left.
func rootsOf(cmd *cobra.Command, st *store.Store, ids []tree.ID) (roots []tree.ID, err error) {
	for _, id := range ids {
		job, err := st.Job(cmd.Context(), id)
		switch {
		case err == nil:
			id = job.RootID
		case !errors.Is(err, store.ErrNotFound):
			return nil, err
		}
		roots = append(roots, id)
	}
	return slices.Compact(slices.Sorted(slices.Values(roots))), nil
}
