package tabular

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// delimiters are those that are recognized.
const delimiters = ",;\t|"

// The delimiter and the header are found in a sample from the beginning of a file, of at most this size.
const (
	sampleRecords = 200
	sampleBytes   = 1 << 20 // a cell counts as at least 16
)

// layout is how a file is read.
type layout struct {
	dialect
	start   int    // the line of the header, or of the first row if there is none
	note    string // for the user
	assumed bool   // nothing but its position says that the header is one

	rowLabels bool // the first column has data, and the empty name
}

// reading is the beginning of a file as one delimiter splits it.
type reading struct {
	dialect
	records []sampled // without the blank ones
	failure error     // what ended the sample
	tooWide bool      // that was a row with too many cells
	header  int       // an index in records
	single  bool      // the delimiter does not divide the file into columns
	doubt   error     // why the header is not certain
	unused  byte      // a delimiter in the cells of a single column
}

type sampled struct {
	record
	afterBlank bool
	years      bool // its values are years, which name columns
}

var (
	sepLine      = regexp.MustCompile(`(?i)^"?sep=([[:ascii:]])"?[,;\t ]*$`) // Excel
	typeLine     = regexp.MustCompile(`^"?#TYPE `)                           // PowerShell
	decimalComma = regexp.MustCompile(`\d,\d`)
)

// findLayout finds the delimiter and the header.
func (t *Table) findLayout(ctx context.Context) (layout, error) {
	o := t.options
	start, declared, err := t.readPreamble(ctx)
	if err != nil {
		return layout{}, err
	}
	if o.HeaderLine > 0 {
		start = o.HeaderLine
	}
	candidates := []byte(delimiters)
	if o.Format == TSV {
		declared = '\t'
	}
	if d := cmp.Or(o.Delimiter, declared); d != 0 {
		candidates = []byte{d}
	}
	best, err := t.readBelowComments(ctx, candidates, start)
	if err != nil {
		return layout{}, err
	}
	l := layout{}
	if best.unused != 0 {
		l.note = fmt.Sprintf("read as one column, with %s in its cells; if it has several, use --delimiter and --header-row",
			DelimiterName(best.unused))
	}
	switch {
	case len(best.records) == 0 && best.failure != nil:
		return l, best.failure
	case len(best.records) == 0 && o.HeaderLine > 1:
		return l, fmt.Errorf("--header-row is %d, but the input ends before that line", o.HeaderLine)
	case len(best.records) == 0:
		return l, errEmpty
	}
	assumed := o.HeaderLine == 0 && !best.looksLikeHeader(best.header)
	if assumed && o.Delimiter == 0 && (best.single || best.header == maxTitleLines) {
		err = t.refuseLateTable(ctx, best.records[0].line)
	}
	if err = cmp.Or(err, best.doubt); err == nil && o.HeaderLine == 0 && best.single {
		assumed, err = false, best.requireHeaderOfOneColumn(o, t.Format)
	}
	if err != nil {
		return l, err
	}
	l.dialect, l.start = best.dialect, best.records[best.header].line
	l.rowLabels = o.Columns == nil && best.hasRowLabels(best.header)
	if o.HeaderLine > 0 && l.start != o.HeaderLine {
		return l, errorAt(o.HeaderLine, "--header-row names a blank line; the next text is on line %d", l.start)
	}
	l.assumed = assumed
	return l, nil
}

// bestReading samples the file from line start with each delimiter, and returns the one that fits.
func (t *Table) bestReading(ctx context.Context, candidates []byte, start int) (*reading, error) {
	var readings []*reading
	for _, d := range candidates {
		r, err := t.sample(ctx, d, start)
		if err != nil {
			return nil, err
		}
		readings = append(readings, r)
	}
	best, err := t.choose(readings)
	if best != nil || err != nil {
		return best, err
	}
	if i := slices.IndexFunc(readings, func(r *reading) bool { return r.tooWide && len(r.records) == 0 }); i >= 0 {
		return nil, readings[i].failure
	}
	if best, err = t.sample(ctx, NoDelimiter, start); err != nil {
		return nil, err
	}
	for _, r := range readings {
		if slices.ContainsFunc(r.records, func(s sampled) bool { return len(s.cells) > 1 }) {
			best.unused = cmp.Or(best.unused, r.delimiter)
		}
	}
	return best, nil
}

// readPreamble returns the first line after those that describe the file, and the delimiter that they declare, if any.
func (t *Table) readPreamble(ctx context.Context) (start int, delimiter byte, err error) {
	text := t.open(ctx)
	for s := (scanner{text: text}); ; {
		line, _, err := s.nextLine()
		if errors.Is(err, io.EOF) {
			return s.line, delimiter, nil
		} else if err != nil {
			return 0, 0, err
		}
		if match := sepLine.FindSubmatch(line); match != nil && match[1][0] != '"' {
			delimiter = match[1][0]
		} else if !typeLine.Match(line) && len(bytes.Trim(line, " "+delimiters)) > 0 {
			return s.line, delimiter, nil
		}
	}
}

// sample reads the records from line start with one delimiter, and looks for the header.
func (t *Table) sample(ctx context.Context, delimiter byte, start int) (*reading, error) {
	d := dialect{delimiter: delimiter, quoting: t.options.Quoting == nil || *t.options.Quoting, sheetWidth: t.sheetWidth}
	r, err := t.sampleAs(ctx, d, start)
	if err == nil && r.failure != nil && delimiter == '\t' && t.options.Quoting == nil {
		d.quoting = false // checkDelimited decides
		r, err = t.sampleAs(ctx, d, start)
	}
	if err == nil && len(r.records) > 0 && r.records[r.header].isSpaced() && delimiter != '\t' {
		d.spaced = true
		r, err = t.sampleAs(ctx, d, start)
	}
	return r, err
}

