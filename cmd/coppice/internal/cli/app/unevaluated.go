package app

import (
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
)

// WarnOfUnevaluated says how many jobs --where has left out without deciding on them. noun is what the command calls them.
func (a *App) WarnOfUnevaluated(l view.LeftOut, noun string) {
	if l.Unevaluated > 0 {
		a.Hint("warning: left out %s%s for which --where could not be evaluated: "+
			"the data is encrypted, hidden or was not kept, or a version has no order",
			TextIf(l.UnevaluatedAtLeast, "at least "), human.Plural(l.Unevaluated, noun))
	}
}

// WarnOfFilter prints one of a session's warnings.
func (a *App) WarnOfFilter(text string) { a.Hint("warning: %s", human.Sanitize(text)) }

// WriteJSON writes a result to Out, with the warnings about the command's filter.
func (a *App) WriteJSON(v any) error {
	if a.spanning != nil {
		v = view.WithFilterWarnings(v, a.spanning.Warnings())
	}
	a.wroteJSON = true
	return a.Streams.WriteJSON(v)
}
