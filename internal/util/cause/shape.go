// Package cause clusters error texts, so that errors with the same cause fall together. It does no I/O.
//
// It refines [tree.FoldError] in two steps. shape.go masks further words that look variable, judging each text alone.
// cluster.go then masks a word where several texts differ in nothing else. status.go finds the status codes that tell
// errors apart although folding hides them, and pattern.go describes a cluster to the database. vary.go finds the
// masked parts that have few values, and variant.go gives each value an id.
package cause

import (
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// variable stands for a part of a text that varies, as in [tree.FoldError].
const variable = "#"

// word is a word of a folded text, or a run of variable words with the punctuation between them.
type word struct {
	key        string // the word, or variable
	start, end int    // its bytes in the text
}

// shape is the words of a folded text. Two variables are never adjacent.
type shape []word

func (s shape) key() string {
	var out strings.Builder
	for _, w := range s {
		out.WriteString(w.key)
		out.WriteByte(' ')
	}
	return out.String()
}

// add appends a word, or extends a final variable by another.
func (s shape) add(w word) shape {
	if w.key == variable && s.isVariable(len(s)-1) {
		s[len(s)-1].end = w.end
		return s
	}
	return append(s, w)
}

func (s shape) isVariable(i int) bool { return i >= 0 && i < len(s) && s[i].key == variable }

// mask returns a copy in which word i is variable.
func (s shape) mask(i int) shape {
	out := make(shape, 0, len(s))
	for j, w := range s {
		if j == i {
			w.key = variable
		}
		out = out.add(w)
	}
	return out
}

// parse splits a folded text into words, and masks those that look variable.
func parse(folded string) (s shape) {
	start := 0
	for i, r := range blankAddresses(folded) + " " {
		if !strings.ContainsRune(" =,;:()[]{}<>|\"'`", r) {
			continue
		}
		if text := strings.TrimRight(folded[start:i], ".!?"); text != "" {
			w := word{text, start, start + len(text)}
			if looksVariable(text) || s.isVariable(len(s)-1) && isUnit(text) {
				w.key = variable
			}
			s = s.add(w)
		}
		start = i + 1
	}
	return s
}

var bracketedAddress = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`<[^<>]*@[^<>]*>`) })

// blankAddresses makes one word of each address in angle brackets, however malformed. It keeps the length of the text.
func blankAddresses(text string) string {
	return bracketedAddress().ReplaceAllStringFunc(text, func(address string) string { return "<" + strings.Repeat("@", len(address)-2) + ">" })
}

// looksVariable recognizes words with a folded part, addresses, paths, URLs, host and file names, dates and random identifiers.
func looksVariable(text string) bool {
	switch {
	case strings.ContainsAny(text, variable+"@"), len(text) > len("i/o") && strings.ContainsAny(text, `/\`):
		return true
	case strings.Contains(text, ".") && text == strings.ToLower(text):
		return true
	}
	return inList(dateWords, text) || looksRandom(text)
}

const (
	dateWords = " Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec "
	unitWords = " b kb mb gb tb kib mib gib tib byte bytes ns ms sec secs second seconds minute minutes hour hours "
)

func inList(list, text string) bool { return strings.Contains(list, " "+text+" ") }

func isUnit(text string) bool { return inList(unitWords, strings.ToLower(text)) }

// looksRandom reports whether a word has a run of letters that is hexadecimal, or changes case too often for camel case.
func looksRandom(text string) bool {
	const minLetters, lettersPerHump = 8, 4
	for run := range strings.FieldsFuncSeq(text, func(r rune) bool { return r >= utf8.RuneSelf || !unicode.IsLetter(r) }) {
		if len(run) < minLetters {
			continue
		}
		humps, vowels := 0, 0
		for i, r := range run {
			if i > 0 && unicode.IsUpper(r) && unicode.IsLower(rune(run[i-1])) {
				humps++
			}
			if strings.ContainsRune("aeiouyAEIOUY", r) {
				vowels++
			}
		}
		if humps*lettersPerHump >= len(run) && vowels*3 < len(run) || vowels*6 < len(run) && len(run) > 10 ||
			strings.Trim(run, "abcdefABCDEF") == "" {
			return true
		}
	}
	return false
}
