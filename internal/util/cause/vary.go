package cause

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// What counts as few values.
const (
	fewValues  = 12  // this many are all listed, however rare
	fewSingles = 3   // unless more than this many occur once, which suggests that they contain ids
	manyWords  = 40  // words are listed if this many cover most texts; for numbers it is fewValues
	rareValues = 300 // beyond fewValues, a value is listed if one in this many texts has it
	maxParts   = 8
)

// Part is a place at which the errors of a cause have few distinct values.
type Part struct {
	Place
	Values []Value // most frequent first
	Other  int     // texts with values that are too rare to list

	valueOf []int // for each text, an index of Values, or -1
	numeric bool
}

// Value is one value of a [Part].
type Value struct {
	Text    string // "": the place is absent
	Members []int  // indexes of the texts, ascending
}

// Unquoted returns the value without its quotes, unless nothing would remain.
func (v Value) Unquoted() string {
	if len(v.Text) > 2 && (v.Text[0] == '"' || v.Text[0] == '\'') {
		return strings.TrimSuffix(v.Text[1:len(v.Text)-1], `\`)
	}
	return v.Text
}

// Vary finds the parts that tell the errors of one cause apart, words before numbers. It leaves out ids, times, and parts that
// only repeat what another says.
func Vary(texts []string) (parts []Part) {
	c := readCorpus(texts)
	var found []Part
	for _, place := range c.places() {
		if part, ok := c.part(place); ok {
			found = append(found, part)
		}
	}
	slices.SortStableFunc(found, func(a, b Part) int { return a.rank() - b.rank() })
	for _, part := range found {
		if len(parts) < maxParts && !slices.ContainsFunc(parts, part.repeats) {
			parts = append(parts, part)
		}
	}
	return parts
}

func (p Part) rank() (rank int) {
	for _, worse := range []bool{p.numeric, p.Other > 0, p.hasAbsent(), p.Offset > 0} {
		rank *= 2
		if worse {
			rank++
		}
	}
	return rank
}

func (p Part) hasAbsent() bool {
	return slices.ContainsFunc(p.Values, func(v Value) bool { return v.Text == "" })
}

// repeats reports whether p adds nothing to q. A coarser part does, such as a verdict beside a customer's name, unless it may be a
// piece of q's value or have been moved by it.
func (p Part) repeats(q Part) bool {
	return q.determines(p) && (p.Offset > 1 && p.Anchor == q.Anchor || q.Offset == 0 && p.Offset > 0 || p.hasAbsent() || p.determines(q))
}

func (p Part) determines(q Part) bool {
	for _, v := range p.Values {
		if slices.ContainsFunc(v.Members, func(i int) bool { return q.valueOf[i] != q.valueOf[v.Members[0]] }) {
			return false
		}
	}
	other := slices.Index(p.valueOf, -1)
	for i, v := range p.valueOf {
		if v < 0 && q.valueOf[i] != q.valueOf[other] {
			return false
		}
	}
	return true
}

var timeWord = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:\d{4}-\d\d-\d\d.*|\d+\.\d+|(?:[\d.]+(?:[nµum]?s|m|h))+|\d{10,})\.?$`)
})

// part reads the values at a place, and reports whether they are few.
func (c *corpus) part(at place) (Part, bool) {
	p := Part{Place: Place{at.anchor.word, at.anchor.occurrence, at.offset}}
	values := make([]string, len(c.distinct))
	for _, use := range at.anchor.uses {
		values[use.text] = c.distinct[use.text].value(use.word, at.offset)
	}
	if !slices.ContainsFunc(values, func(v string) bool { return v != values[0] }) {
		return p, false
	}
	index := map[string]int{}
	for i, text := range c.textOf {
		n, seen := index[values[text]]
		if !seen {
			n, index[values[text]] = len(p.Values), len(p.Values)
			p.Values = append(p.Values, Value{Text: values[text]})
		}
		if 3*len(p.Values) > 2*len(c.textOf) {
			return p, false
		}
		p.Values[n].Members = append(p.Values[n].Members, i)
	}
	ok := p.keepFrequent(len(c.textOf)) && !c.isShifted(at, p)
	return p, ok
}

