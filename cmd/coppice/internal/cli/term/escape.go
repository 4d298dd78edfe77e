package term

import (
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/util/human"
)

// ownSequence matches the escape sequences that this package writes: its colors, and those with which it redraws lines.
var ownSequence = regexp.MustCompile(`\x1b\[(?:(?:0|2|3[1-4])m|\d*A|[JK])`)

// Escape returns a writer that escapes invisible characters, in text and JSON alike. It also replaces all control characters but those
// of this package's own sequences, in case a caller has not sanitized a text. A write must not end inside a character or a sequence.
func Escape(w io.Writer) io.Writer { return escaper{w} }

type escaper struct{ w io.Writer }

func (e escaper) Write(p []byte) (int, error) {
	text := string(p)
	var out strings.Builder
	done := 0
	if strings.Contains(text, "\x1b") {
		for _, at := range ownSequence.FindAllStringIndex(text, -1) {
			out.WriteString(human.Sanitize(text[done:at[0]]) + text[at[0]:at[1]])
			done = at[1]
		}
	}
	if _, err := io.WriteString(e.w, out.String()+human.Sanitize(text[done:])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Sanitize returns a writer for untrusted data on a terminal, which lets no sequence pass. It shows CRLF as a line break. The data may
// be split anywhere, because an ending that the next write could complete is held back.
func Sanitize(w io.Writer) io.Writer { return &sanitizer{w: w} }

type sanitizer struct {
	w    io.Writer
	held string
}

func (s *sanitizer) Write(p []byte) (int, error) {
	text := s.held + string(p)
	end := len(strings.TrimSuffix(text, "\r"))
	for i := max(len(text)-utf8.UTFMax+1, 0); i < len(text); i++ {
		if !utf8.FullRuneInString(text[i:]) {
			end = i
			break
		}
	}
	s.held = text[end:]
	if _, err := io.WriteString(s.w, human.Sanitize(strings.ReplaceAll(text[:end], "\r\n", "\n"))); err != nil {
		return 0, err
	}
	return len(p), nil
}
