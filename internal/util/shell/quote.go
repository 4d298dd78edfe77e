// Package shell writes words for a POSIX shell, so that a suggested command can be pasted whatever names it contains.
package shell

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quote returns s as one shell word that expands to exactly s. A word without special characters is returned as it is.
//
// Control and invisible characters are written as "$(printf '\ooo')", so the word is safe to print and survives being copied. The exception
// is a line feed, which command substitution would drop. No shell word can hold a NUL.
func Quote(s string) string {
	if s != "" && !strings.ContainsFunc(s, special) {
		return s
	}
	var word strings.Builder
	for {
		n := prefixLen(s, true)
		if n > 0 || s == "" {
			word.WriteString("'" + strings.ReplaceAll(s[:n], "'", `'\''`) + "'")
		} else {
			n = prefixLen(s, false)
			word.WriteString(`"$(printf '`)
			for _, b := range []byte(s[:n]) {
				fmt.Fprintf(&word, `\%03o`, b)
			}
			word.WriteString(`')"`)
		}
		if s = s[n:]; s == "" {
			return word.String()
		}
	}
}

// special reports whether r needs quoting in some position or in some common shell.
func special(r rune) bool {
	return r >= utf8.RuneSelf || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-./:@+,", r)
}

// prefixLen returns the length in bytes of the leading characters of s that can (or cannot) be written literally.
func prefixLen(s string, literal bool) int {
	n := 0
	for n < len(s) {
		r, size := utf8.DecodeRuneInString(s[n:])
		valid := r != utf8.RuneError || size > 1
		if (valid && (unicode.IsPrint(r) || r == '\n')) != literal {
			break
		}
		n += size
	}
	return n
}
