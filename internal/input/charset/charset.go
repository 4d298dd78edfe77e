// Package charset finds an encoding that the user names. It is apart from package input, so that programs that use
// Coppice as a library do not link the tables of all encodings.
package charset

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
)

// Lookup finds an encoding for input.Decode by a name such as utf8, UTF-16LE, cp1252, latin1, macintosh or cp850, and returns its
// standard name. The encoding is nil for UTF-8, which an empty name means too.
func Lookup(name string) (table encoding.Encoding, standard string, err error) {
	switch strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(name)) {
	case "", "utf8", "utf8sig", "utf8bom":
		return nil, "UTF-8", nil
	case "utf16", "utf16le":
		name = "utf-16le"
	case "utf16be":
		name = "utf-16be"
	case "latin1", "win1252", "windows1252":
		name = "windows-1252"
	case "macroman":
		name = "macintosh"
	}
	if table, err := htmlindex.Get(name); err == nil && table != encoding.Replacement {
		standard, err := htmlindex.Name(table)
		if strings.HasPrefix(standard, "utf-") {
			standard = strings.ToUpper(standard)
		}
		return table, standard, err
	}
	if table, err := ianaindex.IANA.Encoding(name); err == nil && table != nil {
		standard, err := ianaindex.IANA.Name(table)
		if web, err := htmlindex.Get(standard); err == nil { // all names of an encoding must mean one table
			table = web
		}
		return table, standard, err
	}
	return nil, "", fmt.Errorf("unknown encoding %q: expected a name such as utf-8, utf-16le, windows-1252, macintosh or shift_jis", name)
}
