// Package xlsx reads one sheet of an Excel workbook as text. Only the command may import it, since its library is large.
//
// parts.go checks a workbook before the library sees it, and formats.go decides how numbers and dates are written.
package xlsx

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/xuri/excelize/v2"

	"github.com/coppicehq/coppice/internal/util/human"
)

// Limits are in bytes, after decompression.
type Limits struct {
	Expanded int64 // of the workbook
	Row      int64
}

// inMemoryBytes is the size from which the library keeps a sheet, or the shared strings, in a temporary file.
const inMemoryBytes = 1 << 20

// Read passes each row of a sheet to visit, from row 1 and including empty ones, and returns notes for the user. If sheet
// is empty, only one visible sheet may have cells.
func Read(ctx context.Context, data []byte, sheet string, limits Limits, visit func(cells []string) error) (notes []string, err error) {
	c := &checker{limits: limits}
	if data, err = c.extract(ctx, data); err != nil {
		return nil, fmt.Errorf("%w; save or export it as CSV", err)
	}
	dir, err := os.MkdirTemp("", "coppice-xlsx-")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	book, err := excelize.OpenReader(bytes.NewReader(data), excelize.Options{TmpDir: dir, UnzipXMLSizeLimit: inMemoryBytes})
	if err != nil {
		return nil, fmt.Errorf("the workbook is damaged: %w", err)
	}
	defer func() { err = errors.Join(err, book.Close()) }()
	if err := normalizeFormats(book); err != nil {
		return nil, fmt.Errorf("the workbook's styles are damaged: %w", err)
	}
	if sheet, err = chooseSheet(ctx, book, sheet); err != nil {
		return nil, err
	}
	hidden, err := readRows(ctx, book, sheet, visit)
	if n := len(book.GetSheetList()); n > 1 {
		notes = append(notes, fmt.Sprintf("read only the sheet %q, of %d", sheet, n))
	}
	if hidden > 0 {
		notes = append(notes, "included "+human.Plural(hidden, "hidden or filtered row"))
	}
	if c.uncomputed {
		notes = append(notes, "formulas that were saved without their values are empty; a spreadsheet program saves the values")
	}
	return notes, err
}

func chooseSheet(ctx context.Context, book *excelize.File, wanted string) (string, error) {
	names := book.GetSheetList()
	switch at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) }); {
	case len(names) == 0:
		return "", errors.New("the workbook has no sheets")
	case at >= 0:
		return names[at], nil
	case wanted != "":
		return "", fmt.Errorf("--sheet: there is no sheet %q; the sheets are %q", wanted, names)
	}
	var filled []string
	errFilled := errors.New("the sheet has a cell")
	for _, name := range names {
		if visible, _ := book.GetSheetVisible(name); !visible { // the name is the workbook's own
			continue
		}
		_, err := readRows(ctx, book, name, func(cells []string) error {
			if len(cells) > 0 {
				return errFilled
			}
			return nil
		})
		if errors.Is(err, errFilled) {
			filled = append(filled, name)
		} else if err != nil {
			return "", err
		}
	}
	if len(filled) > 1 {
		return "", fmt.Errorf("the workbook has the sheets %q; choose one with --sheet", filled)
	}
	return slices.Concat(filled, names)[0], nil
}

// readRows returns how many of the rows with cells are hidden.
func readRows(ctx context.Context, book *excelize.File, sheet string, visit func([]string) error) (hidden int, err error) {
	rows, err := book.Rows(sheet)
	if err != nil {
		return 0, err
	}
	defer func() { _ = rows.Close() }() // it only reads
	for rows.Next() && ctx.Err() == nil {
		cells, err := rows.Columns()
		if err == nil {
			err = visit(cells)
		}
		if err != nil {
			return 0, err
		}
		if len(cells) > 0 && rows.GetRowOpts().Hidden {
			hidden++
		}
	}
	return hidden, errors.Join(rows.Error(), ctx.Err())
}
