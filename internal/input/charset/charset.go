// Package charset reads text in an encoding that the user names. It is apart from package input, so that programs that use
// Coppice as a library do not link the tables of all encodings.
package charset

import (
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"

	"github.com/coppicehq/coppice/internal/input"
)

// Lookup finds an encoding by a name such as utf8, UTF-16LE, cp1252, latin1, macintosh or cp850.
func Lookup(name string) (input.Encoding, error) {
	switch strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(name)) {
	case "utf8", "utf8sig", "utf8bom":
		name = "utf-8"
	case "utf16", "unicode":
		return input.Encoding{Name: "UTF-16"}, nil
	case "utf16le":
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
		return input.Encoding{Name: standard, Table: table}, err
	}
	if table, err := ianaindex.IANA.Encoding(name); err == nil && table != nil {
		standard, err := ianaindex.IANA.Name(table)
		if web, err := htmlindex.Get(standard); err == nil { // all names of an encoding must mean one table
			table = web
		}
		return input.Encoding{Name: standard, Table: table}, err
	}
	return input.Encoding{}, fmt.Errorf("unknown encoding %q: expected a name such as utf-8, utf-16le, windows-1252, macintosh or shift_jis", name)
}

// Decode is [input.Decode] with the encoding of this name. If name is empty, the text is UTF-8 or UTF-16.
func Decode(r io.Reader, name string) (text io.Reader, found string, err error) {
	var chosen input.Encoding
	if name != "" {
		if chosen, err = Lookup(name); err != nil {
			return nil, "", err
		}
	}
	return input.Decode(r, chosen)
}
