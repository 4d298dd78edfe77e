package tabular

import (
	"bytes"
	"context"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Any text can be read as one column, with its first line as the header. This file finds what only looks like that.

var (
	// nestedFile matches a file with its directory.
	nestedFile = regexp.MustCompile(`\S[/\\].*\.\w{1,10}$`)
	// qualifiedName splits a name such as user.email.
	qualifiedName = regexp.MustCompile(`^\w*[./](\w+)$`)
	// serialNumber matches an identifier such as A1001, which a list may have above others that are only digits.
	serialNumber = regexp.MustCompile(`^[A-Za-z]{1,3}-?\d{3,}$`)
	identifier   = regexp.MustCompile(`^[A-Za-z_][\w.]*$`)
	// pathPattern matches a header that describes the paths below it, such as owner/repo.
	pathPattern = regexp.MustCompile(`(?i)^(owner|org|organi[sz]ation|user(name)?|namespace|group)/(repo(sitory)?|image|package|project)$`)
)

// requireHeaderOfOneColumn returns an error unless something shows that the first line of a single column is not one of its rows.
func (r *reading) requireHeaderOfOneColumn(o Options, format string) error {
	header := r.records[r.header]
	name := header.first()
	isNamed := name == o.Key || name == o.Share || o.Uses != nil && o.Uses(name)
	rows := r.records[r.header+1:]
	isUsual := pathPattern.MatchString(name) || commonName.MatchString(qualifiedName.ReplaceAllString(name, "$1"))
	// find prints a directory above its files.
	isDirectory := slices.ContainsFunc(rows, func(row sampled) bool { return strings.HasPrefix(row.first(), name+"/") })
	isEvident := isUsual && !mayListTables(name, rows) || r.standsOut(r.header) && !serialNumber.MatchString(name)
	if isNamed || isEvident && !isDirectory {
		return nil
	}
	asRow := "--lines"
	if format == XLSX {
		asRow = "--header-row 0 --columns NAME"
	}
	return errorAt(header.line, "%s could be the header, or the first row; if it is the header, use --header-row %d, and if it is a row, %s",
		header.show(r.delimiter), header.line, asRow)
}

// mayListTables reports whether a usual name of a column may as well be the first of a list of tables or fields. That is so if only
// identifiers follow, and it is a plural, as in users and orders, or another usual name follows, as in customer and region.
func mayListTables(name string, rows []sampled) bool {
	if slices.ContainsFunc(rows, func(row sampled) bool { return !identifier.MatchString(row.first()) }) {
		return false
	}
	singular, isPlural := strings.CutSuffix(qualifiedName.ReplaceAllString(name, "$1"), "s")
	isOtherName := func(row sampled) bool { return row.first() != name && row.hasCommonName() }
	return len(rows) > 0 && isPlural && commonName.MatchString(singular) || slices.ContainsFunc(rows, isOtherName)
}

// refuseLateTable returns an error if a file that was taken for one column ends in a table, below more lines than are searched
// for a header.
func (t *Table) refuseLateTable(ctx context.Context, start int) error {
	text := t.open(ctx)
	var runs [len(delimiters)]struct{ from, lines int } // the last lines, which have the delimiter
	for s := (scanner{text: text}); ; {
		line, _, err := s.nextLine()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		for i := range runs {
			run, delimiter := &runs[i], delimiters[i:i+1]
			switch {
			case len(bytes.TrimSpace(line)) == 0:
			case !bytes.Contains(line, []byte(delimiter)):
				run.lines = 0
			case run.lines > 0:
				run.lines++
			case !bytes.Contains(line, []byte(delimiter+" ")) && !isValue(string(line)):
				run.from, run.lines = s.line, 1
			}
		}
	}
	for _, run := range runs {
		if run.lines > 1 && run.from > start+maxTitleLines {
			return errorAt(run.from, "this could be the header of a table below notes; use --header-row %d, or --delimiter none for one column",
				run.from)
		}
	}
	return nil
}