// pieceOfID matches text with a digit, and a group of an IPv6 address, which may have only letters.
var pieceOfID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d|^[a-f]{1,4}$`) })

// isShifted reports whether the frequent values of p are only the constant words after an id that splits into more or fewer words.
func (c *corpus) isShifted(at place, p Part) bool {
	constant := make([]bool, len(p.Values)) // also words that cannot be anchors, such as numbers
	hasWord := false
	for i, v := range p.Values {
		constant[i] = at.offset > 1 && !slices.ContainsFunc(c.distinct, func(t splitText) bool { return !t.has(v.Text) })
		hasWord = hasWord || !constant[i] && v.Text != "" && !pieceOfID().MatchString(v.Text)
	}
	// Among numbers, the most frequent may be in every text by chance, as in "attempt 3 of 3". A port beside hexadecimal groups is not.
	hasLetter := func(v Value) bool { return strings.ContainsFunc(v.Text, unicode.IsLetter) }
	alike := p.numeric && (hasLetter(p.Values[0]) || !slices.ContainsFunc(p.Values, hasLetter))
	isAfterID := constant[0] && !alike
	if !hasWord && (isAfterID || c.splitsAddress(at)) { // the values that are not constant are pieces of the id
		return true
	}
	within := make([]bool, len(c.distinct))
	for _, use := range at.anchor.uses {
		after := c.distinct[use.text].words[use.word+1:]
		within[use.text] = at.offset <= len(after) && !slices.ContainsFunc(after[:at.offset], c.isConstant)
	}
	listed, rare := 0, 0
	for i, text := range c.textOf {
		switch v := p.valueOf[i]; {
		case !within[text], v >= 0 && constant[v]:
		case v < 0 || len(p.Values[v].Members) == 1 && at.offset > 1:
			rare++
		default:
			listed++
		}
	}
	return rare > listed || listed == 0 && at.offset > 1
}

var ipv6Address = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)\[[0-9a-f]*:[0-9a-f:.]+\](?::\d+)?`) })

// splitsAddress reports whether a place is in the middle of an IPv6 address in any text. Colons separate words, so the second word after
// "tcp" is the port in "tcp 192.0.2.7:587", and "db8" in "tcp [2001:db8::a0]:587". Neither says anything about the error.
func (c *corpus) splitsAddress(at place) bool {
	return slices.ContainsFunc(at.anchor.uses, func(use wordIndex) bool {
		t := c.distinct[use.text]
		if use.word+at.offset >= len(t.words) {
			return false
		}
		start := t.words[use.word+at.offset].start
		return slices.ContainsFunc(ipv6Address().FindAllStringIndex(t.text, -1), func(address []int) bool {
			return start > address[0]+len("[") && start < address[1]
		})
	})
}

// keepFrequent orders the values of n texts, drops the rare ones, and reports whether the part is worth showing.
func (p *Part) keepFrequent(n int) bool {
	slices.SortFunc(p.Values, func(a, b Value) int { return cmp.Or(len(b.Members)-len(a.Members), strings.Compare(a.Text, b.Text)) })
	typical := cmp.Or(p.Values[0].Unquoted(), p.Values[1].Unquoted())
	p.numeric = strings.ContainsAny(typical, "0123456789") && !strings.Contains(typical, " ")
	top, covered := manyWords, 0
	if p.numeric {
		top = fewValues
	}
	for _, v := range p.Values[:min(top, len(p.Values))] {
		if len(v.Members) > 1 {
			covered += len(v.Members)
		}
	}
	if 3*covered < 2*n || p.numeric && 4*len(p.Values) > n || timeWord().MatchString(typical) || inList(dateWords, typical) {
		return false
	}
	if len(p.Values) > fewValues || len(p.Values) > fewSingles && len(p.Values[len(p.Values)-1-fewSingles].Members) == 1 {
		p.Values = slices.DeleteFunc(p.Values, func(v Value) bool { return len(v.Members) < max(2, n/rareValues) })
	}
	p.valueOf, p.Other = slices.Repeat([]int{-1}, n), n
	for i, v := range p.Values {
		p.Other -= len(v.Members)
		for _, member := range v.Members {
			p.valueOf[member] = i
		}
	}
	return true
}
