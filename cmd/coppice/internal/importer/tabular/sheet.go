package tabular

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/xlsx"
	"github.com/coppicehq/coppice/internal/util/bounded"
	"github.com/coppicehq/coppice/internal/util/human"
)

// maxWorkbookBytes limits the file of a workbook, which is held in memory.
const maxWorkbookBytes = 64 << 20

// Line breaks in a sheet's cells are written as two characters that XML cannot have, so that lines are numbered as its rows.
const sheetLF, sheetCR = "\uffff", "\ufffe"

// convertSheet replaces the source with one of its sheets as CSV, whose header is then found like any other.
func (t *Table) convertSheet(ctx context.Context) error {
	if o := t.options; o.Format != "" && o.Format != XLSX || o.Delimiter != 0 || o.Quoting != nil || o.Encoding != "" {
		return errors.New("the input is a workbook or a ZIP archive; omit --format, --lines, --null, --delimiter, --quotes and --encoding")
	}
	data, err := bounded.ReadAll(t.source.reader(ctx), bounded.Limits{Bytes: maxWorkbookBytes})
	if errors.As(err, new(*bounded.Error)) {
		return fmt.Errorf("the workbook is larger than %s; save or export it as CSV", human.Bytes(maxWorkbookBytes))
	} else if err != nil {
		return err
	}
	spool, err := newSpool()
	if err != nil {
		return err
	}
	t.source.Close()
	*t.source = Source{data: spool, spool: spool, seed: t.source.seed}
	t.Format, t.Encoding = XLSX, "UTF-8"
	t.options.Delimiter, t.options.PadRows = ',', true

	out, oneLine := csv.NewWriter(spool), strings.NewReplacer("\n", sheetLF, "\r", sheetCR)
	limits := xlsx.Limits{Expanded: expansionLimit(int64(len(data))), Row: maxRecordBytes}
	t.Notes, err = xlsx.Read(ctx, data, t.options.Sheet, limits, func(cells []string) error {
		for i, cell := range cells {
			cells[i] = oneLine.Replace(cell)
		}
		t.sheetWidth = max(t.sheetWidth, len(cells))
		return out.Write(cells)
	})
	if err != nil {
		return err
	}
	out.Flush()
	return out.Error()
}

func withLineBreaks(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, sheetLF, "\n"), sheetCR, "\r")
}

// restoreSheetRow gives the row of a sheet its line breaks, and the empty cells at its end. Other text has no width.
func (r *record) restoreSheetRow(width int) {
	if width == 0 || r.extent() == 0 {
		return
	}
	for i, cell := range r.cells {
		r.cells[i] = withLineBreaks(cell)
	}
	r.cells = append(r.cells, make([]string, max(0, width-len(r.cells)))...)
}
