package tree

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Minimum lengths at which a word counts as an id.
const (
	hexLetters = 8  // hexadecimal, even if all letters
	hexMixed   = 6  // hexadecimal, with both letters and digits
	longMixed  = 16 // any letters mixed with digits
)

// numberAt is the length of the number that s begins with: digits, with groups, a fraction and an exponent, or a
// duration as Go writes it, or what looks like an IPv4 address; 0: there is none. Digits of any script count.
func numberAt(s string) int {
	for at := 0; ; {
		n, exponent := plainNumberAt(s[at:])
		if at += n; n == 0 || exponent {
			return at
		}
		unit := unitAt(s[at:])
		if at += unit; unit == 0 {
			return at
		}
	}
}

// plainNumberAt is like numberAt for a number without a unit. It also reports whether there is an exponent.
func plainNumberAt(s string) (n int, exponent bool) {
	if n = digits(s); n == 0 {
		return 0, false
	}
	for n < len(s) && (s[n] == '.' || s[n] == ',') && decimalAt(s, n+1) {
		n += 1 + digits(s[n+1:])
	}
	if n < len(s) && s[n]|0x20 == 'e' {
		begin := n + 1
		if begin < len(s) && (s[begin] == '-' || s[begin] == '+') {
			begin++
		}
		if more := digits(s[begin:]); more > 0 {
			if next, _ := utf8.DecodeRuneInString(s[begin+more:]); !isWord(next) {
				return begin + more, true
			}
		}
	}
	return n, false
}

// unitAt returns the length of the duration unit at the start of s. It returns 0 if there is none, or if the word
// continues with anything other than a digit.
func unitAt(s string) int {
	for _, unit := range []string{"ns", "us", "µs", "μs", "ms", "s", "m", "h"} {
		if strings.HasPrefix(s, unit) {
			if next, _ := utf8.DecodeRuneInString(s[len(unit):]); !isWord(next) || unicode.IsDigit(next) {
				return len(unit)
			}
		}
	}
	return 0
}

func digits(s string) int { return prefixLen(s, unicode.IsDigit) }

// isID reports whether a word looks machine-generated: it starts with 0x, is a long hexadecimal string, or mixes
// letters and digits.
func isID(word string) bool {
	if strings.HasPrefix(word, "0x") || strings.HasPrefix(word, "0X") {
		return true
	}
	hex, letters, numbers, switches := true, false, false, 0
	for i := range len(word) {
		c := word[i]
		hex = hex && isHex(c)
		if isDecimal(c) {
			numbers = true
		} else {
			letters = true
		}
		if i > 0 && isDecimal(c) != isDecimal(word[i-1]) {
			switches++
		}
	}
	mixed := letters && numbers
	return hex && (len(word) >= hexLetters || mixed && len(word) >= hexMixed) || mixed && (len(word) >= longMixed || switches >= 3)
}

// uuidAt is the length of the UUID that s begins with; 0: there is none.
func uuidAt(s string) int {
	const size = 36
	if len(s) < size {
		return 0
	}
	for i := range size {
		if dash := i == 8 || i == 13 || i == 18 || i == 23; dash && s[i] != '-' || !dash && !isHex(s[i]) {
			return 0
		}
	}
	if next, _ := utf8.DecodeRuneInString(s[size:]); isWord(next) {
		return 0
	}
	return size
}

// colonGroupsAt is the length of the IPv6 address, the MAC address or the time of day that s begins with: groups
// of hexadecimal digits and at least two colons; 0: there is none.
func colonGroupsAt(s string) int {
	const maxLen = 50
	n, colons, group, number := 0, 0, 0, false
	for n < len(s) && n < maxLen {
		c := s[n]
		switch {
		case c == ':':
			colons, group = colons+1, 0
		case isHex(c):
			if group++; group > 4 && colons < 2 {
				return 0
			}
			number = number || isDecimal(c)
		case c == '.' && colons >= 2 && decimalAt(s, n+1): // a fraction, or an embedded IPv4 address
			group = 0
		default:
			if isWord(rune(c)) {
				return 0
			}
			return colonGroupsEnd(s[:n], colons, number)
		}
		n++
	}
	return colonGroupsEnd(s[:n], colons, number)
}

func colonGroupsEnd(s string, colons int, number bool) int {
	if !strings.HasSuffix(s, "::") && strings.HasSuffix(s, ":") { // a trailing colon is punctuation
		s, colons = s[:len(s)-1], colons-1
	}
	if colons < 2 || !number && colons < 5 {
		return 0
	}
	return len(s)
}

// emailAt is the length of the e-mail address that s begins with; 0: there is none.
func emailAt(s string) int {
	const maxName, maxHost = 64, 255
	at := 0
	for at < len(s) && at < maxName && (isASCIIWord(s[at]) || strings.IndexByte(".+-%", s[at]) >= 0) {
		at++
	}
	if at == 0 || at == len(s) || s[at] != '@' {
		return 0
	}
	end, dot := at+1, 0
	for end < len(s) && end-at <= maxHost && (isASCIIWord(s[end]) || s[end] == '-' || s[end] == '.') {
		if s[end] == '.' {
			dot = end
		}
		end++
	}
	if dot == end-1 && dot > 0 { // a full stop
		end--
		dot = strings.LastIndexByte(s[:end], '.')
	}
	if dot <= at+1 || digits(s[dot+1:end]) > 0 {
		return 0
	}
	return end
}

func isASCIIWord(c byte) bool { return isDecimal(c) || 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' }
