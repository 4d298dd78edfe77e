package jobcmd

import (
	"encoding/csv"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/internal/input/charset"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// eachFlags are the flags of "tree insert --each".
type eachFlags struct {
	files         []string
	child, parent jobFlags
	whole         jobFlags // the parent's options that concern the whole tree, which have no prefix

	args, parentArgs string
	open             time.Duration
	newTree          bool

	format, delimiter, encoding, quotes, columns, key, share, sheet string
	headerRow, expectRows                                           int
	padRows, lines, null, allowEmpty                                bool

	names []string // of all these flags
}

func (f *eachFlags) declare(cmd *cobra.Command) {
	flags := cmd.Flags()
	app.Repeatable(cmd, &f.files, "each", "file", `insert a child for each row of this file, or of "-"`)
	flags.StringVar(&f.key, "key", "", "column with each child's key (default: the row's number)")
	flags.BoolVar(&f.newTree, "new", false, "insert a new tree even if these rows were inserted before")
	flags.IntVar(&f.expectRows, "expect-rows", 0, "insert nothing unless there are this many rows")
	flags.BoolVar(&f.allowEmpty, "allow-empty", false, "insert a parent without children if there are no rows")
	flags.DurationVar(&f.open, "open", 0, "how long an interrupted import can be continued (default 24h)")

	f.child.declare(cmd, "", ofChild)
	flags.StringVar(&f.args, "args", "", "fields to add to every row, as JSON, @FILE or @-")
	flags.StringVar(&f.share, "share-column", "", "column with each child's share of a fair queue")
	f.parent.declare(cmd, "parent-", ofParent)
	flags.StringVar(&f.parentArgs, "parent-args", "", "args as JSON, @FILE or @- (default {})")
	f.whole.declareOptions(cmd, ofTree)
	flags.Lookup("kind").Usage = "kind of the children"
	flags.Lookup("parent-queue").Usage = "queue (default: that of the children)"

	flags.StringVar(&f.format, "format", "", "csv, tsv, json, jsonl or xlsx")
	flags.BoolVar(&f.lines, "lines", false, `every line is a row, with the args {"line": TEXT}`)
	flags.BoolVar(&f.null, "null", false, "like --lines, but NUL ends a line, as from find -print0")
	flags.StringVar(&f.sheet, "sheet", "", "name of the sheet, if a workbook has several")
	flags.StringVar(&f.delimiter, "delimiter", "", `one character, "tab", or "none" for one column`)
	flags.StringVar(&f.encoding, "encoding", "", "encoding of a file without a byte order mark, e.g. windows-1252")
	flags.StringVar(&f.quotes, "quotes", "", `"double" if quotes enclose cells, "none" if they are text`)
	flags.IntVar(&f.headerRow, "header-row", 0, "line of the header, from 1; 0 if there is none")
	flags.StringVar(&f.columns, "columns", "", "column names, with commas; needs --header-row or --lines")
	flags.BoolVar(&f.padRows, "pad-rows", false, "take cells that are missing at a row's end as empty")

	flags.VisitAll(func(flag *pflag.Flag) {
		f.names = append(f.names, flag.Name)
		app.GroupFlags(flags, app.ParentGroup, flag.Name)
	})
	app.GroupFlags(flags, app.ImportGroup, "each", "kind", "parent-kind", "key", "new", "open", "expect-rows", "allow-empty")
	app.GroupFlags(flags, app.ChildGroup, "args", "share-column")
	for _, o := range f.child.options {
		app.GroupFlags(flags, app.ChildGroup, o.name)
	}
	app.GroupFlags(flags, app.FormatGroup, "format", "lines", "null", "sheet", "delimiter", "encoding", "quotes", "header-row", "columns", "pad-rows")
}

// operands requires either a FILE or --each, and refuses the flags of --each without it.
func (f *eachFlags) operands(cmd *cobra.Command, args []string) error {
	switch {
	case len(f.files) > 1, len(f.files) == 1 && len(args) > 0:
		return app.Usage(cmd, "unexpected argument %q: --each reads one file", slices.Concat(f.files, args)[1])
	case len(f.files) == 1:
		return nil
	}
	if at := slices.IndexFunc(f.names, cmd.Flags().Changed); at >= 0 {
		return app.Usage(cmd, "--%s needs --each FILE; in a JSON or YAML file, options are fields", f.names[at])
	}
	return app.Operands("FILE")(cmd, args)
}

// jobs returns the parent, and the child without its row.
func (f *eachFlags) jobs(cmd *cobra.Command) (parent, child *treedoc.Job, err error) {
	if child, err = f.child.job(cmd); err != nil {
		return nil, nil, err
	}
	if _, err := child.Plan(); err != nil {
		return nil, nil, f.child.usage(cmd, err)
	}
	if parent, err = f.parent.job(cmd); err != nil {
		return nil, nil, err
	}
	if parent.Children = []*treedoc.Job{}; parent.Queue == nil {
		parent.Queue = child.Queue
	}
	if cmd.Flags().Changed("parent-args") {
		if parent.Args, err = app.ReadJSONFlag(cmd, "parent-args", f.parentArgs, tree.MaxArgsBytes); err != nil {
			return nil, nil, err
		}
	}
	if _, err := parent.Plan(); err != nil {
		return nil, nil, f.parent.usage(cmd, err)
	}
	if err := f.whole.applyOptions(cmd, parent); err != nil {
		return nil, nil, err
	}
	if _, err := parent.Plan(); err != nil {
		return nil, nil, f.whole.usage(cmd, err)
	}
	if cmd.Flags().Changed("open") && (f.open <= 0 || f.open > tree.MaxDuration) {
		return nil, nil, app.Usage(cmd, "invalid --open %v: it must be more than 0 and at most 3650d", f.open)
	}
	return parent, child, nil
}

// tableOptions returns how the file is to be read.
func (f *eachFlags) tableOptions(cmd *cobra.Command) (o tabular.Options, err error) {
	given := cmd.Flags().Changed
	for _, name := range []string{"each", "key", "share-column", "format", "delimiter", "encoding", "quotes", "columns", "sheet"} {
		if given(name) && cmd.Flags().Lookup(name).Value.String() == "" {
			return o, app.Usage(cmd, "--%s is empty (is a shell variable unset?)", name)
		}
	}
	o = tabular.Options{Name: f.files[0], Key: f.key, PadRows: f.padRows, HeaderLine: f.headerRow, Encoding: f.encoding, Sheet: f.sheet}
	o.Share = f.share
	o.AllowEmpty = f.allowEmpty || given("expect-rows") // which is then checked
	switch o.Format = strings.ToLower(f.format); o.Format {
	case "", tabular.CSV, tabular.TSV, tabular.JSONL, tabular.XLSX:
	case "ndjson", "jsonlines", "json":
		o.Format = tabular.JSONL
	default:
		return o, app.Usage(cmd, "invalid --format %q: expected csv, tsv, json, jsonl or xlsx", f.format)
	}
	switch strings.ToLower(f.quotes) {
	case "":
	case "double", `"`:
		o.Quoting = new(true)
	case "none":
		o.Quoting = new(false)
	default:
		return o, app.Usage(cmd, "invalid --quotes %q: expected double or none", f.quotes)
	}
	if o.Delimiter, err = parseDelimiter(f.delimiter); err != nil {
		return o, app.Usage(cmd, "invalid --delimiter %q: %v", f.delimiter, err)
	}
	if given("encoding") {
		if _, _, err := charset.Lookup(f.encoding); err != nil {
			return o, app.Usage(cmd, "--encoding: %v", err)
		}
	}
	if given("columns") {
		if o.Columns, err = csv.NewReader(strings.NewReader(f.columns)).Read(); err != nil {
			return o, app.Usage(cmd, "invalid --columns %q: expected names with commas between them", f.columns)
		}
	}
	switch {
	case f.lines || f.null:
		if o.Format, err = f.listFormat(cmd, o.Columns); err != nil {
			return o, err
		}
	case f.headerRow < 0:
		return o, app.Usage(cmd, "invalid --header-row %d: expected a line number, or 0 for no header", f.headerRow)
	case given("columns") && !given("header-row"):
		return o, app.Usage(cmd, "--columns needs --header-row: 0 if the file has no header, or the line of the one to replace")
	case given("header-row") && f.headerRow == 0 && !given("columns"):
		return o, app.Usage(cmd, "--header-row 0 means that there is no header, so --columns must name the columns; the first line is 1")
	case given("header-row") && f.headerRow == 0:
		o.HeaderLine = tabular.NoHeader
	}
	if given("args") {
		o.Extra, err = app.ReadJSONFlag(cmd, "args", f.args, tree.MaxArgsBytes)
	}
	return o, err
}

// listFormat returns the format of --lines or --null, and refuses the flags of tables.
func (f *eachFlags) listFormat(cmd *cobra.Command, columns []string) (string, error) {
	format := tabular.Lines
	if f.null {
		format = tabular.Null
	}
	for _, name := range []string{"format", "sheet", "delimiter", "quotes", "header-row", "pad-rows"} {
		if cmd.Flags().Changed(name) {
			return "", app.Usage(cmd, "--%s takes every line as it is, so --%s does not apply", format, name)
		}
	}
	if len(columns) > 1 {
		return "", app.Usage(cmd, "with --%s a row has one field, so --columns takes one name", format)
	}
	return format, nil
}

// parseDelimiter returns 0 for the empty text.
func parseDelimiter(text string) (byte, error) {
	named := map[string]byte{
		"": 0, "tab": '\t', `\t`: '\t', "`t": '\t', "comma": ',', "semicolon": ';', "pipe": '|', "space": ' ', "none": tabular.NoDelimiter,
	}
	if delimiter, ok := named[strings.ToLower(text)]; ok {
		return delimiter, nil
	}
	if c := rune(text[0]); len(text) > 1 || c > unicode.MaxASCII || unicode.IsLetter(c) || strings.ContainsRune("\"\r\n\x00", c) {
		return 0, errors.New(`expected one ASCII character other than a letter or a quote, "tab" or "none"`)
	}
	return text[0], nil
}
