package cli

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
)

// invisible reports whether a terminal would hide r, act on it, or reorder the text around it. The C0 controls are left out: our own output
// uses them, JSON escapes them, and harmless replaces them in users' text.
func invisible(r rune) bool {
	return r >= '\x7f' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Other_Default_Ignorable_Code_Point)
}

// escapeInvisible writes invisible characters as JSON does, like \u202e. In JSON they can only occur inside strings, so the value stays the
// same.
func escapeInvisible(s string) string {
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

// escaping escapes the invisible characters in everything that commands write, text and JSON alike. A write must not end inside a character.
type escaping struct{ to io.Writer }

func (e escaping) Write(text []byte) (int, error) {
	if _, err := io.WriteString(e.to, escapeInvisible(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// harmless makes users' text safe for a terminal. It replaces the C0 controls, except line feeds and tabs, and escapes what is invisible.
func harmless(s string) string {
	return escapeInvisible(strings.Map(func(r rune) rune {
		if r < ' ' && r != '\n' && r != '\t' {
			return '\ufffd'
		}
		return r
	}, s))
}
