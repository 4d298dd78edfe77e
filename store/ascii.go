package store

import (
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// ASCII returns e with its texts escaped to ASCII, which every database encoding accepts, and reports whether anything
// changed. Result remains equivalent JSON.
func (e Ending) ASCII() (plain Ending, changed bool) {
	plain = e
	if e.Result != nil {
		plain.Result = []byte(escaped(string(e.Result)))
	}
	plain.Error, plain.Stack, plain.Circuit = escaped(e.Error), escaped(e.Stack), escaped(e.Circuit)
	return plain, len(plain.Result) != len(e.Result) || plain.Error != e.Error || plain.Stack != e.Stack || plain.Circuit != e.Circuit
}

// asciiCircuits returns the reports with their names and errors escaped to ASCII. Escaping the encoded JSON instead
// would make later reads fail.
func asciiCircuits(all []CircuitReport) []CircuitReport {
	plain := make([]CircuitReport, len(all))
	for i, c := range all {
		c.Name, c.Error = escaped(c.Name), escaped(c.Error)
		plain[i] = c
	}
	return plain
}

// escaped replaces non-ASCII characters with JSON \u escapes. In JSON these characters occur only in strings, where the
// escapes are equivalent.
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
