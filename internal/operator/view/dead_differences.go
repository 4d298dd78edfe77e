package view

import "github.com/coppicehq/coppice/internal/store/recovery/deadletter"

// WarningPart is one of the parts into which a warning divides the selection.
type WarningPart struct {
	Label string   `json:"label"`
	Count int      `json:"count"`
	Where []string `json:"where"` // the conditions to add to the selection
}

// SetDifferences adds the warnings that divide the selection.
func (r *Retry) SetDifferences(d deadletter.Differences) {
	r.plan.Differences = d
	r.summarize()
}

// SomeGotFurther reports whether the plan has a warning of the type further.
func (r *Retry) SomeGotFurther() bool { return len(r.plan.Differences.Further) > 0 }

func (w *Warning) setSplit(s *deadletter.Split) {
	w.Unevaluated = s.Unevaluated
	w.Sampled = s.Sampled
	for i, part := range s.Parts {
		label := "the rest"
		if i == 0 {
			label = "these"
		} else if len(s.Parts) > 2 {
			label = "some of the rest"
		}
		w.Parts = append(w.Parts, WarningPart{Label: label, Count: part.Count, Where: part.Where})
	}
}
