package human

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
)

// OneLine sanitizes text, replaces line breaks and tabs with spaces, and truncates it to limit runes.
func OneLine(s string, limit int) string {
	s = Sanitize(strings.NewReplacer("\n", " ", "\t", " ", "\r", " ").Replace(s))
	runes := []rune(s)
	if len(runes) <= limit {
		return s
	}
	return string(runes[:limit-1]) + "…"
}

// Sanitize makes untrusted text safe to print. It replaces the C0 controls, except line feeds and tabs, and escapes
// invisible characters.
func Sanitize(s string) string {
	return EscapeInvisible(strings.Map(func(r rune) rune {
		if r < ' ' && r != '\n' && r != '\t' {
			return '\ufffd'
		}
		return r
	}, s))
}

// EscapeInvisible escapes invisible characters as JSON does, like \u202e. In JSON they can only occur inside strings,
// so the value stays the same.
func EscapeInvisible(s string) string {
	var out strings.Builder
	done := 0
	for i, r := range s {
		if !invisible(r) {
			continue
		}
		out.WriteString(s[done:i])
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&out, `\u%04x`, unit)
		}
		done = i + len(string(r))
	}
	if done == 0 {
		return s
	}
	return out.String() + s[done:]
}

// invisible reports whether a terminal would hide r, act on it, or reorder the text around it. The C0 controls are
// excluded: our own output uses them, JSON escapes them, and Sanitize replaces them in untrusted text.
func invisible(r rune) bool {
	return r >= '\x7f' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Other_Default_Ignorable_Code_Point)
}
