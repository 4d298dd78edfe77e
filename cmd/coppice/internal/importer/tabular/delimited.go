package tabular

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
)

// maxNotedLines is how many skipped lines are quoted.
const maxNotedLines = 10

var (
	rowCount = regexp.MustCompile(`^\((\d+) rows?\)$`) // psql's last line
	total    = regexp.MustCompile(`(?i)^(?:(?:grand )?totals?|sum|summe|gesamt):?$`)
	rule     = regexp.MustCompile(`^[ |:]*-{2,}(?:[ |:+]+-+)*[ |:]*$`) // below the header of a table drawn in text
)

// checkDelimited finds the layout of a CSV or TSV file, and reads all of it.
func (t *Table) checkDelimited(ctx context.Context) (_ *Table, err error) {
	t.Format = cmp.Or(t.Format, CSV)
	if t.layout, err = t.findLayout(ctx); errors.Is(err, errEmpty) {
		t.Digest = sha256.Sum256(nil)
		return t, nil
	} else if err != nil {
		return nil, err
	}
	t.Delimiter = t.layout.delimiter
	switch {
	case t.Format == XLSX:
	case t.Delimiter == '\t':
		t.Format = TSV
	default:
		t.Format = CSV
	}
	checked, p, err := t.count(ctx)
	if t.Format == TSV && t.options.Quoting == nil && t.layout.quoting {
		checked, p, err = t.reconsiderQuotes(ctx, checked, p, err)
	}
	if err == nil {
		err = checked.describe(ctx, p)
	}
	switch {
	case err != nil || checked.Count > 0:
	case !t.options.AllowEmpty:
		err = errorAt(t.layout.start, "the header has no rows below it; if this line is a row, use %s; %s",
			t.layout.noHeaderFlags(), allowEmptyHint)
	case t.layout.assumed && slices.ContainsFunc(checked.Columns, func(name string) bool { return isValue(name) && !isYear(name) }):
		err = errorAt(t.layout.start, "the only line looks like data; if it is the header, use --header-row %d, and otherwise %s",
			t.layout.start, t.layout.noHeaderFlags())
	}
	return checked, err
}

// reconsiderQuotes decides whether a TSV file uses quotes, as spreadsheets do and most other programs do not. The
// arguments are the results of reading it with quotes.
func (t *Table) reconsiderQuotes(ctx context.Context, quoted *Table, p pass, failure error) (*Table, pass, error) {
	if failure == nil && (!p.quoted || !p.strayQuote && p.multiline == 0) {
		return quoted, p, nil
	}
	other := *t
	other.layout.quoting = false
	literal, literalPass, err := other.count(ctx)
	switch {
	case err != nil:
		return quoted, p, failure
	case failure == nil && p.multiline > 0:
		return nil, p, errorAt(p.multiline,
			"a quote could begin a cell of several lines, or be plain text; use --quotes double or --quotes none")
	case t.quotesHeader(ctx):
		return quoted, p, failure
	}
	return literal, literalPass, nil
}

func (t *Table) quotesHeader(ctx context.Context) bool {
	r, err := t.sampleAs(ctx, t.layout.dialect, t.layout.start)
	return err == nil && len(r.records) > 0 && r.records[0].quoted
}

// describe sets the columns and the notes.
func (t *Table) describe(ctx context.Context, p pass) error {
	text := t.open(ctx)
	s, skipped := &scanner{text: text}, 0
	err := s.skipTo(t.layout.start, func(line int, text []byte) {
		if bare := bytes.Trim(text, ` "`+delimiters); len(bare) > 0 {
			if text = bytes.Trim(text, " "+delimiters); !bytes.Contains(bare, []byte(`"`)) {
				text = bare
			}
			if skipped++; skipped <= maxNotedLines {
				t.Notes = append(t.Notes, fmt.Sprintf("skipped line %d, above the header: %s", line, quote(withLineBreaks(string(text)))))
			}
		}
	})
	if err != nil {
		return err
	}
	if skipped > maxNotedLines {
		t.Notes = append(t.Notes, fmt.Sprintf("skipped %s above the header", human.Plural(skipped-maxNotedLines, "more line")))
	}
	c, err := t.readHeader(s)
	if err != nil {
		return err
	}
	t.HeaderLine, t.Columns = c.header.line, c.named()
	if t.layout.assumed {
		t.Notes = append(t.Notes, fmt.Sprintf("line %d is taken as the header: %s; if it is a row, use %s",
			c.header.line, c.header.show(t.Delimiter), t.layout.noHeaderFlags()))
	}
	if t.layout.spaced && len(t.First) > 0 && bytes.Contains(t.First[0].Args, []byte(`":" `)) {
		t.Notes = append(t.Notes, fmt.Sprintf("the spaces after %s are part of the cells", DelimiterName(t.Delimiter)))
	}
	if t.layout.rowLabels {
		t.Notes = append(t.Notes, fmt.Sprintf(`the first column has no name, so its field is ""; `+
			"to name it, use --header-row %d --columns NAME,...", c.header.line))
	}
	if p.blank > 0 {
		t.Notes = append(t.Notes, "skipped "+human.Plural(p.blank, "blank row"))
	}
	t.Notes = slices.DeleteFunc(append(t.Notes, p.footer, t.layout.note), isBlank)
	return nil
}

