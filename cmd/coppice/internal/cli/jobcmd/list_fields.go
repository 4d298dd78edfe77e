package jobcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// ListFields holds --show and --count-by, which all lists of jobs share.
type ListFields struct {
	app           *app.App
	show, countBy []string

	columns []idscan.Column // parsed from show
	by      idscan.Column   // parsed from countBy
}

// AddListFields declares the flags. The command must call [ListFields.Parse] first.
func AddListFields(a *app.App, cmd *cobra.Command) *ListFields {
	l := &ListFields{app: a}
	app.Repeatable(cmd, &l.show, "show", "string", "add these fields as columns, e.g. args or args.site,result.rows")
	app.Repeatable(cmd, &l.countBy, "count-by", "string", "count all matches by this field, e.g. args.site")
	return l
}

// Parse checks the flags, and returns a usage error if one is wrong.
func (l *ListFields) Parse(cmd *cobra.Command) (err error) {
	invalid := func(flag string) error {
		return app.Usage(cmd, "%s: %s", flag, strings.TrimPrefix(err.Error(), store.ErrBadFilter.Error()+": "))
	}
	if l.columns, err = browse.ParseShown(l.show, nil); err != nil {
		return invalid("--show")
	}
	if !l.Counts() {
		return nil
	}
	if l.by, err = idscan.ParseColumn(strings.Join(l.countBy, ","), nil); err != nil {
		return invalid("--count-by")
	}
	return refuseWith(cmd, "--count-by", "it counts all matches and lists none", "show", "format", "cursor", "after", "before", "oldest")
}

// refuseWith returns a usage error if one of the other flags is set.
func refuseWith(cmd *cobra.Command, flag, why string, others ...string) error {
	if i := slices.IndexFunc(others, cmd.Flags().Changed); i >= 0 {
		return app.Usage(cmd, "%s cannot be used with --%s: %s", flag, others[i], why)
	}
	return nil
}

// Fill adds the names of runs, the short form of the args and the shown fields to a list.
func (l *ListFields) Fill(ctx context.Context, s *ops.Session, list view.Listed) error {
	if labeled, ok := list.(view.Labeled); ok {
		if err := s.LabelRuns(ctx, labeled, nil); err != nil {
			return err
		}
	}
	return s.ShowFields(ctx, list, l.columns)
}

// ListTable is a table that adds the shown fields and the args to each row.
type ListTable struct {
	*term.Table

	rows    []view.ShownRow // those that are still to be added
	columns []idscan.Column
	args    bool // there is a column for the args
	at      int  // the position of the added columns
}

// NewTable returns the table for a list. The added columns come last, so that the others keep their positions for scripts. A
// terminal cuts off long lines, so there they precede the last column, which is free text.
func (l *ListFields) NewTable(list view.Listed, headings ...string) *ListTable {
	t := &ListTable{rows: list.ShownRows(), columns: l.columns, at: len(headings)}
	if l.app.OutTerminal {
		t.at--
	}
	t.args = slices.ContainsFunc(t.rows, func(r view.ShownRow) bool { return r.ArgsPreview != "" })
	var added []string
	for _, c := range l.columns {
		added = append(added, human.Sanitize(c.String()))
		t.args = t.args && !strings.HasPrefix(c.String(), "args")
	}
	if t.args {
		added = append(added, "args~?")
	}
	t.Table = term.NewTable(slices.Insert(headings, t.at, added...)...)
	return t
}

// AddRow appends the next row of the list.
func (t *ListTable) AddRow(cells ...any) {
	row := t.rows[0]
	t.rows = t.rows[1:]
	var added []any
	for _, c := range t.columns {
		if slices.Contains(row.Unreadable, c.String()) {
			added = append(added, browse.Unreadable)
		} else {
			added = append(added, valueCell(row.Values[c.String()]))
		}
	}
	if t.args {
		added = append(added, row.ArgsPreview)
	}
	t.Table.AddRow(slices.Insert(cells, t.at, added...)...)
}

func valueCell(value []byte) string {
	if value == nil || string(value) == "null" {
		return "-"
	}
	return human.OneLine(browse.ValueText(value), 100)
}
