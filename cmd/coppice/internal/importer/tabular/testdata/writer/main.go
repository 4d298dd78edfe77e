// Command writer writes the workbooks that tests read, with a library that shares no code with the reader. Run "go run ." here.
// It is a module of its own, so that the library's requirements do not reach applications.
package main

import (
	"fmt"
	"log"
	"strings"

	"github.com/xuri/excelize/v2"
)

const firstSheet = "Sheet1"

func main() {
	book := newWorkbook([]any{"All\npeople"}, nil, []any{"id", "name"}, []any{"007", "Zoë,\n\"Z\""}, []any{8})
	check(book.SetRowVisible(firstSheet, 4, false))
	must(book.NewSheet("Other"))
	save(book, "people")
	check(book.SetSheetCol("Other", "A1", &[]any{"a;b", "x"}))
	save(book, "two-sheets")

	book = newWorkbook([]any{"id", "name"}, []any{7, "Ann"})
	book.SetActiveSheet(must(book.NewSheet("Empty")))
	check(book.SetSheetVisible(firstSheet, false))
	save(book, "hidden-first")
	check(book.MoveSheet("Empty", firstSheet))
	save(book, "hidden-second")

	book = newWorkbook([]any{"id"}, []any{7})
	check(book.AddChartSheet("Chart", &excelize.Chart{Type: excelize.Col, Series: []excelize.ChartSeries{{Values: "Sheet1!$A$2:$A$2"}}}))
	save(book, "chart")

	book = newWorkbook([]any{"date"}, []any{43890})
	check(book.SetWorkbookProps(&excelize.WorkbookPropsOptions{Date1904: new(true)}))
	check(book.SetCellStyle(firstSheet, "A2", "A2", must(book.NewStyle(&excelize.Style{NumFmt: 14}))))
	save(book, "1904")

	long := strings.Repeat("x", 30_000)
	save(newWorkbook([]any{long}), "long-text")
	texts := [][]any{{"text"}}
	for i := range 40 {
		texts = append(texts, []any{fmt.Sprint(long, i)})
	}
	save(newWorkbook(texts...), "long-texts")

	save(formats(), "formats")

	for _, account := range []int64{1, 2, 1234567890123456, 1234567890123460} {
		check(newWorkbook([]any{"account"}, []any{account}).SaveAs(fmt.Sprintf("../../../../cli/testdata/account-%d.xlsx", account)))
	}
}

// formats returns a workbook in which each row has a formatted value, and the text that it must be read as.
func formats() *excelize.File {
	book := newWorkbook([]any{"value", "format", "want"})
	for i, c := range []struct {
		value, format any
		want          string
	}{
		{123456789012345, 0, "123456789012345"},
		{0.30000000000000004, 0, "0.3"},
		{1234.567, `#,##0.00 "days";[Red]0`, "1234.567"},
		{1.0 / 3, 0, "0.333333333333333"},
		{0.125, 9, "0.125"},
		{501, "00000", "00501"},
		{"007", 14, "007"},
		{true, 0, "TRUE"},
		{45352, 14, "2024-03-01"},
		{45352, "[$-407]DD.MM.YY", "2024-03-01"},
		{45352.75, 22, "2024-03-01 18:00:00"},
		{0.75, "h:mm AM/PM", "18:00:00"},
		{1.5, "[h]:mm", "36:00:00"},
		{1234567890123456, 0, "1234567890123456"},
		{int64(9007199254740993), 1, "9007199254740993"},
		{7.5, "00", "7.5"},
		{1234567, `000\.000\-00`, "012.345-67"},
		{123456, `00\-00`, "1234-56"},
		{42, `"INV-"0000;@`, "INV-0042"},
		{612345678, `0#" "##" "##" "##" "##`, "06 12 34 56 78"},
		{5011234, `[<=99999]00000;00000\-0000`, "00501-1234"},
		{7, `00" kg"`, "7"},
		{7, "00.00", "7"},
		{1250, `0\.00`, "1250"},
		{1234567, `0" "000`, "1234567"},
		{7, "0 days", "7"},
		{45352.75, 14, "2024-03-01 18:00:00"},
		{45352.75, "h:mm", "2024-03-01 18:00:00"},
		{1.5, "h:mm", "36:00:00"},
		{61.25 / 86400, "mm:ss.00", "00:01:01.25"},
		{1, 14, "1900-01-01"},
		{20240301, 14, "20240301"},
	} {
		style := &excelize.Style{Font: &excelize.Font{Bold: true}}
		if code, custom := c.format.(string); custom {
			style.CustomNumFmt = &code
		} else {
			style.NumFmt = c.format.(int)
		}
		cell := fmt.Sprint("A", i+2)
		check(book.SetSheetRow(firstSheet, cell, &[]any{c.value, c.format, "<" + c.want + ">"}))
		check(book.SetCellStyle(firstSheet, cell, cell, must(book.NewStyle(style))))
	}
	return book
}

func newWorkbook(rows ...[]any) *excelize.File {
	book := excelize.NewFile()
	for i, row := range rows {
		check(book.SetSheetRow(firstSheet, fmt.Sprint("A", i+1), &row))
	}
	return book
}

func save(book *excelize.File, name string) { check(book.SaveAs("../" + name + ".xlsx")) }

func must(id int, err error) int {
	check(err)
	return id
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
