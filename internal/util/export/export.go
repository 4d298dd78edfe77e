// Package export writes rows as JSON Lines or CSV, in constant memory.
package export

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Format is a file format, named by its extension.
type Format string

// The formats.
const (
	JSONLines Format = "jsonl"
	CSV       Format = "csv"
)

// ContentType returns the format's media type.
func (f Format) ContentType() string {
	if f == CSV {
		return "text/csv; charset=utf-8"
	}
	return "application/x-ndjson"
}

const (
	flushBytes = 64 << 10
	// brokenOff ends an export that failed. Its quote is never closed, so it is valid in neither format.
	brokenOff = "\"ERROR: this export is incomplete\n"
)

// Writer writes rows. Each write to its destination ends with a whole row.
type Writer struct {
	out     io.Writer
	columns []string
	buffer  bytes.Buffer
	csv     *csv.Writer // nil for JSON Lines
	started bool        // something was written to out

	scratch bytes.Buffer
	encoder *json.Encoder // to scratch
}

// NewWriter returns a writer of rows with the given columns, whose names must need no escaping. Call [Writer.Finish] at the end.
func NewWriter(out io.Writer, format Format, columns ...string) *Writer {
	w := &Writer{out: out, columns: columns}
	w.encoder = json.NewEncoder(&w.scratch)
	w.encoder.SetEscapeHTML(false)
	if format == CSV {
		w.csv = csv.NewWriter(&w.buffer)
		w.writeCSV(columns)
	}
	return w
}

// Write writes a row with one value for each column. Values are encoded as JSON. In CSV, null is empty and a string is its text.
func (w *Writer) Write(values ...any) error {
	cells := make([]string, len(values))
	for i, value := range values {
		w.scratch.Reset()
		if err := w.encoder.Encode(value); err != nil {
			return fmt.Errorf("encode the column %s: %w", w.columns[i], err)
		}
		encoded := bytes.TrimSpace(w.scratch.Bytes())
		if w.csv != nil {
			cells[i] = cell(encoded)
		} else {
			cells[i] = `"` + w.columns[i] + `":` + escapeControls(string(encoded))
		}
	}
	if w.csv != nil {
		w.writeCSV(cells)
	} else {
		w.buffer.WriteString("{" + strings.Join(cells, ",") + "}\n")
	}
	if w.buffer.Len() < flushBytes {
		return nil
	}
	return w.flush()
}

// escapeControls escapes the characters that JSON allows in a string, but that could control a terminal.
func escapeControls(encoded string) string {
	var out strings.Builder
	start := 0
	for i, r := range encoded {
		if r > '~' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			fmt.Fprintf(&out, `%s\u%04x`, encoded[start:i], r)
			start = i + utf8.RuneLen(r)
		}
	}
	return out.String() + encoded[start:]
}

// Finish writes the remaining rows if failure is nil. Otherwise it returns failure, and ends any output with a line that says
// that it is incomplete, and does not parse.
func (w *Writer) Finish(failure error) error {
	if failure == nil {
		return w.flush()
	}
	if w.started {
		w.buffer.WriteString(brokenOff)
		_ = w.flush() // the first error matters
	}
	return failure
}

func (w *Writer) writeCSV(cells []string) {
	_ = w.csv.Write(cells) // a buffer does not fail
	w.csv.Flush()
}

func (w *Writer) flush() error {
	w.started = true
	_, err := w.buffer.WriteTo(w.out)
	return err
}

const month = `(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|(nov|dec)(ember)?)`

var (
	// converted matches text that a spreadsheet may take for a number, an amount, a date, a time, a boolean or an error value.
	converted = regexp.MustCompile(`(?i)^\s*(true|false|#(n/a|name\?|[a-z/0]+!)|([\s(.,\p{Sc}-]*|` + month + `[\s./-]*)` +
		`\p{Nd}([\p{Nd}\p{Sc}\p{Zs}.,:/%)+-]|[et][+-]?\d|` + month + `)*(z|[ap]m| [ap])?)\s*$`)
	// shortInteger matches the numbers that it shows as they are written, and longInteger those of which it loses digits.
	shortInteger = regexp.MustCompile(`^(0|[1-9]\d{0,10})$`)
	longInteger  = regexp.MustCompile(`^-?\d{16,}$`)
)

// maxConverted bounds the text that is matched against converted, which takes time.
const maxConverted = 1024

// cell converts JSON for CSV. What a spreadsheet would evaluate or alter gets an apostrophe in front. So does text that begins
// with one, so that a reader can always remove it.
func cell(encoded []byte) string {
	if string(encoded) == "null" {
		return ""
	}
	if longInteger.Match(encoded) {
		return "'" + string(encoded)
	}
	var text string
	if encoded[0] != '"' || json.Unmarshal(encoded, &text) != nil {
		return string(encoded)
	}
	first, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }))
	if strings.ContainsRune("'=+-@＝＋－＠", first) || strings.IndexAny(text, "\t\r") == 0 ||
		len(text) <= maxConverted && !shortInteger.MatchString(text) && converted.MatchString(text) {
		return "'" + text
	}
	return text
}
