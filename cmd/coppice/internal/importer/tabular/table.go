// Package tabular reads the rows of CSV, TSV, JSON, workbooks and plain lists as the args of jobs.
//
// [Check] finds a file's format and validates all of it, and [Table.Rows] then reads it again. Both use constant memory.
// What is ambiguous is refused, with the line and the flag of "coppice tree insert" that decides it.
//
// source.go makes input repeatable, format.go recognizes it, and sheet.go turns a workbook into delimited text. scan.go splits
// such text into records; layout.go, comments.go, header.go and list.go find its delimiter and header; and delimited.go turns
// records into rows. jsonl.go, array.go and lines.go read the other formats, keys.go finds repeated keys, and extra.go adds
// the fields that all rows share.
package tabular

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strconv"

	"golang.org/x/text/encoding"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// The formats.
const (
	CSV   = "csv"
	TSV   = "tsv"
	JSONL = "jsonl"
	JSON  = "json" // an array of objects
	XLSX  = "xlsx"
	Lines = "lines" // each line is a row of one cell
	Null  = "null"  // the same, but NUL bytes end the lines
)

// Special values of [Options].
const (
	NoDelimiter = '\n' // the file has one column
	NoHeader    = -1   // the first line is a row
)

// PreviewRows is the number of rows in [Table.First].
const PreviewRows = 5

// Options override what is found from a file's name and content. A zero field overrides nothing.
type Options struct {
	Name       string   // of the file; only its extension is used
	Format     string   // one of the formats; JSONL also stands for JSON
	Sheet      string   // of a workbook
	AllowEmpty bool     // there may be no rows
	Encoding   string   // a name that charset.Lookup accepts
	Delimiter  byte     // an ASCII character, or NoDelimiter
	Quoting    *bool    // whether double quotes enclose cells
	HeaderLine int      // counted from 1, or NoHeader
	Columns    []string // replaces the header's names; requires HeaderLine, Lines or Null
	PadRows    bool     // cells that are missing at the end of a row are empty
	Key        string   // the column whose values are the rows' keys, instead of their numbers
	Share      string   // the column whose values are the rows' shares

	Uses func(column string) bool // whether the caller refers to a column by that name, which shows that it is one

	Extra json.RawMessage // an object whose fields are added to every row
}

// Row is one row of data.
type Row struct {
	Line int             // where it begins, from 1
	Key  string          // its number from 1, or its value in the key column
	Args json.RawMessage // an object, within the limits of a job's args

	Share string // its value in the share column; empty without one
}

// Table describes a valid file.
type Table struct {
	Format     string
	Encoding   string
	Delimiter  byte     // zero for JSON and lists
	HeaderLine int      // zero if there is no header
	Columns    []string // for JSON, the fields of the first row
	Count      int      // of rows
	First      []Row    // up to PreviewRows
	Notes      []string // what was skipped or assumed, for the user
	// Digest identifies the rows, their keys and their shares, in order. It is the same in any format and encoding.
	Digest [sha256.Size]byte

	source     *Source
	options    Options
	charset    encoding.Encoding // of the options; nil: UTF-8
	layout     layout
	extra      extra
	sheetWidth int // the columns of a workbook's sheet
}

// lineError is a problem in a file.
type lineError struct {
	line int
	text string
}

func (e *lineError) Error() string { return fmt.Sprintf("line %d: %s", e.line, e.text) }

func errorAt(line int, format string, args ...any) error {
	return &lineError{line, fmt.Sprintf(format, args...)}
}

// quote shows a part of a file in a message.
func quote(text string) string { return strconv.Quote(clip.String(text, 60)) }

const allowEmptyHint = "for a parent without children, use --allow-empty"

var errEmpty = errors.New("the input is empty; " + allowEmptyHint)

// Check reads the whole source, and returns an error unless every row can be the args of a job.
func Check(ctx context.Context, source *Source, o Options) (*Table, error) {
	t := &Table{Columns: []string{}, source: source, options: o}
	if err := t.findFormat(ctx); err != nil {
		return nil, err
	}
	var err error
	if t.extra, err = newExtra(o.Extra); err != nil {
		return nil, err
	}
	switch t.Format {
	case JSONL, JSON:
		t, err = t.checkJSON(ctx)
	case Lines, Null:
		t, err = t.checkLines(ctx)
	default:
		t, err = t.checkDelimited(ctx)
	}
	if err == nil && t.Count == 0 && !o.AllowEmpty {
		err = errEmpty
	}
	if err == nil && o.Key != "" {
		err = t.checkKeys(ctx, maxKeyHashes)
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Rows reads the rows again. If the file has changed since [Check], it yields [ErrChanged] before any row that differs.
func (t *Table) Rows(ctx context.Context) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		if t.Count == 0 {
			return
		}
		if _, err := t.read(ctx, func(row Row) bool { return yield(row, nil) }); err != nil {
			yield(Row{}, err)
		}
	}
}

// pass is what one reading of a file saw besides its rows.
type pass struct {
	rows       int
	blank      int    // blank rows between others
	footer     string // a note about the last line
	quoted     bool   // a cell was in quotes
	strayQuote bool   // a cell that was not in quotes contained one
	multiline  int    // the first line on which a cell with a line break begins
}

// read passes each row to visit, until that returns false.
func (t *Table) read(ctx context.Context, visit func(Row) bool) (p pass, err error) {
	text := t.open(ctx)
	emit := func(row Row) (bool, error) {
		p.rows++
		row.Args = t.extra.addTo(row.Args)
		if len(row.Args) > tree.MaxArgsBytes {
			return false, errorAt(row.Line, "the row has %s bytes as JSON, and the limit for a job's args is %s",
				human.Count(len(row.Args)), human.Count(tree.MaxArgsBytes))
		}
		if t.options.Key == "" {
			row.Key = strconv.Itoa(p.rows)
		} else if err := validate.Key(row.Key); err != nil {
			return false, errorAt(row.Line, "the key in column %s %v; choose another --key, or omit it to number the rows",
				quote(t.options.Key), err)
		}
		if err := row.readShare(t.options.Share); err != nil {
			return false, err
		}
		return visit(row), nil
	}
	switch t.Format {
	case JSONL:
		err = t.readJSONL(&scanner{text: text}, emit)
	case JSON:
		err = t.readArray(text, emit)
	case Lines, Null:
		err = t.readLines(&scanner{text: text, null: t.Format == Null}, &p, emit)
	default:
		err = t.readDelimited(&scanner{text: text}, &p, emit)
	}
	return p, err
}

// count returns a copy of the table with what a complete reading finds.
func (t *Table) count(ctx context.Context) (*Table, pass, error) {
	counted, digest := *t, sha256.New()
	p, err := t.read(ctx, func(row Row) bool {
		if len(counted.First) < PreviewRows {
			counted.First = append(counted.First, row)
		}
		digest.Write([]byte(row.Key + "\x00" + row.Share))
		digest.Write(row.Args)
		return true
	})
	counted.Count, counted.Digest = p.rows, [sha256.Size]byte(digest.Sum(nil))
	return &counted, p, err
}

// open returns the text from its beginning.
func (t *Table) open(ctx context.Context) *bufio.Reader {
	return bufio.NewReaderSize(input.Decode(t.source.reader(ctx), t.charset), 64<<10)
}