// columns maps cells to the fields of args.
type columns struct {
	header record
	names  []string
	fields [][]byte // the JSON before each value; nil if the column has no name of its own
	needed int      // cells up to the last named column
	key    int      // the index of the key column, or -1
}

func (c *columns) named() (names []string) {
	for i, name := range c.names {
		if c.fields[i] != nil {
			names = append(names, name)
		}
	}
	return names
}

// readHeader reads the header, if the file has one.
func (t *Table) readHeader(s *scanner) (c columns, err error) {
	if t.options.HeaderLine != NoHeader {
		if c.header, err = s.next(t.layout.dialect); err != nil {
			return c, err
		}
	}
	names := c.header.cells
	if t.options.Columns != nil {
		names = t.options.Columns
	}
	seen := map[string]bool{"": !t.layout.rowLabels}
	for i, name := range names {
		name = trimName(name)
		var field []byte
		if !seen[name] {
			field, c.needed = append(appendString(nil, name), ':'), i+1
		}
		seen[name] = true
		c.names, c.fields = append(c.names, name), append(c.fields, field)
	}
	if err := t.extra.check(c.named()); err != nil {
		return c, err
	}
	if c.key = -1; t.options.Key != "" {
		if c.key = slices.Index(c.names, trimName(t.options.Key)); c.key < 0 || c.fields[c.key] == nil {
			return c, noColumn("--key", t.options.Key, c.named())
		}
	}
	return c, nil
}

func trimName(name string) string { return strings.TrimSpace(strings.Trim(name, "\ufeff\u200b")) }

func noColumn(flag, key string, names []string) error {
	if nearest := input.Nearest(key, names); nearest != "" {
		return fmt.Errorf("%s: there is no column %s; did you mean %s?", flag, quote(key), quote(nearest))
	}
	return fmt.Errorf("%s: there is no column %s; the columns are %s", flag, quote(key), human.OneLine(strings.Join(names, ", "), 300))
}

// readDelimited reads the rows of a CSV or TSV file.
func (t *Table) readDelimited(s *scanner, p *pass, emit func(Row) (bool, error)) error {
	if err := s.skipTo(t.layout.start, func(int, []byte) {}); err != nil {
		return err
	}
	c, err := t.readHeader(s)
	if err != nil {
		return err
	}
	p.quoted = c.header.quoted
	var footer *record // held back until it is known to be the last
	var last record
	add := func(r *record) (bool, error) {
		last = *r
		row, err := t.row(&c, r, p.rows == 0)
		if err != nil {
			return false, err
		}
		return emit(row)
	}
	for blank := 0; ; {
		r, err := s.next(t.layout.dialect)
		switch {
		case errors.Is(err, io.EOF) && footer != nil:
			p.footer = fmt.Sprintf("skipped line %d, the count of rows: %s", footer.line, footer.show(t.Delimiter))
			return nil
		case errors.Is(err, io.EOF):
			if p.rows > 1 && c.needed > 1 && total.MatchString(last.first()) {
				p.footer = fmt.Sprintf("line %d looks like a total, and is a row like any other: %s", last.line, last.show(t.Delimiter))
			}
			return nil
		case err != nil:
			return err
		case r.extent() == 0:
			blank++
			continue
		}
		p.blank, blank = p.blank+blank, 0
		p.quoted, p.strayQuote = p.quoted || r.quoted, p.strayQuote || r.strayQuote
		if r.multiline && p.multiline == 0 {
			p.multiline = r.line
		}
		if footer != nil {
			if more, err := add(footer); !more {
				return err
			}
		}
		if footer = nil; isRowCount(&r, p.rows+p.blank) {
			footer = new(r)
		} else if more, err := add(&r); !more {
			return err
		}
	}
}

