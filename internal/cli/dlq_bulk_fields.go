package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/human"
	"github.com/coppicehq/coppice/store"
)

func bulkColor(s store.BulkState) term.Color {
	switch s {
	case store.BulkDone:
		return term.Green
	case store.BulkStopped:
		return term.Red
	case store.BulkPaused, store.BulkCancelled:
		return term.Yellow
	}
	return term.Blue
}

// bulkFields describes a bulk operation.
func (a *App) bulkFields(b *store.Bulk) []term.Field {
	what := "selected by ID"
	if b.Filter != nil {
		filter, _ := json.Marshal(b.Filter) // cannot fail: it holds only strings and numbers
		what = human.OneLine(string(filter), 1000)
	}
	fields := []term.Field{
		{"bulk", fmt.Sprintf("%d (%s)", b.ID, b.Kind)},
		{"state", a.Paint(bulkColor(b.State), string(b.State))},
		{"detail", human.OneLine(b.Why, 1000)},
		{"filter", what},
		{"options", describeOptions(b.Options)},
		{"actor", human.OneLine(b.By.Actor, 300)},
		{"reason", human.OneLine(b.By.Reason, 2000)},
		{"elapsed", human.Duration(b.Took)},
	}
	if b.Pace > 0 {
		fields = append(fields, term.Field{"rate", fmt.Sprintf("%g dead letters per second", b.Pace)})
	}
	if c := b.Canary; c != nil {
		size := human.Plural(c.Trees, "tree")
		if b.Options.Only {
			size = human.Plural(c.Trees, "dead letter")
		}
		passed := fmt.Sprintf("%s of %s restored", human.Count(b.Tried()), size)
		if b.CanaryPassed {
			passed = "passed"
		}
		fields = append(fields,
			term.Field{"canary", fmt.Sprintf("%s; %g%% must succeed within %s", passed, c.Share*100, human.Duration(c.Within))})
	}
	if c := b.Stop; c != nil {
		fields = append(fields, term.Field{
			"stop",
			fmt.Sprintf("when more than %g%% fail again, after %s finished", c.Share*100, human.Plural(c.After, "job")),
		})
	}
	fields = append(fields,
		term.Field{"matched", human.Inflect(b.Matched, "entry", "entries") + " at the start, " + human.Count(b.Left()) + " left"},
		term.Field{"done", bulkSummary(b)},
	)
	for _, r := range b.Refusals {
		fields = append(fields, term.Field{"refused", human.Sanitize(r.String())})
	}
	for _, f := range b.Failures {
		fields = append(fields, term.Field{"failed", fmt.Sprintf("dead letter %d: %s", f.ID, human.OneLine(f.Error, 300))})
	}
	return fields
}

// describeOptions lists the retry options by their flag names. It returns "" for the defaults.
func describeOptions(o store.RestoreOptions) string {
	var words []string
	for _, option := range []struct {
		name string
		set  bool
	}{{"only", o.Only}, {"detach", o.Detach}, {"reopen", o.Reopen}, {"again", o.Again}} {
		if option.set {
			words = append(words, option.name)
		}
	}
	if o.Delay > 0 {
		words = append(words, "delay "+human.Duration(o.Delay))
	}
	if o.Spread > 0 {
		words = append(words, "spread "+human.Duration(o.Spread))
	}
	if o.Priority != nil {
		words = append(words, fmt.Sprintf("priority %d", *o.Priority))
	}
	return strings.Join(words, ", ")
}

// bulkSummary summarizes the progress of a bulk operation in a sentence.
func bulkSummary(b *store.Bulk) string {
	sum := human.Plural(b.Jobs, "dead letter") + " restored in " + human.Plural(b.Trees, "tree")
	if b.Kind == store.BulkDelete {
		sum = human.Plural(b.Jobs, "dead letter") + " deleted"
		if b.Resumed > 0 {
			sum += ", " + human.Plural(b.Resumed, "finalizer") + " resumed"
		}
	}
	if b.Refused > 0 {
		var why []string
		for _, because := range slices.Sorted(maps.Keys(b.RefusedBy)) {
			why = append(why, human.Count(b.RefusedBy[because])+" "+string(because))
		}
		sum += fmt.Sprintf("; %s refused (%s)", human.Count(b.Refused), strings.Join(why, ", "))
	}
	if b.Failed > 0 {
		sum += fmt.Sprintf("; %s rejected by the database", human.Count(b.Failed))
	}
	if b.Died > 0 {
		sum += fmt.Sprintf("; %s failed again", human.Count(b.Died))
	}
	return sum
}
