package where

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
)

// Candidates are the jobs that a list or an action would select without its conditions.
type Candidates interface {
	// Sample reads a field of those that match, newest first. It may stop once enough is true.
	Sample(ctx context.Context, f Field, matching Selection, enough func(Sample) bool) (Sample, error)
	// Trees names a few of the trees of those that match, or returns "" if none does.
	Trees(ctx context.Context, matching Selection) (string, error)
	// InUse reports whether a value of a field is known from elsewhere, like the name of a queue that has no candidate at present.
	InUse(ctx context.Context, f Field, value string) (bool, error)
}

// Sample describes the values that some jobs have in a field.
type Sample struct {
	Texts   []string // the distinct values: strings as they are, and others as JSON
	Other   bool     // some values are too long or too rare to be listed
	Missing bool     // some jobs have no value
	Partial bool     // older jobs were not read
}

// HasValues reports whether a job has a value that can be read.
func (s Sample) HasValues() bool { return len(s.Texts) > 0 || s.Other }

// Doubt says why a condition, judging by the jobs, does not mean what it seems to.
type Doubt struct {
	Text   string
	Widens bool // the condition probably selects jobs that it was meant to leave out
}

// Review returns the doubts about the conditions.
func (s Selection) Review(ctx context.Context, jobs Candidates) (doubts []Doubt, _ error) {
	for i, c := range s {
		r := review{Condition: c, jobs: jobs, others: slices.Delete(slices.Clone(s), i, i+1)}
		doubt, err := r.doubt(ctx)
		if err != nil {
			return nil, err
		}
		if doubt.Text != "" {
			doubt.Text = clip.String(c.String(), quotedBytes) + ": " + doubt.Text
			doubts = append(doubts, doubt)
		}
	}
	return doubts, nil
}

// CheckMinimumAges refuses a condition such as finished<now-6m, whose m may have been meant as months.
func (s Selection) CheckMinimumAges() error {
	for _, c := range s {
		if _, isAge := c.operand.(age); isAge && (c.op == Less || c.op == LessOrEqual) {
			if err := input.CheckMinutes("age", c.value); err != nil {
				return err
			}
		}
	}
	return nil
}

// review examines one condition of a selection. Its methods return a problem with its remedy, or "".
type review struct {
	Condition

	others Selection
	jobs   Candidates
}

// among returns the other conditions that are cheap and on another field. They say which jobs this condition is about.
func (r review) among() Selection {
	return slices.DeleteFunc(slices.Clone(r.others), func(c Condition) bool {
		return c.field.typ == jsonType || c.field.typ == logType || c.field.name == r.field.name
	})
}

func (r review) doubt(ctx context.Context) (Doubt, error) {
	if d, isDay := r.operand.(day); isDay && r.field.name == "tick" {
		text, err := r.otherDay(ctx, d)
		return Doubt{Text: text}, err
	}
	hasKey := len(r.field.path) > 0
	if part, ok := r.operand.(substring); ok && !hasKey && strings.HasSuffix(r.field.name, "args") {
		text, err := r.searchesForPair(ctx, part)
		return Doubt{text, r.op.negated()}, err
	}
	if !hasKey && len(r.absentWords(Sample{})) == 0 {
		return Doubt{}, nil
	}
	sample, err := r.jobs.Sample(ctx, r.field, r.among(), func(s Sample) bool { return s.HasValues() && len(r.absentWords(s)) == 0 })
	if err != nil {
		return Doubt{}, err
	}
	if hasKey && sample.Missing && !sample.HasValues() {
		text, err := r.unknownKey(ctx, sample)
		return Doubt{text, r.holdsWithoutKey()}, err
	}
	text := cmp.Or(r.unlikeDates(sample), r.unlikeBooleans(sample), r.unlikeFingerprints(sample))
	if text == "" {
		text, err = r.misspelledValue(ctx, sample)
	}
	if text == "" && err == nil && hasKey && (sample.Missing || sample.Partial) {
		text, err = r.selectsThroughSteps(ctx)
	}
	return Doubt{text, r.op.negated() || r.op.orders()}, err
}