func isRowCount(r *record, rows int) bool {
	if len(r.cells) != 1 || r.quoted || !strings.HasPrefix(r.cells[0], "(") {
		return false
	}
	match := rowCount.FindStringSubmatch(r.cells[0])
	return match != nil && match[1] == strconv.Itoa(rows)
}

// row converts a record that is not blank.
func (t *Table) row(c *columns, r *record, first bool) (Row, error) {
	if err := t.checkRecord(c, r, first); err != nil {
		return Row{}, err
	}
	row, size := Row{Line: r.line}, 2
	for i, cell := range r.cells[:min(len(r.cells), c.needed)] {
		size += len(c.fields[i]) + len(cell) + len(`"",`)
	}
	row.Args = append(make([]byte, 0, size), '{')
	for i, field := range c.fields {
		cell := ""
		if i < len(r.cells) {
			cell = r.cells[i]
		}
		if field != nil {
			row.Args = append(appendString(append(row.Args, field...), cell), ',')
		}
		if i == c.key {
			row.Key = cell
		}
	}
	row.Args[len(row.Args)-1] = '}'
	return row, nil
}

// checkRecord returns an error unless each cell of a record has a name, and each name a cell.
func (t *Table) checkRecord(c *columns, r *record, first bool) error {
	expected := func() string {
		if t.options.Columns != nil {
			return "--columns has " + human.Count(len(c.names))
		}
		return fmt.Sprintf("the header on line %d has %s", c.header.line, human.Count(len(c.names)))
	}
	guessed := t.options.HeaderLine == 0
	switch {
	case first && guessed && !r.quoted && isRule(r, t.Delimiter):
		return errorAt(r.line, "the input is a table drawn in text; write it as CSV (psql --csv, Export-Csv), "+
			"or use --header-row %d if this line is a row", c.header.line)
	case r.extent() > len(c.names):
		return errorAt(r.line, "the row has %s, but %s; put cells that contain %s in quotes, or check --delimiter and --header-row",
			human.Plural(r.extent(), "cell"), expected(), DelimiterName(t.Delimiter))
	case len(r.cells) < c.needed && !t.options.PadRows:
		return errorAt(r.line, "the row has %s, but %s; if the missing cells are empty, use --pad-rows, or else check --delimiter "+
			"and --header-row", human.Plural(len(r.cells), "cell"), expected())
	case guessed && c.needed > 1 && repeatsHeader(c, r):
		return errorAt(r.line, "the header is repeated; remove the line, or use --header-row %d if it is a row", c.header.line)
	}
	for i, cell := range r.cells[:r.extent()] {
		if c.fields[i] != nil || isBlank(cell) {
			continue
		}
		problem := "has no name"
		if c.names[i] != "" {
			problem = fmt.Sprintf("has the same name as column %d, %s", slices.Index(c.names, c.names[i])+1, quote(c.names[i]))
		}
		return errorAt(t.layout.start, "column %d %s, and has data on line %d; rename it, or name all columns with --header-row %d "+
			"--columns NAME,...", i+1, problem, r.line, c.header.line)
	}
	return nil
}

func isRule(r *record, delimiter byte) bool {
	line := strings.Join(r.cells, string(delimiter))
	return rule.MatchString(line) && strings.Count(line, "-") > 3
}

func repeatsHeader(c *columns, r *record) bool {
	return len(r.cells) >= c.needed && slices.EqualFunc(r.cells[:c.needed], c.names[:c.needed], func(cell, name string) bool {
		return trimName(cell) == name
	})
}

// appendString appends text as json.Marshal encodes it, which is how args are stored and measured.
func appendString(to []byte, text string) []byte {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			encoded, _ := json.Marshal(text) // a string always encodes
			return append(to, encoded...)
		}
	}
	return append(append(append(to, '"'), text...), '"')
}
