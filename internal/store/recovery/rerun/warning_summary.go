package rerun

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// particulars matches what differs between two warnings of the same sort: ids, names, and the examples after a colon.
var particulars = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?s)\d+|".*"|: .*`) })

// WarningSummary collects the warnings of many reruns, and keeps one example of each sort. The zero value is empty.
type WarningSummary struct {
	sorts   []warningSort
	stopped []string // each of these trees needs its own decision, so the first maxStopped get a line each
}

const maxStopped = 20

type warningSort struct {
	pattern, example string
	first            tree.ID
	trees            int
}

// Add counts the warnings of one rerun.
func (s *WarningSummary) Add(r Result) {
	for _, text := range r.Warnings {
		if strings.HasPrefix(text, overrules) && len(s.stopped) < maxStopped {
			s.stopped = append(s.stopped, fmt.Sprintf("tree %d: %s; to leave the tree out, add the condition root!=%[1]d", r.Source, text))
			continue
		}
		pattern := particulars().ReplaceAllString(text, "")
		if i := slices.IndexFunc(s.sorts, func(w warningSort) bool { return w.pattern == pattern }); i >= 0 {
			s.sorts[i].trees++
		} else {
			s.sorts = append(s.sorts, warningSort{pattern: pattern, example: text, first: r.Source, trees: 1})
		}
	}
}

// AddUnchecked adds the jobs that an operator stopped in trees that get no dry run. It takes no locks.
func (s *WarningSummary) AddUnchecked(ctx context.Context, db *pgdb.DB, roots []tree.ID) error {
	decisions, err := standing.ReadDecisions(ctx, db, db.Autocommit(), roots...)
	stopped := slices.DeleteFunc(decisions, standing.Decision.Withholds)
	for _, first := range slices.CompactFunc(stopped, func(a, b standing.Decision) bool { return a.Tree == b.Tree }) {
		s.Add(Result{Source: first.Tree, Warnings: []string{overrules + first.String()}})
	}
	return err
}

// Lines returns a line for each sort of warning.
func (s *WarningSummary) Lines() []string {
	lines := slices.Clone(s.stopped)
	for _, w := range s.sorts {
		trees := fmt.Sprintf("tree %d", w.first)
		if w.trees > 1 {
			trees = fmt.Sprintf("%d trees, such as %d", w.trees, w.first)
		}
		lines = append(lines, trees+": "+w.example)
	}
	return lines
}
