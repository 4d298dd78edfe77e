package tabular

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

const (
	// maxRecordBytes bounds the text of one row. It exceeds the limit for args, since JSON Lines may have white space.
	maxRecordBytes = 2 * tree.MaxArgsBytes
	// maxColumns is as many as a spreadsheet has.
	maxColumns = 16_384
	// ctrlZ ends files that DOS programs write.
	ctrlZ = 0x1a
)

// dialect is how text is split into cells.
type dialect struct {
	delimiter  byte
	quoting    bool
	spaced     bool // spaces may come between a delimiter and an opening quote
	sheetWidth int  // if the text was a sheet, its columns
}

// record is a row of delimited text.
type record struct {
	line       int
	cells      []string
	quoted     bool // a cell was in quotes
	strayQuote bool // a cell that was not in quotes contained one
	multiline  bool
}

// scanner reads lines and records. A line ends with LF, CRLF or CR.
type scanner struct {
	text *bufio.Reader
	line int    // of the text that was read last, from 1
	buf  []byte // that line, with its line break
	cell []byte
	null bool // only a NUL byte ends a line
}

// nextLine returns the next line and its line break, which are valid until the next call, or io.EOF.
func (s *scanner) nextLine() (line, end []byte, err error) {
	s.line++
	s.buf = s.buf[:0]
	for {
		if _, err := s.text.Peek(1); errors.Is(err, io.EOF) {
			if line = bytes.TrimRight(s.buf, string(rune(ctrlZ))); len(line) == 0 {
				return nil, nil, io.EOF
			}
			return line, nil, nil
		} else if err != nil {
			return nil, nil, s.explain(err)
		}
		chunk, _ := s.text.Peek(s.text.Buffered())
		at := bytes.IndexAny(chunk, "\n\r\x00")
		if s.null {
			at = bytes.IndexByte(chunk, 0)
		}
		if at >= 0 {
			chunk = chunk[:at+1]
		}
		s.buf = append(s.buf, chunk...)
		_, _ = s.text.Discard(len(chunk)) // it is buffered
		n := len(s.buf) - 1
		switch {
		case n > maxRecordBytes:
			return nil, nil, errTooLong(s.line)
		case at < 0:
			continue
		case s.buf[n] == 0 && !s.null:
			return nil, nil, errorAt(s.line, nulCause)
		case s.buf[n] == '\r':
			s.takeLineFeed()
		}
		if n == 1 && s.buf[0] == ctrlZ {
			n = 0
		}
		return s.buf[:n], s.buf[n:], nil
	}
}

func errTooLong(line int) error {
	return errorAt(line, "the row is longer than %s bytes, the limit for a job's args", human.Count(tree.MaxArgsBytes))
}

// takeLineFeed completes a line break that began with CR. CR CR LF is what CRLF becomes when Windows translates it again.
// The text repeats an error that Peek consumes.
func (s *scanner) takeLineFeed() {
	next, _ := s.text.Peek(2)
	for _, rest := range []string{"\n", "\r\n"} {
		if bytes.HasPrefix(next, []byte(rest)) {
			s.buf = append(s.buf, rest...)
			_, _ = s.text.Discard(len(rest))
			return
		}
	}
}

func (s *scanner) explain(err error) error {
	if errors.Is(err, input.ErrEncoding) {
		return errorAt(s.line, "undecodable text; save the file as UTF-8, or name its encoding, such as --encoding windows-1252")
	}
	return err
}

// skipTo skips the lines before one, and passes them to visit.
func (s *scanner) skipTo(line int, visit func(line int, text []byte)) error {
	for s.line < line-1 {
		text, _, err := s.nextLine()
		if err != nil {
			return err
		}
		visit(s.line, text)
	}
	return nil
}

const literalQuotes = "if quotes are plain text in this file, use --quotes none"

