package store

import (
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// ASCII returns e with its texts in ASCII, which every encoding has, and whether that changed anything. Its
// result stays the same as JSON.
func (e Ending) ASCII() (plain Ending, changed bool) {
	plain = e
	if e.Result != nil {
		plain.Result = []byte(escaped(string(e.Result)))
	}
	plain.Error, plain.Stack, plain.Circuit = escaped(e.Error), escaped(e.Stack), escaped(e.Circuit)
	return plain, len(plain.Result) != len(e.Result) || plain.Error != e.Error || plain.Stack != e.Stack || plain.Circuit != e.Circuit
}

// asciiCircuits returns the reports with their names and errors in ASCII. Escaping their JSON instead would fail whoever reads it.
func asciiCircuits(all []CircuitReport) []CircuitReport {
	plain := make([]CircuitReport, len(all))
	for i, c := range all {
		c.Name, c.Error = escaped(c.Name), escaped(c.Error)
		plain[i] = c
	}
	return plain
}

// escaped writes what is not ASCII as JSON's \u escapes. In JSON it can only be in strings, where they mean the same.
func escaped(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r < utf8.RuneSelf:
			b.WriteRune(r)
		case r < 0x10000:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		}
	}
	return b.String()
}
