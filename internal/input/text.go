package input

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/util/bounded"
)

// readText reads a file in UTF-8, or in UTF-16 with a byte order mark. It fails as soon as it has read more than limit bytes.
func readText(r io.Reader, limit int) (string, error) {
	raw, err := bounded.ReadAll(r, bounded.Limits{Bytes: int64(limit)})
	if err != nil {
		return "", err
	}
	text, err := DecodeBytes(raw, nil)
	if valid, _, hasNUL := bytes.Cut(text, []byte{0}); hasNUL || err != nil { // UTF-16 without its mark has NUL bytes
		return "", fmt.Errorf("%s: undecodable text: save the input as UTF-8", position(string(valid), len(valid)))
	}
	return string(text), nil
}

// position returns the line and column, in characters from 1, of a byte offset.
func position(text string, offset int) string {
	before := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text[:offset])
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return fmt.Sprintf("line %d, column %d", strings.Count(before, "\n")+1, utf8.RuneCountInString(line)+1)
}
