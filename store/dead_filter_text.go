package store

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/coppicehq/coppice/tree"
)

// anyCase builds a PostgreSQL regular expression that matches text literally, ignoring case. The cases are spelled out
// because ILIKE, lower() and ~* depend on the database's locale, and fold only ASCII in the C locale. The text is
// cleaned like stored errors, which may turn one byte into three.
//
// A database not in UTF-8 rejects characters outside its encoding, even ones that only folding introduced, such as the
// Kelvin sign for "k". So only the plain upper or lower case is written literally, and for a Latin-1 character only if
// that is also in Latin-1. Other variants are escapes, which are equivalent in UTF-8 and match nothing elsewhere.
func anyCase(text string) string {
	var out strings.Builder
	for _, r := range tree.CleanText(text, 3*len(text)) {
		other := unicode.SimpleFold(r)
		switch {
		case other != r:
			out.WriteByte('[')
			out.WriteRune(r)
			for ; other != r; other = unicode.SimpleFold(other) {
				if r <= unicode.MaxLatin1 && other > unicode.MaxLatin1 || other != unicode.ToUpper(r) && other != unicode.ToLower(r) {
					fmt.Fprintf(&out, `\U%08x`, other)
				} else {
					out.WriteRune(other)
				}
			}
			out.WriteByte(']')
		case strings.ContainsRune(`\.^$*+?()[]{}|`, r):
			out.WriteByte('\\')
			out.WriteRune(r)
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}
