package dlqcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// minWidthForErrorColumn is the narrowest terminal on which a cause takes one line.
const minWidthForErrorColumn = 150

// headlineWidth is how many characters of a headline the table shows.
const headlineWidth = 200

// causeTable is the table of causes. It never hides or shortens an id.
type causeTable struct {
	*term.Table
	narrow     bool
	kindsWidth int
}

// WriteCauses prints a row for each set of related causes and, with expand, for each cause in it and for all its variants.
func WriteCauses(a *app.App, b *causes.Report, expand bool) error {
	const columnsBeforeKinds = 46
	columns := []string{"cause", "count>", "trees>", "last>", "deaths", "kinds"}
	t := causeTable{term.NewTable(append(columns, "error")...), false, 40}
	if width := a.Width(); width > 0 && width < minWidthForErrorColumn {
		t = causeTable{term.NewTable(columns...), true, width - columnsBeforeKinds}
	}
	differences := view.CauseDifferences(b.List.Causes, headlineWidth)
	byID := map[string]deadletter.DeadCause{}
	for _, c := range b.List.Causes {
		byID[c.ID] = c
	}
	for _, set := range b.Related {
		if len(set.Causes) > 1 {
			largest := byID[set.Causes[0]]
			t.add(deadletter.DeadCause{
				ID: fmt.Sprintf("%d related", len(set.Causes)), Count: set.Count, Estimated: set.Estimated, Kinds: set.Kinds,
				LastAge: largest.LastAge - set.Last.Sub(largest.Last), Common: set.Headline,
			}, set.Deaths)
			for ids := range slices.Chunk(set.Causes, 5) {
				t.AddLine("--cause " + strings.Join(ids, ","))
			}
		}
		folded := len(set.Causes) > 1 && !expand
		for _, id := range set.Causes {
			if !folded {
				t.add(byID[id], b.Details[id].Deaths)
				if differences[id] != "" {
					t.AddLine("differs in: " + differences[id])
				}
			}
			if byID[id].Kept > 0 {
				t.AddLine(view.DescribeKept(byID[id]) + ": --kept --cause " + id)
			}
			t.addVariants(byID[id], b.Details[id], folded, expand)
		}
	}
	if err := a.WriteTable(t.Table); err != nil {
		return err
	}
	if len(b.Related) < len(b.List.Causes) && !expand {
		a.Hint("related causes were met by the same jobs; list each with --expand")
	}
	return nil
}

func (t causeTable) add(c deadletter.DeadCause, deaths []int64) {
	cells := []any{
		c.ID, app.TextIf(c.Estimated, "~") + human.Count(c.Count), app.TextIf(c.Trees > 0, human.Count(c.Trees)) + app.TextIf(c.MoreTrees, "+"),
		human.Duration(c.LastAge), sparkline(deaths), joinWithin(c.Kinds, t.kindsWidth),
	}
	text := human.OneLine(c.Common, headlineWidth)
	if t.narrow {
		t.AddRow(cells...)
		t.AddNote(text)
	} else {
		t.AddRow(append(cells, text)...)
	}
}

// addVersions names the most frequent versions of the application among a cause's dead letters.
func (t causeTable) addVersions(d dlqtype.CauseDetail) {
	const shown = 4
	var counts []string
	for _, v := range d.Versions[:min(len(d.Versions), shown)] {
		name := human.Sanitize(cmp.Or(v.Version, "not recorded"))
		counts = append(counts, fmt.Sprintf("%s (%s%s)", name, app.TextIf(d.Sampled, "~"), human.Count(v.Count)))
	}
	if more := len(d.Versions) - shown; more > 0 {
		counts = append(counts, fmt.Sprintf("and %d more", more))
	}
	if len(counts) > 0 {
		t.AddLine("version: " + strings.Join(counts, ", "))
	}
}

// fewVariants is how many variants of a cause are listed without --expand.
const fewVariants = 3

// addVariants lists what varies within a cause. Of a folded one, it lists only the parts with a value that less than a fifth have.
// Unless all are wanted, it lists the largest variants of the first part, because a long list would push the other causes off the screen.
func (t causeTable) addVariants(c deadletter.DeadCause, d dlqtype.CauseDetail, folded, all bool) {
	count := func(n int64) string {
		return fmt.Sprintf("%*s", len(human.Count(c.Count))+1, app.TextIf(d.Sampled, "~")+human.Count(n))
	}
	t.addVersions(d)
	room, omitted := fewVariants, 0
	for _, p := range d.Varies {
		if folded && p.Other == 0 && 5*p.Variants[len(p.Variants)-1].Count >= c.Count {
			continue
		}
		shown := p.Variants
		if !all {
			shown = shown[:min(len(shown), room)]
			room = 0
		}
		if omitted += len(p.Variants) - len(shown); len(shown) == 0 {
			continue
		}
		t.AddLine("varies" + app.TextIf(all && p.Name != "", ` after "`+p.Name+`"`) + ":")
		for _, v := range shown {
			t.AddLine(fmt.Sprintf("  %s %s  %s", v.ID, count(v.Count), human.OneLine(cmp.Or(v.Value, "(absent)"), 200)))
		}
		if p.Other > 0 && len(shown) == len(p.Variants) {
			t.AddLine(fmt.Sprintf("  %*s %s  (rarer values)", len(p.Variants[0].ID), "", count(p.Other)))
		}
	}
	if omitted > 0 {
		t.AddLine("  and " + human.Plural(omitted, "more variant") + ": --cause " + c.ID)
	}
	switch {
	case d.Examined == 0:
		t.AddLine("not examined for variants; see --cause " + c.ID)
	case d.Sampled:
		t.AddLine("examined a random sample of " + human.Count(d.Examined) + app.TextIf(folded, " of "+c.ID))
	}
}

// sparkline draws counts in a third as many characters. Only a period without any is a dot.
func sparkline(counts []int64) string {
	levels := []rune("·▁▂▃▄▅▆▇█")
	sums := make([]int64, (len(counts)+2)/3)
	for i, n := range counts {
		sums[i/3] += n
	}
	var out []rune
	most := max(slices.Max(sums), 1)
	for _, n := range sums {
		out = append(out, levels[(n*int64(len(levels)-1)+most-1)/most])
	}
	return string(out)
}
