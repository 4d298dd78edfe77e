// Package clip shortens the text that a message quotes.
package clip

import "unicode/utf8"

// String returns the longest prefix of s that has at most limit bytes and does not end inside a rune.
func String(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}
