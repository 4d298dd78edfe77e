package jobcmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// searchFlags holds the flags of "job search".
type searchFlags struct {
	browse.Search

	states []string
	cursor string
	format export.Format
	fields *ListFields
}

func jobSearch(a *app.App) *cobra.Command {
	var f searchFlags
	cmd := &cobra.Command{
		Use:   "search [TERM...]",
		Short: "Search live, dead and finished jobs",
		Long: `Search live, dead, dismissed and finished jobs, newest first.

A search runs until it has a full page or has examined all jobs.

--where takes FIELD OP VALUE, with =, !=, <, <=, >, >=, ~ (contains) or !~. Fields include args.KEY,
result.KEY, root.args.KEY, error, log, version, schedule, finished, duration and attempts.
A condition on finished makes a search much faster in a long history.

A term path=value matches a field of the args; dots separate nested keys. Any other term matches
part of the args, in any letter case. The args of hidden queues never match.

--count-by and --format always cover all matches. In CSV, text that a spreadsheet would evaluate or
alter gets an apostrophe in front.`,
		Example: `  coppice job search --kind mail --where args.to=bob@example.com
  coppice job search --where 'result.rows>=10000' --show version,result.rows
  coppice job search --kind import --where 'finished>now-3d' --count-by version
  coppice job search --where version=7.31 --format csv > jobs.csv`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, terms []string) error {
			if err := f.parse(a, cmd, terms); err != nil {
				return err
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			f.Where, err = s.ResolveWhere(cmd.Context(), f.Where)
			switch {
			case err != nil:
				return app.AsUsage(cmd, err)
			case f.fields.Counts():
				return f.fields.WriteCounts(cmd, s, ops.SearchSource(f.Search), "job", f.Limit)
			case f.format != "":
				return f.export(cmd.Context(), a, s)
			}
			return app.AsUsage(cmd, f.list(cmd.Context(), a, s))
		},
	}
	app.Repeatable(cmd, &f.Where, "where", "string", "meeting this condition, e.g. 'args.site=7'; repeat to require several")
	app.Repeatable(cmd, &f.Queues, "queue", "string", "only jobs in this queue; repeat for any of several")
	app.Repeatable(cmd, &f.Kinds, "kind", "string", "only jobs of this kind; repeat for any of several")
	app.Repeatable(cmd, &f.states, "state", "string", "only jobs in this state; repeat for any of several")
	app.Repeatable(cmd, &f.Tags, "tag", "stringArray", "only jobs with this tag; repeat to require several")
	f.fields = AddListFields(a, cmd)
	cmd.Flags().StringVar((*string)(&f.format), "format", "", "export all matches, with their args and results, as jsonl or csv")
	app.AddLimitFlag(cmd, &f.Limit, 50)
	cmd.Flags().Int64Var((*int64)(&f.Before), "before", 0, "search jobs before this ID (for paging)")
	app.AddCursorFlag(cmd, &f.cursor)
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "where", "kind", "state", "show", "count-by")
	return cmd
}

func (f *searchFlags) parse(a *app.App, cmd *cobra.Command, terms []string) (err error) {
	if f.States, err = input.Names("state", app.Without(f.states, ""), tree.States()); err != nil {
		return app.Usage(cmd, "--state: %v", err)
	}
	f.Args, f.Queues, f.Kinds = terms, app.Without(f.Queues, ""), app.Without(f.Kinds, "")
	switch {
	case f.Before < 0:
		return app.Usage(cmd, "invalid --before %d: expected a job ID", f.Before)
	case !cmd.Flags().Changed("format"):
		return f.fields.Parse(cmd)
	case f.format != export.JSONLines && f.format != export.CSV:
		return app.Usage(cmd, "--format must be jsonl or csv, not %q", f.format)
	case a.Flags.JSON && f.format == export.CSV:
		return app.Usage(cmd, "pass either --json or --format csv")
	}
	return cmp.Or(f.fields.Parse(cmd), refuseWith(cmd, "--format", "it exports all matches", "limit", "before", "cursor"))
}

// page reads one page. A call of the search has a time limit, so on a busy server it may return only some of the matches.
// The command therefore continues until the page is full or all jobs have been searched.
func (f *searchFlags) page(ctx context.Context, a *app.App, s *ops.Session) (view.SearchResult, error) {
	var sum store.SearchResult
	search, cursor, progress := f.Search, f.cursor, newScanProgress(a)
	for {
		part, next, err := s.SearchJobs(ctx, search, cursor)
		sum.Jobs, sum.Next, sum.Remaining = append(sum.Jobs, part.Jobs...), part.Next, part.Remaining
		sum.Examined, sum.Unevaluated = sum.Examined+part.Examined, sum.Unevaluated+part.Unevaluated
		search.Limit -= len(part.Jobs)
		if err != nil || part.Next == 0 || search.Limit == 0 {
			out := view.NewSearchResult(sum)
			out.NextCursor, out.Where = next, f.Where
			progress.early = part.Next != 0
			return out, progress.finish(err)
		}
		if cursor = next; cursor == "" {
			search.Before = part.Next
		}
		progress.set(part.Remaining)
	}
}

func (f *searchFlags) list(ctx context.Context, a *app.App, s *ops.Session) error {
	found, err := f.page(ctx, a, s)
	if err == nil {
		err = f.fields.Fill(ctx, s, &found)
	}
	if err != nil {
		return err
	}
	a.WarnOfUnevaluated(view.LeftOut{Unevaluated: found.Unevaluated, UnevaluatedAtLeast: found.Next != 0}, "job")
	if a.Flags.JSON {
		return a.WriteJSON(found)
	}
	t := f.fields.NewTable(&found, "job>", "state", "queue~", "kind~", "tree>", "error")
	for _, j := range found.Jobs {
		t.AddRow(j.ID, a.PaintState(j.State), ListedQueue(j.Queue, 60), ListedKind(j.Kind, j.Run, j.ID == j.Tree),
			j.Tree, human.OneLine(j.Headline, 100))
	}
	if len(found.Jobs) == 0 {
		fmt.Fprintln(a.Err, "no jobs found"+app.TextIf(len(f.Where) == 0, " ("+human.Count(found.Examined)+" examined)"))
		f.hintAtWhere(a)
	} else if err := a.WriteTable(t.Table); err != nil {
		return err
	}
	if found.Next != 0 {
		fmt.Fprintln(a.Err, "search older jobs:", app.NextPageFlag("--before", found.Next, found.NextCursor))
	}
	return nil
}

// hintAtWhere points out the terms that were probably meant as conditions.
func (f *searchFlags) hintAtWhere(a *app.App) {
	for _, text := range f.Args {
		if (browse.Search{Where: []string{text}}).Check() == nil {
			a.Hint("%q was looked for within the args; to use it as a condition, put --where before it", text)
		}
	}
}

func (f *searchFlags) export(ctx context.Context, a *app.App, s *ops.Session) error {
	columns, err := browse.ExportColumns(f.fields.show, nil)
	if err != nil {
		return err
	}
	out, progress := a.DataOut(), newScanProgress(a)
	request := ops.JobExport{Search: f.Search, Format: f.format, Columns: columns, Progress: progress.set, ToFile: !a.OutTerminal}
	if a.OutTerminal { // a bar would overwrite the rows
		request.Progress = nil
	}
	rows, leftOut, err := s.ExportJobs(ctx, out, request)
	if err = progress.finish(err); err != nil {
		return err
	}
	a.WarnOfUnevaluated(leftOut, "job")
	a.Hint("exported %s", human.Plural(rows, "job"))
	return nil
}
