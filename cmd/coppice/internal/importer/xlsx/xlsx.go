// Package xlsx reads the values of one sheet of an Excel workbook (ECMA-376) as text.
//
// parts.go reads the archive within limits, workbook.go its sheets and styles, strings.go its texts, and rows.go the cells.
// formats.go and numbers.go decide how a number is written.
package xlsx

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/util/human"
)

// Limits are in bytes, after decompression.
type Limits struct {
	Expanded int64 // of the workbook
	Row      int64
}

// Read passes each row of a sheet to visit, from row 1 and including empty ones, and returns notes for the user. If name
// is empty, only one visible sheet may have cells.
func Read(ctx context.Context, data []byte, name string, limits Limits, visit func(cells []string) error) (notes []string, err error) {
	book := &workbook{}
	defer func() { err = errors.Join(err, book.strings.close()) }()
	if err := book.open(ctx, data, limits); err != nil {
		return nil, fmt.Errorf("%w; save or export it as CSV", err)
	}
	chosen, err := book.chooseSheet(ctx, name)
	if err != nil {
		return nil, err
	}
	found, err := book.readRows(ctx, chosen, visit)
	if n := len(book.sheets); n > 1 {
		notes = append(notes, fmt.Sprintf("read only the sheet %q, of %d", chosen.name, n))
	}
	if chosen.hidden {
		notes = append(notes, fmt.Sprintf("the sheet %q is hidden, so a spreadsheet program does not show these rows", chosen.name))
	}
	if found.hidden > 0 {
		notes = append(notes, "included "+human.Plural(found.hidden, "hidden or filtered row"))
	}
	if found.uncomputed {
		notes = append(notes, "formulas that were saved without their values are empty; a spreadsheet program saves the values")
	}
	return notes, err
}

func (b *workbook) chooseSheet(ctx context.Context, wanted string) (sheet, error) {
	switch at := slices.IndexFunc(b.sheets, func(s sheet) bool { return strings.EqualFold(s.name, wanted) }); {
	case len(b.sheets) == 0:
		return sheet{}, errors.New("the workbook has no sheets with cells")
	case at >= 0:
		return b.sheets[at], nil
	case wanted != "":
		return sheet{}, fmt.Errorf("--sheet: there is no sheet %q with cells; the sheets are %q", wanted, namesOf(b.sheets))
	}
	for _, hidden := range []bool{false, true} {
		switch filled, err := b.filledSheets(ctx, hidden); {
		case err != nil:
			return sheet{}, err
		case len(filled) == 0:
		case !hidden && len(filled) == 1, hidden && filled[0] == b.sheets[0]:
			return filled[0], nil
		case hidden:
			return sheet{}, fmt.Errorf("only the hidden sheets %q have cells; choose one with --sheet", namesOf(filled))
		default:
			return sheet{}, fmt.Errorf("the workbook has the sheets %q; choose one with --sheet", namesOf(filled))
		}
	}
	return b.sheets[0], nil
}

// filledSheets returns the visible or the hidden sheets that have a cell.
func (b *workbook) filledSheets(ctx context.Context, hidden bool) (filled []sheet, _ error) {
	errFilled := errors.New("the sheet has a cell")
	for _, s := range b.sheets {
		if s.hidden != hidden {
			continue
		}
		_, err := b.readRows(ctx, s, func(cells []string) error {
			if len(cells) > 0 {
				return errFilled
			}
			return nil
		})
		if errors.Is(err, errFilled) {
			filled = append(filled, s)
		} else if err != nil {
			return nil, err
		}
	}
	return filled, nil
}

func namesOf(sheets []sheet) (names []string) {
	for _, s := range sheets {
		names = append(names, s.name)
	}
	return names
}
