package secret

import (
	"html"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const terminalEscape = 0x1b

// beginsEscape reports whether a byte can begin the escape of a secret's first character.
func beginsEscape(c byte) bool { return c == '%' || c == '\\' || c == '&' }

// isSpecial reports whether [decode] may find another meaning for a byte.
func isSpecial(c byte) bool {
	return beginsEscape(c) || c == '+' || c == '\'' || c == '"' || c == 0 || c == terminalEscape
}

// decode calls yield with each thing that the start of text may stand for, and reports whether the text ends within an escape.
//
// Quotes and backslashes may stand for nothing, which covers the quoting of shells, SQL and CSV, and strings within strings. So may
// the colors of a terminal, and the zero bytes of UTF-16.
func decode(text []byte, yield func(meaning string, length int)) (cut bool) {
	r := escapeReader{text: text, position: 1}
	switch text[0] {
	case '+':
		yield(" ", 1)
	case '%':
		r.afterPercent(yield)
	case '&':
		r.skip("#0123456789ABCDEFXabcdefghijklmnopqrstuvwxyz")
		if r.take(";") {
			yield(html.UnescapeString(string(text[:r.position])), r.position)
		}
	case terminalEscape:
		r.skip("[0123456789;")
		if r.take("mK") {
			yield("", r.position)
		}
	case '\\':
		r.afterBackslash(yield)
	default:
		yield("", 1)
	}
	return r.cut
}

// escapeReader reads one escape.
type escapeReader struct {
	text     []byte
	position int
	cut      bool // it has tried to read past the end
}

// afterPercent reads an escape in a URL, which may hold JSON or another URL.
func (r *escapeReader) afterPercent(yield func(meaning string, length int)) {
	code, ok := r.number(2, 16)
	if !ok {
		return
	}
	yield(string([]byte{byte(code)}), r.position)
	switch {
	case code == '%' && r.position <= len("%2525"):
		r.afterPercent(yield)
	case code == '+':
		yield(" ", r.position)
	case code == '\\':
		r.afterBackslash(yield)
	}
}

// afterBackslash reads the escapes of JSON, Python, Go and bash.
func (r *escapeReader) afterBackslash(yield func(meaning string, length int)) {
	const letters = "abefnrtvE"
	yield("", r.position)
	switch {
	case r.take(letters):
		i := strings.IndexByte(letters, r.text[r.position-1])
		yield("\a\b\x1b\f\n\r\t\v\x1b"[i:i+1], r.position)
	case r.take("x"):
		if code, ok := r.number(2, 16); ok {
			yield(string([]byte{byte(code)}), r.position)
			if code >= utf8.RuneSelf { // in a string of Python, it is a character
				yield(string(code), r.position)
			}
		}
	case r.take("u"):
		code, ok := r.number(4, 16)
		if utf16.IsSurrogate(code) {
			r.skip(`\u`)
			low, _ := r.number(4, 16)
			code = utf16.DecodeRune(code, low)
		}
		if ok {
			yield(string(code), r.position)
		}
	case r.take("U"):
		if code, ok := r.number(8, 16); ok {
			yield(string(code), r.position)
		}
	default:
		if code, ok := r.number(3, 8); ok {
			yield(string([]byte{byte(code)}), r.position)
		}
	}
}

// take reads the next byte if it is in a set.
func (r *escapeReader) take(set string) bool {
	if r.position == len(r.text) {
		r.cut = true
		return false
	}
	if strings.IndexByte(set, r.text[r.position]) < 0 {
		return false
	}
	r.position++
	return true
}

// skip reads the bytes that are in a set, up to the length of a long escape.
func (r *escapeReader) skip(set string) {
	for range 24 {
		if !r.take(set) {
			return
		}
	}
}

// number reads a fixed number of digits.
func (r *escapeReader) number(digits int, base rune) (code rune, ok bool) {
	const lowerCase = 0x20
	for range digits {
		if !r.take("0123456789abcdefABCDEF") {
			return 0, false
		}
		digit := rune(strings.IndexByte("0123456789abcdef", r.text[r.position-1]|lowerCase))
		if digit >= base {
			return 0, false
		}
		code = code*base + digit
	}
	return code, true
}
