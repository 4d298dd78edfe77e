package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
)

// maxDifference is how many characters of a difference are shown.
const maxDifference = 100

// CauseDifferences says what sets each cause apart from the others whose headlines are the same when cut to a width. The result has
// the IDs of those causes as its keys.
func CauseDifferences(causes []deadletter.DeadCause, width int) map[string]string {
	byLine := map[string][]deadletter.DeadCause{}
	for _, c := range causes {
		line := human.OneLine(cmp.Or(c.Common, c.Headline), width)
		byLine[line] = append(byLine[line], c)
	}
	differences := map[string]string{}
	for _, alike := range byLine {
		// The template comes before the error, in which IDs and times differ too.
		tellApart(differences, alike,
			func(c deadletter.DeadCause) string { return c.Status },
			func(c deadletter.DeadCause) string { return c.Template },
			func(c deadletter.DeadCause) string { return c.Error },
			func(c deadletter.DeadCause) string { return "kind " + strings.Join(c.Kinds, ", ") },
			func(c deadletter.DeadCause) string { return "queue " + strings.Join(c.Queues, ", ") })
	}
	return differences
}

// tellApart adds the words in which the causes differ in the first aspect. Those that are still alike go on to the next.
func tellApart(differences map[string]string, alike []deadletter.DeadCause, aspects ...func(deadletter.DeadCause) string) {
	if len(alike) < 2 || len(aspects) == 0 {
		return
	}
	texts := List(alike, func(c deadletter.DeadCause) []string { return strings.Fields(aspects[0](c)) })
	byPart := map[string][]deadletter.DeadCause{}
	for i, part := range differingParts(texts) {
		byPart[part] = append(byPart[part], alike[i])
	}
	if len(byPart) == 1 {
		tellApart(differences, alike, aspects[1:]...)
		return
	}
	for part, same := range byPart {
		for _, c := range same {
			differences[c.ID] = strings.Trim(differences[c.ID]+"; "+part, "; ")
		}
		tellApart(differences, same, aspects...) // they may differ beyond the part that is shown
	}
}

// differingParts removes the words with which all texts begin and end. If hardly any are left, it keeps a few as context.
func differingParts(texts [][]string) []string {
	shortest := slices.MinFunc(texts, func(a, b []string) int { return len(a) - len(b) })
	agree := func(word func([]string) string) bool {
		return !slices.ContainsFunc(texts, func(text []string) bool { return word(text) != word(shortest) })
	}
	var head, tail int
	for head < len(shortest) && agree(func(text []string) string { return text[head] }) {
		head++
	}
	for head+tail < len(shortest) && agree(func(text []string) string { return text[len(text)-1-tail] }) {
		tail++
	}
	var context int
	if len(shortest)-head-tail < 2 {
		context = 2
	}
	parts := List(texts, func(text []string) []rune {
		return []rune(strings.Join(text[max(head-context, 0):len(text)-max(tail-context, 0)], " "))
	})
	// One long word, such as a URL, may still fill the line before it differs.
	shared := len(parts[0])
	for _, part := range parts {
		n := 0
		for n < min(shared, len(part)) && part[n] == parts[0][n] {
			n++
		}
		shared = n
	}
	return List(parts, func(part []rune) string {
		return human.OneLine(string(part[max(shared-maxDifference/2, 0):]), maxDifference)
	})
}

// listCauses returns the views of causes, with their differences.
func listCauses(causes []deadletter.DeadCause, toView func(deadletter.DeadCause) DeadCause) []DeadCause {
	differences := CauseDifferences(causes, headline.MaxBytes)
	out := List(causes, toView)
	for i := range out {
		out[i].Differs = differences[out[i].ID]
	}
	return out
}
