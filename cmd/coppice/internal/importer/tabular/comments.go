package tabular

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
)

// readBelowComments is bestReading without the lines at the top that begin with #, however many there are. Those that adjoin
// the table and have its number of cells may belong to it, as "#,name" and "#CHROM POS" do.
func (t *Table) readBelowComments(ctx context.Context, candidates []byte, start int) (*reading, error) {
	if t.options.HeaderLine != 0 {
		return t.bestReading(ctx, candidates, start)
	}
	end, err := t.scanComments(ctx, start, func(int, []byte) {})
	if err != nil {
		return nil, err
	}
	below, err := t.bestReading(ctx, candidates, end)
	switch {
	case err != nil || end == start || len(below.records) == 0 && below.failure != nil:
		return below, err
	case len(below.records) == 0: // every line begins with #
		all, err := t.bestReading(ctx, candidates, start)
		if err == nil && len(all.records) > 1 && all.records[len(all.records)-1].isRemark() {
			all.doubt = errorAt(start, "every line looks like a comment; if they are rows, use --header-row %d, or --lines", start)
		}
		return all, err
	}
	first, last, err := t.adjoiningComments(ctx, start, below)
	switch {
	case err != nil || first == 0:
		return below, err
	case !last.isRemark() && !below.single:
	case below.doubt == nil && below.looksLikeHeader(below.header) && (first < last.line || !last.hasCommonName() || last.isSpaced()):
		return below, nil
	case first < last.line:
		below.doubt = errorAt(last.line, "%s could be a comment, the header or a row; use --header-row with the header's line, "+
			"such as %d, or --lines for a plain list", last.show(below.delimiter), end)
		return below, nil
	}
	return t.bestReading(ctx, candidates, first)
}

// adjoiningComments finds the comments directly above a table that are split as its first line is. It returns the line of
// the first, or 0, and the last.
func (t *Table) adjoiningComments(ctx context.Context, start int, table *reading) (first int, last record, err error) {
	top, s := table.records[table.header], scanner{text: bufio.NewReader(nil)}
	if table.doubt != nil {
		top = table.records[0]
	}
	_, err = t.scanComments(ctx, start, func(line int, text []byte) {
		if len(bytes.Trim(text, " "+delimiters)) == 0 {
			return
		}
		s.text.Reset(bytes.NewReader(text))
		last, _ = s.next(table.dialect) // what cannot be split does not fit
		last.line = line
		fits := len(last.cells) >= top.extent() && last.extent() <= len(top.cells) && last.filled() >= min(2, top.filled())
		sentence := last.isSpaced() && !top.isSpaced() && len(bytes.Fields(text)) > len(last.cells)+1
		if !fits || sentence && table.doubt == nil {
			first = 0
		} else if first == 0 {
			first = line
		}
	})
	return first, last, err
}

// scanComments visits the comments and blank lines from line start, and returns the line after them.
func (t *Table) scanComments(ctx context.Context, start int, visit func(line int, text []byte)) (end int, err error) {
	text := t.open(ctx)
	for s := (scanner{text: text}); ; {
		line, _, err := s.nextLine()
		bare := bytes.Trim(line, " "+delimiters)
		quoted := bytes.HasPrefix(bare, []byte(`"#`)) && bytes.Count(bare, []byte(`"`))%2 == 0 // by a spreadsheet
		switch {
		case errors.Is(err, io.EOF):
			return s.line, nil
		case err != nil:
			return 0, err
		case s.line < start:
		case len(bare) == 0 || bare[0] == '#' || quoted:
			visit(s.line, line)
		default:
			return s.line, nil
		}
	}
}

// isRemark reports whether the record begins as comments do, and names or values seldom.
func (r *record) isRemark() bool {
	return strings.HasPrefix(r.first(), "# ") || strings.HasPrefix(r.first(), "##")
}
