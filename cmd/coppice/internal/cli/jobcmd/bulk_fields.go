package jobcmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// bulkState names what has become of the operation's work, so a rerun is not done before its trees are.
func bulkState(a *app.App, b *bulk.Bulk) string {
	state := view.BulkProgress(b).State
	switch state {
	case "done":
		return a.Paint(term.Green, state)
	case "stopped", "failed":
		return a.Paint(term.Red, state)
	case "paused", "cancelled", "waiting", "incomplete":
		return a.Paint(term.Yellow, state)
	}
	return a.Paint(term.Blue, state)
}

// bulkKind names what an operation does. On live jobs, that is its command, such as "tree release".
func bulkKind(b *bulk.Bulk) string {
	if b.Live == nil {
		return string(b.Kind)
	}
	return bulkNoun(b) + " " + strings.ReplaceAll(string(b.Kind), "_", "-")
}

// bulkNoun names an entry of the operation.
func bulkNoun(b *bulk.Bulk) string {
	switch {
	case b.Rerun != nil:
		return "tree"
	case b.Live == nil:
		return "dead letter"
	}
	return entryNoun(b.Live.Scope)
}

// bulkDeaths counts the restored jobs that died again, or the failed trees of a rerun, with "+" if more may follow.
func bulkDeaths(b *bulk.Bulk) string {
	if b.Rerun != nil {
		o := b.Rerun.Outcomes
		return human.Count(o.Failed) + app.TextIf(o.Live+o.Unknown > 0 || !b.State.Ended(), "+")
	}
	if o := b.Outcomes; o != nil && o.Final {
		return human.Count(o.Died)
	} else if o != nil {
		return human.Count(max(o.Died, b.Died)) + "+"
	}
	return human.Count(b.Died) + app.TextIf(b.Kind == dlq.BulkRetry, "+")
}

// describeOutcomes counts the restored jobs by outcome, and says whether that is final.
func describeOutcomes(o *bulk.Outcomes) string {
	text := fmt.Sprintf("%s completed, %s died again, %s cancelled", human.Count(o.Completed), human.Count(o.Died), human.Count(o.Cancelled))
	if o.Final {
		return text + " (final)"
	}
	return fmt.Sprintf("%s, %s still live%s%s%s (provisional)", text, human.Count(o.Live),
		app.TextIf(o.Held > 0, ", "+human.Count(o.Held)+" of them held"), app.TextIf(o.Stalled > 0, ", "+human.Count(o.Stalled)+" of them stalled"),
		app.TextIf(o.Awaiting > 0, ", "+human.Count(o.Awaiting)+" of them awaiting "+human.Sanitize(o.Signals)))
}

// bulkFields describes a bulk operation.
func bulkFields(a *app.App, b *bulk.Bulk) []term.Field {
	what := "selected by ID"
	if b.Filter != nil {
		what = describeFilter(b.Filter)
	}
	options, unit := describeOptions(b.Options), "dead letters"
	if b.Live != nil {
		if b.Live.Filter != nil {
			what = describeFilter(b.Live.Filter)
		}
		options, unit = app.TextIf(b.Live.Scope == store.ScopeBranch, "below"), "jobs"
		if b.Kind == store.BulkMove {
			options = "to " + b.Live.To.String()
		}
		if b.Kind == store.BulkPriority {
			options = fmt.Sprintf("priority %d", b.Live.Priority)
		}
	}
	verb := "restored"
	if r := b.Rerun; r != nil {
		what, options, unit, verb = human.OneLine(strings.Join(r.Where, " and "), 1000), describeRerunOptions(r), "trees", "rerun"
	}
	fields := []term.Field{
		{"bulk", fmt.Sprintf("%d (%s)", b.ID, bulkKind(b))},
		{"state", bulkState(a, b)},
		{"detail", human.OneLine(b.Why, 1000)},
		{"filter", what},
		{"options", options},
		{"actor", human.OneLine(b.By.Actor, 300)},
		{"reason", human.OneLine(b.By.Reason, 2000)},
		{"elapsed", human.Duration(b.Took)},
	}
	if b.Pace > 0 {
		fields = append(fields, term.Field{"rate", strings.Replace(human.Rate(b.Pace), "/", " "+unit+"/", 1)})
	}
	if c := b.Canary; c != nil {
		size := human.Plural(c.Trees, b.CanaryUnit())
		passed := fmt.Sprintf("%s of %s %s", human.Count(b.Tried()), size, verb)
		if b.CanaryPassed {
			passed = "passed"
		}
		fields = append(fields,
			term.Field{"canary", fmt.Sprintf("%s; %.6g%% must succeed within %s", passed, c.Share*100, human.Duration(c.Within))})
	}
	if c := b.Stop; c != nil {
		fields = append(fields, term.Field{
			"stop",
			fmt.Sprintf("when more than %.6g%% fail again, after %s finished", c.Share*100, human.Plural(c.After, "job")),
		})
	}
	fields = append(fields,
		term.Field{"matched", describeMatched(b)},
		term.Field{"done", bulkSummary(b)},
	)
	if o := b.Outcomes; o != nil {
		fields = append(fields, term.Field{"outcomes", describeOutcomes(o)})
	}
	if b.Rerun != nil && b.Trees > 0 {
		fields = append(fields, term.Field{"outcomes", describeRerunOutcomes(b.Rerun)})
	}
	for _, r := range b.Refusals {
		text := r.String()
		if b.Kind == dlq.BulkRetry && deadletter.IsOrphaned(r.Because) { // only a plan knows which options work
			text = fmt.Sprintf("dead letter %d is an orphan; for the ways to run it, see: coppice dlq retry --id %[1]d --dry-run", r.ID)
		}
		fields = append(fields, term.Field{"refused", app.SpellOptions(human.Sanitize(text))})
	}
	for _, f := range b.Failures {
		fields = append(fields, term.Field{"failed", fmt.Sprintf("%s %d: %s", bulkNoun(b), f.ID, human.OneLine(f.Error, 300))})
	}
	return fields
}