func (t *Table) sampleAs(ctx context.Context, d dialect, start int) (*reading, error) {
	text := t.open(ctx)
	r, s := &reading{dialect: d}, scanner{text: text}
	err := s.skipTo(start, func(int, []byte) {})
	for size, blank := 0, false; err == nil && len(r.records) < sampleRecords && (size < sampleBytes || len(r.records) < 3); {
		var next record
		if next, err = s.next(d); err != nil {
			r.tooWide = len(next.cells) == maxColumns
			break
		}
		if next.extent() > 0 {
			r.records = append(r.records, sampled{record: next, afterBlank: blank})
			for _, cell := range next.cells {
				size += max(16, len(cell))
			}
		}
		blank = next.extent() == 0
	}
	if _, inFile := errors.AsType[*lineError](err); inFile {
		r.failure = err
	} else if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	switch {
	case len(r.records) == 0:
		r.single = true
	case t.options.HeaderLine != 0:
		r.single = len(r.records[0].cells) == 1
	default:
		r.findHeader()
	}
	return r, nil
}

// choose returns the reading whose delimiter divides the file into columns, or nil if it has one column.
func (t *Table) choose(readings []*reading) (*reading, error) {
	if len(readings) == 1 {
		r := readings[0]
		if r.single && t.Format != XLSX && r.delimiter != '\t' && t.options.Delimiter != NoDelimiter && r.doubt == nil && len(r.records) > 0 {
			r.doubt = r.wrongDelimiter()
		}
		return r, nil
	}
	tabbed := slices.Contains([]string{".tsv", ".tab"}, strings.ToLower(filepath.Ext(t.options.Name)))
	tables := slices.DeleteFunc(slices.Clone(readings), func(r *reading) bool {
		return r.single || tabbed && r.delimiter != '\t' && r.isProse()
	})
	if len(tables) == 0 {
		return nil, nil
	}
	// The best has a certain header, the most rows that match it, and the fewest lines above it.
	rank := func(a, b *reading) int {
		return cmp.Or(cmp.Compare(b.score(), a.score()), cmp.Compare(a.records[a.header].line, b.records[b.header].line))
	}
	slices.SortStableFunc(tables, rank)
	best := tables[0]
	tied := slices.DeleteFunc(tables, func(r *reading) bool { return rank(r, best) != 0 })
	if at := slices.IndexFunc(tied, func(r *reading) bool { return r.delimiter == '\t' }); at >= 0 && tabbed {
		return tied[at], nil
	}
	// Punctuation within cells is no rival of a delimiter.
	if plain := slices.DeleteFunc(slices.Clone(tied), (*reading).isPunctuation); len(plain) > 0 {
		tied = plain
	}
	if len(tied) > 1 && tied[0].doubt == nil {
		a, b := tied[0], tied[1]
		return nil, errorAt(a.records[a.header].line, "both %s (%d columns) and %s (%d columns) could be the delimiter; use --delimiter",
			DelimiterName(a.delimiter), len(a.records[a.header].cells), DelimiterName(b.delimiter), len(b.records[b.header].cells))
	}
	return tied[0], nil
}

// wrongDelimiter returns an error if a delimiter that was asked for is not in the header, and another one is.
func (r *reading) wrongDelimiter() error {
	header := r.records[r.header]
	if at := strings.IndexAny(header.cells[0], delimiters); at >= 0 && !header.quoted {
		return errorAt(header.line, "the header has %s but no %s; use another --delimiter, or --delimiter none for one column",
			DelimiterName(header.cells[0][at]), DelimiterName(r.delimiter))
	}
	return nil
}

// fit returns the share of the records below the header that have its number of cells.
func (r *reading) fit() float64 {
	header, rows := r.records[r.header], r.records[r.header+1:]
	good, all := 0, len(rows)
	for _, row := range rows {
		if len(row.cells) >= header.extent() && row.extent() <= len(header.cells) {
			good++
		}
	}
	if r.failure != nil {
		all++
	}
	if all == 0 {
		return 1
	}
	return float64(good) / float64(all)
}

func (r *reading) score() float64 {
	if r.doubt != nil {
		return r.fit() / 2
	}
	return r.fit()
}

// isSpaced reports whether the record has several cells, and a space after every delimiter.
func (r *record) isSpaced() bool {
	return len(r.cells) > 1 && !slices.ContainsFunc(r.cells[1:], func(cell string) bool { return !strings.HasPrefix(cell, " ") })
}

// isProse reports whether a space follows the delimiter wherever it occurs from the header on.
func (r *reading) isProse() bool {
	return !slices.ContainsFunc(r.records[r.header:], func(s sampled) bool { return len(s.cells) > 1 && !s.isSpaced() })
}

// isPunctuation reports whether the delimiter occurs in the rows only before a space or, if it is a comma, between digits.
func (r *reading) isPunctuation() bool {
	for _, row := range r.records[min(r.header+1, len(r.records)-1):] {
		for i, cell := range row.cells[1:] {
			before := row.cells[i]
			around := before[max(0, len(before)-1):] + string(r.delimiter) + cell[:min(1, len(cell))]
			if !strings.HasPrefix(cell, " ") && !decimalComma.MatchString(around) {
				return false
			}
		}
	}
	return true
}

// DelimiterName returns a delimiter's name, in the plural.
func DelimiterName(delimiter byte) string {
	names := map[byte]string{',': "commas", ';': "semicolons", '\t': "tabs", '|': "vertical bars", ' ': "spaces", NoDelimiter: "nothing"}
	return cmp.Or(names[delimiter], fmt.Sprintf("%q", delimiter))
}
