package rerun

import (
	"fmt"
	"regexp"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/tree"
)

// particulars matches what differs between two warnings of the same sort: ids, names, and the examples after a colon.
var particulars = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?s)\d+|".*"|: .*`) })

// WarningSummary collects the warnings of many reruns, and keeps one example of each sort. The zero value is empty.
type WarningSummary struct {
	sorts []warningSort
}

type warningSort struct {
	pattern, example string
	first            tree.ID
	trees            int
}

// Add counts the warnings of one rerun.
func (s *WarningSummary) Add(r Result) {
	for _, text := range r.Warnings {
		pattern := particulars().ReplaceAllString(text, "")
		if i := slices.IndexFunc(s.sorts, func(w warningSort) bool { return w.pattern == pattern }); i >= 0 {
			s.sorts[i].trees++
		} else {
			s.sorts = append(s.sorts, warningSort{pattern: pattern, example: text, first: r.Source, trees: 1})
		}
	}
}

// Lines returns a line for each sort of warning.
func (s *WarningSummary) Lines() (lines []string) {
	for _, w := range s.sorts {
		trees := fmt.Sprintf("tree %d", w.first)
		if w.trees > 1 {
			trees = fmt.Sprintf("%d trees, such as %d", w.trees, w.first)
		}
		lines = append(lines, trees+": "+w.example)
	}
	return lines
}