// describeMatched accounts for all entries.
func describeMatched(b *bulk.Bulk) string {
	processed := b.Matched - b.Left()
	text := fmt.Sprintf("%s at the start, %s left, %s processed",
		human.Inflect(b.Matched, "entry", "entries"), human.Count(b.Left()), human.Count(processed))
	if along := min(b.Sums.Along, processed); along > 0 {
		text += " (" + human.Count(along) + " along with another entry of their tree)"
	}
	return text
}

// describeOptions lists the retry options by their flag names. It returns "" for the defaults.
func describeOptions(o deadletter.RestoreOptions) string {
	var words []string
	for _, option := range []struct {
		name string
		set  bool
	}{
		{"only", o.Only},
		{"detach", o.Detach},
		{"reopen", o.Reopen},
		{"again", o.Again},
		{"skip superseded", o.SkipSuperseded},
		{"superseded by " + human.Sanitize(o.SupersededBy), o.SupersededBy != ""},
		{"allow undone", o.AllowUndone},
		{"release", o.Release},
	} {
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

// describeRefusedBy lists the counts of refusals with their reasons.
func describeRefusedBy(counts map[deadletter.RefusedBecause]int64) string {
	var why []string
	for _, because := range slices.Sorted(maps.Keys(counts)) {
		why = append(why, human.Count(counts[because])+" "+string(because))
	}
	return strings.Join(why, ", ")
}

// bulkSummary summarizes the progress of a bulk operation in a sentence.
func bulkSummary(b *bulk.Bulk) string {
	sum := human.Plural(b.Jobs, "dead letter") + " restored in " + human.Plural(b.Trees, "tree")
	switch {
	case b.Live != nil:
		sum = jobBulkSummary(b)
	case b.Rerun != nil:
		sum = rerunBulkSummary(b)
	case b.Kind == dlq.BulkDelete:
		sum = human.Plural(b.Jobs, "dead letter") + " deleted"
		if b.Resumed > 0 {
			sum += ", " + human.Plural(b.Resumed, "finalizer") + " resumed"
		}
	}
	sum += DescribeCancelled(b.Sums.Cancelled)
	if b.Refused > 0 {
		sum += fmt.Sprintf("; %s refused (%s)", human.Count(b.Refused), describeRefusedBy(b.RefusedBy))
	}
	if b.Failed > 0 {
		sum += fmt.Sprintf("; %s rejected by the database", human.Count(b.Failed))
	}
	if b.Died > 0 && b.Outcomes == nil {
		sum += fmt.Sprintf("; %s failed again", human.Count(b.Died))
	}
	return sum
}

// describeFilter returns a stored filter as one line of JSON.
func describeFilter(filter any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // conditions contain < and >
	_ = encoder.Encode(filter)   // it was decoded from JSON
	return human.OneLine(strings.TrimSpace(text.String()), 1000)
}
