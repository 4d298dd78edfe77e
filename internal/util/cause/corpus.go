package cause

import (
	"slices"
	"strings"
)

// corpus is the errors of one cause, split into words as the patterns of a [Place] split them.
type corpus struct {
	distinct []splitText
	textOf   []int // for each error, an index of distinct
}

// splitText begins with an empty word, which is the anchor for the start.
type splitText struct {
	text  string
	words []span
}

type span struct {
	start, end int
	anchor     *anchor // nil if the word cannot be one
}

// anchor is one occurrence of a word, such as the second "line", in all texts that have it.
type anchor struct {
	word       string
	occurrence int
	uses       []wordIndex
	next       *anchor // the following occurrence
	latest     *anchor // in the first occurrence: the one that was read last
	offsets    uint64  // a bit for each place that has been listed
}

type wordIndex struct{ text, word int }

type place struct {
	anchor *anchor
	offset int
}

func readCorpus(texts []string) *corpus {
	var isSeparator [256]bool
	for _, b := range []byte(separators) {
		isSeparator[b] = true
	}
	c, index, anchors := &corpus{}, map[string]int{}, map[string]*anchor{"": {}}
	size := 0
	for _, text := range texts {
		n, seen := index[text]
		if !seen {
			n, index[text] = len(c.distinct), len(c.distinct)
			words := append(make([]span, 0, size), span{anchor: use(anchors, "", wordIndex{n, 0})})
			for start, end := 0, 0; end <= len(text); end++ {
				if end < len(text) && !isSeparator[text[end]] {
					continue
				}
				if end > start {
					words = append(words, span{start, end, use(anchors, text[start:end], wordIndex{n, len(words)})})
				}
				start = end + 1
			}
			c.distinct, size = append(c.distinct, splitText{text, words}), len(words)
		}
		c.textOf = append(c.textOf, n)
	}
	return c
}

// use records a word, and returns the anchor that it is, if any.
func use(anchors map[string]*anchor, word string, at wordIndex) *anchor {
	if len(word) > maxAnchorBytes {
		return nil
	}
	for i := range len(word) {
		if b := word[i]; (b|0x20 < 'a' || b|0x20 > 'z') && b != '_' && b != '-' {
			return nil
		}
	}
	first := anchors[word]
	if first == nil {
		first = &anchor{word: word, occurrence: 1}
		anchors[word] = first
	}
	a := first
	if last := first.latest; last != nil && last.uses[len(last.uses)-1].text == at.text {
		if last.occurrence == placeBase*placeBase-1 {
			return nil
		}
		if last.next == nil {
			last.next = &anchor{word: word, occurrence: last.occurrence + 1}
		}
		a = last.next
	}
	first.latest = a
	a.uses = append(a.uses, at)
	return a
}

// places lists the place of each word, counted from the nearest word before it that all texts have. Bodies of any form have the same
// cause, so a key that only some have is an anchor too, as is any frequent word when the offsets run out.
func (c *corpus) places() (out []place) {
	add := func(a *anchor, offset int) {
		if offset < placeBase && a.offsets&(1<<offset) == 0 {
			a.offsets |= 1 << offset
			out = append(out, place{a, offset})
		}
	}
	for _, t := range c.distinct {
		from := 0
		for i := 1; i < len(t.words); i++ {
			w := t.words[i]
			if i == from+1 && t.isKey(t.words[from]) {
				add(t.words[from].anchor, 1)
			}
			if i == from+1 && startsWithQuote(t.text[max(w.start-1, 0):]) {
				add(t.words[from].anchor, 0)
			}
			switch {
			case c.isConstant(w):
				from = i
			case t.inClock(w):
			default:
				add(t.words[from].anchor, i-from)
				if w.anchor != nil && len(w.anchor.uses)*rareValues >= len(c.distinct) && (t.isKey(w) || i-from >= placeBase-1) {
					from = i
				}
			}
		}
	}
	return out
}

func (c *corpus) isConstant(w span) bool {
	return w.anchor != nil && len(w.anchor.uses) == len(c.distinct)
}

func (t splitText) has(word string) bool {
	return slices.ContainsFunc(t.words, func(w span) bool { return t.text[w.start:w.end] == word })
}

// isKey reports whether a word is followed by = or is a quoted key.
func (t splitText) isKey(w span) bool {
	rest := strings.TrimPrefix(t.text[w.end:], `\`)
	assigns := len(rest) > 1 && rest[0] == '=' && !strings.HasSuffix(t.text[:w.start], "/") // unlike the end of base64
	return assigns || strings.HasPrefix(rest, `":`) || strings.HasPrefix(rest, `':`)
}

// inClock reports whether a word is a piece of a time of day, such as 12:30:59.
func (t splitText) inClock(w span) bool {
	digit := func(i int) bool { return i >= 0 && i < len(t.text) && t.text[i] >= '0' && t.text[i] <= '9' }
	joins := func(i int) bool { return digit(i-1) && digit(i+1) && t.text[i] == ':' && digit(i+2) && !digit(i+3) }
	return joins(w.start-1) || joins(w.end)
}

// value returns what [Place.ValuePattern] captures after a word.
func (t splitText) value(word, offset int) string {
	if offset > 0 {
		if word+offset >= len(t.words) {
			return ""
		}
		return t.text[t.words[word+offset].start:t.words[word+offset].end]
	}
	rest := strings.TrimLeft(t.text[t.words[word].end:], `\`)
	if startsWithQuote(rest) {
		rest = rest[1:]
	}
	value := strings.TrimLeft(rest, " :=(")
	separated := len(value) < len(rest)
	value = strings.TrimLeft(value, `\`)
	if !separated || !startsWithQuote(value) {
		return ""
	}
	end := strings.IndexByte(value[1:], value[0])
	if end < 0 || strings.Contains(value[:end+1], "\n") {
		return ""
	}
	return value[:end+2]
}

func startsWithQuote(text string) bool { return text != "" && (text[0] == '"' || text[0] == '\'') }
