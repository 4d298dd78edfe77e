package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) newSession(cmd *cobra.Command, st *store.Store) *ops.Session {
	dryRun, _ := cmd.Flags().GetBool("dry-run") // false without such a flag
	return &ops.Session{Store: st, By: a.Flags.By, DryRun: dryRun, Prompts: a.Asks(), AcceptsPartial: true, OnWarning: a.WarnOfFilter}
}

// AsUsage returns a usage error if err says that a request is invalid, and otherwise err.
func AsUsage(cmd *cobra.Command, err error) error {
	switch {
	case HasType[*input.FieldError](err):
		return Usage(cmd, "--%v", err)
	case HasType[*ops.InvalidError](err), errors.Is(err, dlq.ErrBadCursor):
		return Usage(cmd, "%s", Unprefixed(err))
	}
	return err
}

// Fields holds the flags of a filter or of some settings, by the names of their fields.
type Fields map[string]*pflag.Flag

// AddFields declares a flag for each field but the excepted ones. The help lists them under the heading, if there is one.
func AddFields(cmd *cobra.Command, heading string, fields []ops.Field, except ...string) Fields {
	flags := Fields{}
	for _, f := range fields {
		switch {
		case slices.Contains(except, f.Name):
			continue
		case f.Type == "bool":
			cmd.Flags().Bool(f.Name, false, f.Help)
		case f.Type == "int64":
			cmd.Flags().Int64(f.Name, 0, f.Help)
		default:
			Repeatable(cmd, new([]string), f.Name, f.Type, f.Help)
		}
		GroupFlags(cmd.Flags(), cmp.Or(heading, otherGroup), f.Name)
		flags[f.Name] = cmd.Flags().Lookup(f.Name)
	}
	return flags
}

// Values returns the values of the flags that were given. Its lists are the flags' own.
func (f Fields) Values() ops.Values {
	values := ops.Values{}
	for name, flag := range f {
		if list, ok := flag.Value.(*repeated); ok && *list.values != nil {
			values[name] = *list.values
		} else if !ok && flag.Changed {
			values[name] = []string{flag.Value.String()}
		}
	}
	return values
}

// On reports whether a switch is true.
func (f Fields) On(name string) bool { return f[name].Value.String() == "true" }

// Drop removes unset, the value that means "any" in list commands, from some repeatable flags.
func (f Fields) Drop(unset string, names ...string) {
	for _, name := range names {
		list := f[name].Value.(*repeated).values
		*list = Without(*list, unset)
	}
}

// ReadIDs replaces the value "-" of some repeatable flags with the IDs on standard input.
func (f Fields) ReadIDs(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		lists := f.Values()[name]
		for i := slices.Index(lists, "-"); i >= 0; i = slices.Index(lists, "-") {
			ids, err := ParseIDs(cmd, "-")
			if err != nil {
				return Usage(cmd, "--%s: %v", name, err)
			}
			lists[i] = strings.Trim(fmt.Sprint(ids), "[]")
		}
	}
	return nil
}

// WarnUnknown warns about names in a filter that do not exist. matched says whether the filter matched anything.
func (f Fields) WarnUnknown(cmd *cobra.Command, st *store.Store, matched bool) {
	v := f.Values()
	Names{browse.QueueName: v["queue"], browse.KindName: v["kind"], browse.TagName: v["tag"], browse.ActorName: v["actor"]}.WarnUnknown(cmd, st, matched)
}

// ParseIDArgs reads the IDs that an action applies to, of which there may be at most limit.
func ParseIDArgs(cmd *cobra.Command, args []string, limit int) ([]tree.ID, error) {
	ids, err := input.JobIDs(args, func(arg string) ([]int64, error) { return ParseIDs(cmd, arg) })
	if err != nil {
		return nil, Usage(cmd, "%v", err)
	}
	WarnIfGrouped(cmd, args...)
	if len(ids) > limit {
		return nil, Usage(cmd, "too many IDs: got %s, the maximum is %s", human.Count(len(ids)), human.Count(limit))
	}
	return ids, nil
}
