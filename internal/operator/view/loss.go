package view

import (
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Loss counts the stored rows that reapers delete at once after a retention is shortened.
type Loss struct {
	Rows      int64 `json:"rows"`
	AtLeast   bool  `json:"at_least,omitempty"`  // not all rows were examined
	Estimated bool  `json:"estimated,omitempty"` // the count is from a sample
}

// NewLoss returns the view of a count.
func NewLoss(l retention.Loss) Loss { return Loss(l) }

// Plus adds the count of another node.
func (l Loss) Plus(more Loss) Loss {
	return Loss{l.Rows + more.Rows, l.AtLeast || more.AtLeast, l.Estimated || more.Estimated}
}

// Possible reports whether any row may be deleted.
func (l Loss) Possible() bool { return l != Loss{} }

// Count returns the number with a noun, as in "about 1,200 finished jobs".
func (l Loss) Count(noun string) string {
	switch {
	case l.Estimated:
		return "about " + human.Plural(l.Rows, noun)
	case l.AtLeast:
		return "at least " + human.Plural(l.Rows, noun)
	}
	return human.Plural(l.Rows, noun)
}