// next returns the next record, or io.EOF.
func (s *scanner) next(d dialect) (record, error) {
	rest, end, err := s.nextLine()
	if err != nil {
		return record{}, err
	}
	r := record{line: s.line}
	size := len(rest)
	for {
		if len(r.cells) == maxColumns {
			return r, errorAt(r.line, "the row has more than %s cells", human.Count(maxColumns))
		}
		plain, _, _ := bytes.Cut(rest, []byte{d.delimiter})
		open := rest
		if d.spaced {
			open = bytes.TrimLeft(rest, " ")
		}
		if !d.quoting || !bytes.HasPrefix(open, []byte{'"'}) || beginsWithQuotation(plain) {
			r.strayQuote = r.strayQuote || bytes.IndexByte(plain, '"') >= 0
			r.cells, rest = append(r.cells, string(plain)), rest[len(plain):]
		} else {
			began := s.line
			if rest, end, err = s.readQuoted(open[1:], end, &size); err != nil {
				return r, err
			}
			r.cells, r.quoted, r.multiline = append(r.cells, string(s.cell)), true, r.multiline || s.line > began
			if d.delimiter != ' ' {
				rest = bytes.TrimLeft(rest, " ")
			}
			if len(rest) > 0 && rest[0] != d.delimiter {
				return r, errorAt(began, `the cell in quotes is followed by %s on line %d; write "" for a quote within it, or, %s`,
					quote(string(rest)), s.line, literalQuotes)
			}
		}
		if len(rest) == 0 {
			r.restoreSheetRow(d.sheetWidth)
			return r, nil
		}
		rest = rest[1:]
	}
}

// beginsWithQuotation recognizes a cell that is not in quotes although it begins with one: "Big" Joe.
func beginsWithQuotation(cell []byte) bool {
	if len(cell) == 0 || cell[0] != '"' || bytes.Count(cell, []byte{'"'}) != 2 {
		return false
	}
	inside, after, _ := bytes.Cut(cell[1:], []byte{'"'})
	after = bytes.TrimSpace(after)
	return len(inside) > 0 && len(after) > 0 && !bytes.HasSuffix(inside, []byte{'\\'}) && !strings.ContainsRune(delimiters, rune(after[0]))
}

// readQuoted reads a cell, from after its opening quote, into s.cell. It returns the rest of the line on which the cell
// ends, and that line's break. size counts the bytes of the record.
func (s *scanner) readQuoted(text, end []byte, size *int) (rest, restEnd []byte, err error) {
	began := s.line
	s.cell = s.cell[:0]
	for {
		before, after, found := bytes.Cut(text, []byte{'"'})
		s.cell = append(s.cell, before...)
		switch {
		case found && !bytes.HasPrefix(after, []byte{'"'}):
			return after, end, nil
		case found:
			s.cell, text = append(s.cell, '"'), after[1:]
			continue
		}
		s.cell = append(s.cell, end...)
		if text, end, err = s.nextLine(); errors.Is(err, io.EOF) {
			return nil, nil, errorAt(began, "a quote is never closed; the input is cut short, or, %s", literalQuotes)
		} else if err != nil {
			return nil, nil, err
		}
		if *size += len(text) + len(end); *size > maxRecordBytes {
			return nil, nil, errorAt(began, "a quote is not closed within %s bytes, the limit for a job's args; %s",
				human.Count(tree.MaxArgsBytes), literalQuotes)
		}
	}
}

func isBlank(cell string) bool { return strings.TrimSpace(cell) == "" }

// filled returns the number of cells that are not blank.
func (r *record) filled() (n int) {
	for _, cell := range r.cells {
		if !isBlank(cell) {
			n++
		}
	}
	return n
}

// extent returns the number of cells up to the last that is not blank.
func (r *record) extent() int {
	n := len(r.cells)
	for n > 0 && isBlank(r.cells[n-1]) {
		n--
	}
	return n
}

// show returns the record for a message.
func (r *record) show(delimiter byte) string {
	return quote(strings.Join(r.cells[:r.extent()], string(delimiter)))
}
