package tree

import (
	"strings"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/clip"
)

// Limits of the text that records a failure, in bytes.
const (
	MaxErrorBytes = 8 << 10  // of an error's text: 8 KiB
	MaxStackBytes = 16 << 10 // of a panic's stack: 16 KiB
)

// CleanText makes any string storable as PostgreSQL text, so that recording a failure cannot fail. NUL becomes U+2400
// (the symbol for NUL) and invalid UTF-8 becomes U+FFFD. Text longer than limit bytes is truncated in the middle, the
// least informative part of an error, and the gap is marked with "[...]".
func CleanText(s string, limit int) string {
	if len(s) > 2*limit {
		// Cut before looking at every byte: the text may be megabytes long.
		s = cutMiddle(s, limit)
	}
	s = strings.ToValidUTF8(s, "\uFFFD")
	s = strings.ReplaceAll(s, "\x00", "\u2400")
	if len(s) > limit {
		s = cutMiddle(s, limit)
	}
	return s
}

// cutMiddle keeps the head and the tail of s within limit bytes, on rune boundaries.
func cutMiddle(s string, limit int) string {
	const marker = " [...] "
	if limit <= len(marker) {
		return clip.String(s, limit)
	}
	keep := limit - len(marker)
	head := clip.String(s, keep*3/4)
	tail := s[len(s)-(keep-len(head)):]
	for len(tail) > 0 && !utf8.RuneStart(tail[0]) {
		tail = tail[1:]
	}
	return head + marker + tail
}
