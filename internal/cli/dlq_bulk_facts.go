package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/coppicehq/coppice/store"
)

// steersBulk is PauseBulk, ResumeBulk or CancelBulk.
type steersBulk func(*store.Store, context.Context, store.BulkID, store.By) (bool, error)

func bulkColor(s store.BulkState) text.Color {
	switch s {
	case store.BulkDone:
		return green
	case store.BulkStopped:
		return red
	case store.BulkPaused, store.BulkCancelled:
		return yellow
	}
	return blue
}

// bulkFacts describes one.
func (a *App) bulkFacts(b *store.Bulk) []fact {
	what := "selected by ID"
	if b.Filter != nil {
		filter, _ := json.Marshal(b.Filter) // of words and numbers only
		what = oneLine(string(filter), 1000)
	}
	facts := []fact{
		{"bulk", fmt.Sprintf("%d (%s)", b.ID, b.Kind)},
		{"state", a.paint(a.OutTerminal, bulkColor(b.State), string(b.State))},
		{"detail", oneLine(b.Why, 1000)},
		{"filter", what},
		{"options", optionWords(b.Options)},
		{"actor", oneLine(b.By.Actor, 300)},
		{"reason", oneLine(b.By.Reason, 2000)},
		{"elapsed", duration(b.Took)},
	}
	if b.Pace > 0 {
		facts = append(facts, fact{"rate", fmt.Sprintf("%g dead letters per second", b.Pace)})
	}
	if c := b.Canary; c != nil {
		size := plural(c.Trees, "tree", "trees")
		if b.Options.Only {
			size = plural(c.Trees, "dead letter", "dead letters")
		}
		passed := fmt.Sprintf("%s of %s restored", count(b.Tried()), size)
		if b.CanaryPassed {
			passed = "passed"
		}
		facts = append(facts, fact{"canary", fmt.Sprintf("%s; %g%% must succeed within %s", passed, c.Share*100, duration(c.Within))})
	}
	if c := b.Stop; c != nil {
		facts = append(facts, fact{"stop", fmt.Sprintf("when more than %g%% fail again, after %s finished", c.Share*100, jobs(c.After))})
	}
	facts = append(facts,
		fact{"matched", plural(b.Matched, "entry", "entries") + " at the start, " + count(b.Left()) + " left"},
		fact{"done", bulkSum(b)},
	)
	for _, r := range b.Refusals {
		facts = append(facts, fact{"refused", harmless(r.String())})
	}
	for _, f := range b.Failures {
		facts = append(facts, fact{"failed", fmt.Sprintf("dead letter %d: %s", f.ID, oneLine(f.Error, 300))})
	}
	return facts
}

// optionWords says how dead letters come back, in the words of the flags; "": as they do without any.
func optionWords(o store.RestoreOptions) string {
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
		words = append(words, "delay "+duration(o.Delay))
	}
	if o.Spread > 0 {
		words = append(words, "spread "+duration(o.Spread))
	}
	if o.Priority != nil {
		words = append(words, fmt.Sprintf("priority %d", *o.Priority))
	}
	return strings.Join(words, ", ")
}

// bulkSum says what one did, in a sentence.
func bulkSum(b *store.Bulk) string {
	sum := plural(b.Jobs, "dead letter", "dead letters") + " restored in " + plural(b.Trees, "tree", "trees")
	if b.Kind == store.BulkDelete {
		sum = plural(b.Jobs, "dead letter", "dead letters") + " deleted"
		if b.Resumed > 0 {
			sum += ", " + plural(b.Resumed, "finalizer", "finalizers") + " resumed"
		}
	}
	if b.Refused > 0 {
		var why []string
		for _, because := range slices.Sorted(maps.Keys(b.RefusedBy)) {
			why = append(why, count(b.RefusedBy[because])+" "+string(because))
		}
		sum += fmt.Sprintf("; %s refused (%s)", count(b.Refused), strings.Join(why, ", "))
	}
	if b.Failed > 0 {
		sum += fmt.Sprintf("; %s rejected by the database", count(b.Failed))
	}
	if b.Died > 0 {
		sum += fmt.Sprintf("; %s failed again", count(b.Died))
	}
	return sum
}