// holdsWithoutKey reports whether the condition selects a job that lacks its key.
func (r review) holdsWithoutKey() bool {
	_, isNull := r.operand.(missing)
	return isNull != r.op.negated()
}

// onRoot returns a condition on args as one on the root's args.
func (r review) onRoot() Condition {
	c := r.Condition
	c.field.definition = lookUp("root.args")
	return c
}

func (r review) unknownKey(ctx context.Context, sample Sample) (string, error) {
	holds := r.holdsWithoutKey()
	subject, effect := "no job", "none"
	if holds {
		effect = "all"
	}
	if sample.Partial {
		if !holds { // a search may yet find older jobs that have it
			return "", nil
		}
		subject = "no recent job"
	}
	problem := fmt.Sprintf("%s has the key %s among those that the condition applies to, so it selects %s of them; ", subject, r.field, effect)
	if r.field.name == "args" {
		roots, err := r.jobs.Sample(ctx, r.onRoot().field, append(r.among(), belowRoot()), Sample.HasValues)
		if err != nil || roots.HasValues() {
			return problem + fmt.Sprintf("their roots have it, so write %s", r.onRoot()), err
		}
	}
	return problem + "check its spelling", nil
}

func belowRoot() Condition { return Compare("parent", Greater, int64(0)) }

// selectsThroughSteps is for a negation that is meant to spare a tree by its root's args. It holds for all other jobs of that tree,
// because they lack the key.
func (r review) selectsThroughSteps(ctx context.Context) (string, error) {
	if _, isNull := r.operand.(missing); isNull || r.field.name != "args" || !r.op.negated() {
		return "", nil
	}
	spared := r.onRoot()
	spared.op = Op(strings.TrimPrefix(string(r.op), "!"))
	lacksKey := Condition{field: r.field, op: Equal, operand: missing{}}
	trees, err := r.jobs.Trees(ctx, slices.Concat(Selection{belowRoot(), lacksKey}, r.others, Selection{spared}))
	if trees == "" {
		return "", err
	}
	return fmt.Sprintf("it also selects jobs of %s, which lack the key although their root has that value; "+
		"to test the root, as for the params of a run, write %s", trees, r.onRoot()), nil
}

// typedValues returns the texts with which the condition compares.
func (r review) typedValues() []string {
	switch operand := r.operand.(type) {
	case jsonValues:
		return operand.strings
	case number:
		return []string{string(operand)}
	}
	return r.texts()
}

// absentWords returns the values of a negation that no job has. Values with digits are left out, because they often differ by one
// character on purpose. That does not hold for a fingerprint, and for a queue or a kind, [Candidates.InUse] can tell.
func (r review) absentWords(s Sample) []string {
	if r.op != NotEqual || r.field.values != nil {
		return nil
	}
	isName := slices.Contains([]string{"fingerprint", "queue", "kind"}, strings.TrimPrefix(r.field.name, "root."))
	return slices.DeleteFunc(slices.Clone(r.typedValues()), func(text string) bool {
		isBoolean := strings.EqualFold(text, "true") || strings.EqualFold(text, "false")
		isNumbered := !isName && strings.ContainsFunc(text, unicode.IsDigit)
		return isBoolean || isNumbered || slices.Contains(s.Texts, text)
	})
}

