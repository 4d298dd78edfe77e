package jobcmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// EditHelp is the part of the description that "job edit" and "dlq edit" share.
const EditHelp = `The command prints a diff, and the audit log records the old and new values. If the edit does not
fit one of the jobs, none is changed. With a filter, it asks for confirmation first.

--set, --unset and --patch change single fields and leave the rest of the args as they are. A path
is a key such as to, user.name or items[0].sku; a backslash escapes a dot. The value of --set is a
string, unless it is valid JSON and the field does not hold a string now. With "ID:" in front, a
field is changed in that job only. JSON can be given inline, as @FILE (UTF-8 or UTF-16), or
as @- for standard input. Args are limited to 1 MiB.

--args fails if it would undo an earlier edit while changing something else, because it was then
probably made from an old copy. With --from-args, the edit applies only to exactly those args.`

func jobEdit(a *app.App) *cobra.Command {
	var f EditFlags
	cmd := &cobra.Command{
		Use:   "edit [ID ...]",
		Short: "Edit live jobs that are not running",
		Long: `Edit the args, tags, priority or attempt limit of live jobs, selected by ID or by filter.

` + EditHelp + `

A running job cannot be edited: passing its ID is an error, and a filter skips it. An edited job
keeps its due time, hold, keys, checkpoint and children.

In a run of a pipeline file, the params are the args of the root. You can edit them until a step has
made progress.`,
		Example: `  coppice job edit 4711 --set file=orders-v2.csv --why "the file was renamed"
  coppice job edit --kind upload --where args.bucket=eu-1 --set bucket=eu-2 --dry-run`,
		Args: cobra.ArbitraryArgs,
	}
	f.Add(cmd.Flags())
	cmd.Flags().Bool("dry-run", false, "show the diff without changing anything")
	a.AddChangeFlags(cmd)
	selection := &cobra.Command{}
	filter := addJobFilter(selection, false)
	AddEditSelection(cmd, selection)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		common, own, editErr := f.Read(cmd)
		if len(args) == 0 { // select the jobs that the flags name, if any
			if editErr != nil {
				return editErr
			}
			args = view.List(slices.Sorted(maps.Keys(own)), tree.ID.String)
		}
		ids, err := parseSelection(cmd, filter.Values(), args)
		if err = cmp.Or(err, editErr); err != nil {
			return err
		}
		return runJobEdit(a, cmd, ids, filter, ops.Edit{Common: common, Own: own})
	}
	app.UsualFlags(cmd, "set", "unset", "where", "why", "dry-run")
	return cmd
}

// runJobEdit plans an edit, asks for confirmation if it has a filter, and makes it.
func runJobEdit(a *app.App, cmd *cobra.Command, ids []tree.ID, flags app.Fields, edit ops.Edit) error {
	s, filter, err := openJobFilter(a, cmd, flags)
	if err != nil {
		return err
	}
	p, err := s.PlanJobEdit(cmd.Context(), ops.JobSelection{IDs: ids, Filter: filter}, edit)
	if errors.Is(err, store.ErrAllJobs) {
		return app.Usage(cmd, "nothing selected: pass IDs, a filter such as --queue, or --all")
	} else if err != nil {
		return app.AsUsage(cmd, err)
	}
	flags.WarnUnknown(cmd, s.Store, !p.Empty)
	a.WarnOfUnevaluated(p.Result.LeftOut, "job")
	switch {
	case p.Empty:
		p.Result.DryRun = s.DryRun
		return a.WriteResult(p.Result, "no live jobs match; no changes made")
	case s.DryRun:
		return a.WriteResult(p.Result, "%s", describeEdit(p.Result, true))
	case len(ids) == 0:
		if err := a.Confirm(cmd, describeEdit(p.Result, true)); err != nil {
			return err
		}
	}
	p.ExcludeLater() // also with --yes
	a.Bind(p)
	if err = p.Apply(cmd.Context()); err != nil && p.Result.Written == 0 {
		return err
	}
	if p.Result.Edited && p.Result.ID != 0 {
		defer a.Hint("due times are unchanged; to skip a delay, run coppice job run-now %d --below", p.Result.ID)
	}
	return errors.Join(err, a.WriteResult(p.Result, "%s", describeEdit(p.Result, len(ids) > 0)))
}

// describeEdit says what an edit did, or would do.
func describeEdit(r view.Edit, withDiff bool) string {
	var lines []string
	if withDiff {
		lines = DiffLines(r, "job")
	}
	unchanged := r.Matched - r.Running - r.Changed
	lines = append(lines, human.Plural(r.Changed, "job")+app.TextIf(r.DryRun, " would be")+" edited"+
		app.TextIf(unchanged > 0, "; no value changes in "+human.Count(unchanged))+
		app.TextIf(r.Running > 0, "; "+human.Plural(r.Running, "running job")+" left out"))
	if r.DedupKeys > 0 {
		lines = append(lines, "note: "+human.Inflect(r.DedupKeys, "job keeps its dedup key", "jobs keep their dedup keys")+
			", which may have been made from the old args")
	}
	return strings.Join(lines, "\n")
}

// DiffLines shows the changes to the first few jobs, which it calls by noun.
func DiffLines(result view.Edit, noun string) (lines []string) {
	const maxShown = 20
	shown := result.Diffs[:min(len(result.Diffs), maxShown)]
	for _, diff := range shown {
		lines = append(lines, fmt.Sprintf("%s %d:", noun, diff.ID))
		for _, c := range diff.Changes {
			if c.Before != "" {
				lines = append(lines, human.Sanitize("- "+c.Field+": "+c.Before))
			}
			if c.After != "" {
				lines = append(lines, human.Sanitize("+ "+c.Field+": "+c.After))
			}
		}
		if diff.More > 0 {
			lines = append(lines, "  and "+human.Plural(diff.More, "more change"))
		}
	}
	if more := result.Changed - len(shown); more > 0 {
		lines = append(lines, "and "+human.Plural(more, "more "+noun))
	}
	return lines
}
