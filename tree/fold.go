package tree

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// errorFolder scans a text once, from left to right. Any lookahead is bounded, consumed with the current token, or
// cached, so no input causes repeated rescanning.
type errorFolder struct {
	text string
	at   int  // how much of text was read
	last rune // the rune before at; 0: none
	out  []byte

	// list is true if out ends in a # followed only by gap bytes of list separators.
	list bool
	gap  int

	unclosed [quoteKinds]int // per kind of quote: there is no closing quote before this offset
}

const quoteKinds = 5

// quotes returns the pairs of opening and closing quotes.
func quotes() [quoteKinds][2]rune {
	return [...][2]rune{{'"', '"'}, {'\'', '\''}, {'`', '`'}, {'“', '”'}, {'«', '»'}}
}

// step advances by one token.
func (f *errorFolder) step() {
	r, size := utf8.DecodeRuneInString(f.text[f.at:])
	switch {
	case unicode.IsSpace(r):
		f.space(size)
	case isWord(r) && !isWord(f.last):
		f.token()
	case isWord(r):
		f.wordPart()
	case isWord(f.last): // no token starts directly after a word
		f.keep(size)
	default:
		n := f.quoted(r, size)
		if n == 0 {
			n = f.path(r)
		}
		if n == 0 {
			n = colonGroupsAt(f.text[f.at:])
		}
		if n == 0 && (r == '-' || r == '+') {
			if number := numberAt(f.text[f.at+1:]); number > 0 {
				n = 1 + number
			}
		}
		if n > 0 {
			f.fold(n)
		} else {
			f.keep(size)
		}
	}
}

// skip reads n bytes.
func (f *errorFolder) skip(n int) {
	f.last, _ = utf8.DecodeLastRuneInString(f.text[:f.at+n])
	f.at += n
}

// keep copies n bytes.
func (f *errorFolder) keep(n int) {
	part := f.text[f.at : f.at+n]
	f.out = append(f.out, part...)
	f.list = f.list && part == "," && f.gap == 0
	f.gap++
	f.skip(n)
}

// space consumes white space, writing one space per run.
func (f *errorFolder) space(n int) {
	if len(f.out) > 0 && f.out[len(f.out)-1] != ' ' {
		f.out = append(f.out, ' ')
		f.gap++
	}
	f.skip(n)
}

// fold replaces n bytes with #, or with nothing if they continue a list.
func (f *errorFolder) fold(n int) {
	if f.list {
		f.out = f.out[:len(f.out)-f.gap]
	} else {
		f.out = append(f.out, '#')
	}
	f.list, f.gap = true, 0
	f.skip(n)
}

// token handles the start of a word. It folds the whole token if it is a number, id, address or path.
func (f *errorFolder) token() {
	rest := f.text[f.at:]
	n := prefixLen(rest, isWord)
	for _, whole := range []int{f.drive(rest), emailAt(rest), uuidAt(rest), colonGroupsAt(rest)} {
		if whole > 0 {
			f.fold(whole)
			return
		}
	}
	if number := numberAt(rest); number >= n {
		f.fold(number)
		return
	}
	if isID(rest[:n]) {
		f.fold(n)
		return
	}
	f.wordPart()
}

// wordPart consumes a run of digits or non-digits within a word.
func (f *errorFolder) wordPart() {
	rest := f.text[f.at:]
	if n := numberAt(rest); n > 0 {
		f.fold(n)
		return
	}
	f.keep(prefixLen(rest, func(r rune) bool { return isWord(r) && !unicode.IsDigit(r) }))
}

// quoted returns the length of the quoted text that starts here, including the quotes, or 0 if there is none. The
// closing quote must be on the same line.
func (f *errorFolder) quoted(r rune, size int) int {
	for kind, pair := range quotes() {
		if r != pair[0] {
			continue
		}
		if f.at < f.unclosed[kind] {
			return 0
		}
		escaped := false
		for end := f.at + size; end < len(f.text); {
			c, width := utf8.DecodeRuneInString(f.text[end:])
			end += width
			switch {
			case c == '\n':
				f.unclosed[kind] = end
				return 0
			case escaped:
				escaped = false
			case c == '\\':
				escaped = true
			case c == pair[1]:
				// An apostrophe within a word closes nothing.
				if next, _ := utf8.DecodeRuneInString(f.text[end:]); c != '\'' || !isWord(next) {
					return end - f.at
				}
			}
		}
		f.unclosed[kind] = len(f.text)
	}
	return 0
}

// path is the length of the absolute path that begins here; 0: none does.
func (f *errorFolder) path(r rune) int {
	if r != '/' || strings.ContainsRune("/.:~", f.last) && f.last != 0 {
		return 0
	}
	return pathAt(f.text[f.at:], 1)
}

// drive is like path, for a path that begins with a drive letter.
func (f *errorFolder) drive(s string) int {
	if len(s) > 3 && s[1] == ':' && s[2] == '\\' && unicode.IsLetter(rune(s[0])) {
		return pathAt(s, 3)
	}
	return 0
}

// pathAt is the length of a path whose first name is at begin; 0: there is no name.
func pathAt(s string, begin int) int {
	n := prefixLen(s[begin:], func(r rune) bool { return !unicode.IsSpace(r) && !strings.ContainsRune("\"'`”»<>|,;:()[]{}=", r) })
	n = len(strings.TrimRight(s[begin:begin+n], ".!?"))
	if n == 0 {
		return 0
	}
	return begin + n
}

// isWord reports whether r can be part of a word. It is false for a byte that is not UTF-8.
func isWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' }

// prefixLen returns the length in bytes of the leading runes of s that satisfy match.
func prefixLen(s string, match func(rune) bool) int {
	return len(s) - len(strings.TrimLeftFunc(s, match))
}

func isHex(c byte) bool { return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'f' }

func isDecimal(c byte) bool { return '0' <= c && c <= '9' }

func decimalAt(s string, i int) bool { return i < len(s) && isDecimal(s[i]) }