func (r review) misspelledValue(ctx context.Context, s Sample) (string, error) {
	const minLength = 3 // of a word in which one different letter is more likely a mistake than another word
	if s.Partial || s.Other {
		return "", nil
	}
	for _, word := range r.absentWords(s) {
		near := input.Nearest(word, s.Texts)
		for _, text := range s.Texts { // one may be short for the other, like prod for production
			if near == "" && len(text) >= minLength && (strings.HasPrefix(word, text) || strings.HasPrefix(text, word)) {
				near = text
			}
		}
		if near != "" && !slices.Contains(r.typedValues(), near) && (len(word) >= minLength || strings.EqualFold(word, near)) {
			if inUse, err := r.jobs.InUse(ctx, r.field, word); err != nil || !inUse {
				return fmt.Sprintf("no job has exactly the value %q, so that leaves nothing out; did you mean %q?",
					clip.String(word, quotedBytes), clip.String(near, quotedBytes)), err
			}
		}
	}
	return "", nil
}

// unlikeFingerprints is for the exclusion of a fingerprint by its prefix, which only a flag accepts, or by the id of a cause.
func (r review) unlikeFingerprints(s Sample) string {
	if r.field.name != "fingerprint" || len(s.Texts) == 0 {
		return ""
	}
	for _, word := range r.absentWords(s) {
		if !slices.ContainsFunc(s.Texts, func(text string) bool { return len(text) == len(word) }) {
			return fmt.Sprintf("%q is not a whole fingerprint, so that leaves nothing out; write all its characters, or exclude a cause",
				clip.String(word, quotedBytes))
		}
	}
	return ""
}

// unlikeBooleans is for a field that holds only true and false.
func (r review) unlikeBooleans(s Sample) string {
	values, ok := r.operand.(jsonValues)
	isOther := func(text string) bool { return text != "true" && text != "false" }
	if !ok || len(values.booleans) > 0 || len(s.Texts) == 0 || slices.ContainsFunc(s.Texts, isOther) || !slices.ContainsFunc(values.strings, isOther) {
		return ""
	}
	return "the jobs have true or false there, which equal no other value; write one of those"
}

var keyAndValue = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([A-Za-z_]\w*)=([\w.@-]+)$`) })

// searchesForPair is for a search of the args for KEY=VALUE. Lists print args in that form, but they are stored as JSON.
func (r review) searchesForPair(ctx context.Context, text substring) (string, error) {
	pair := keyAndValue().FindStringSubmatch(string(text))
	if pair == nil {
		return "", nil
	}
	field, err := ParseField(r.field.name + "." + pair[1])
	if err != nil {
		return "", err
	}
	sample, err := r.jobs.Sample(ctx, field, r.among(), Sample.HasValues)
	if !sample.HasValues() {
		return "", err
	}
	op := strings.Replace(string(r.op), "~", "=", 1)
	return fmt.Sprintf("this searches the JSON for that very text; to test the key, write %s%s%s", field, op, pair[2]), err
}

var yearOrMonth = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d{4}(-\d\d)?$`) })

// unlikeDates is for a field that holds dates as text.
func (r review) unlikeDates(s Sample) string {
	all := func(test func(string) bool) bool {
		return len(s.Texts) > 0 && !slices.ContainsFunc(s.Texts, func(text string) bool { return !test(text) })
	}
	hasTime := func(text string) bool { return strings.ContainsAny(text, "T ") }
	if r.op.orders() && all(unsortedDate().MatchString) {
		return fmt.Sprintf("the jobs have dates such as %q, whose order as text is not their order in time; list the dates after =",
			clip.String(s.Texts[0], quotedBytes))
	}
	if !all(isoDate().MatchString) {
		return ""
	}
	example := clip.String(s.Texts[0], quotedBytes)
	_, isBound := r.operand.(string)
	for _, text := range r.typedValues() {
		switch {
		case text == "", isBound && yearOrMonth().MatchString(text):
		case !isoDate().MatchString(text):
			return fmt.Sprintf("the jobs have dates such as %q, which are compared as text; write the value as YYYY-MM-DD", example)
		case all(hasTime) && !hasTime(text) && r.op != Less && r.op != GreaterOrEqual:
			return fmt.Sprintf("the jobs have times such as %q, which as text come after their date; use >= with a day, and < with the next", example)
		}
	}
	return ""
}
