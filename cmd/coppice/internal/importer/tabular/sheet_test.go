package tabular

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/xuri/excelize/v2"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const firstSheet = "Sheet1"

func newWorkbook(t testing.TB, rows ...[]any) *excelize.File {
	t.Helper()
	book := excelize.NewFile()
	for i, row := range rows {
		require.NoError(t, book.SetSheetRow(firstSheet, fmt.Sprint("A", i+1), &row))
	}
	return book
}

func saved(t testing.TB, book *excelize.File) string {
	t.Helper()
	data, err := book.WriteToBuffer()
	require.NoError(t, err)
	return data.String()
}

// withRows returns a workbook whose sheet has this XML. Its one shared string is long.
func withRows(t testing.TB, rows string) string {
	t.Helper()
	data := saved(t, newWorkbook(t, []any{strings.Repeat("x", 30_000)}))
	archive, err := zip.NewReader(strings.NewReader(data), int64(len(data)))
	require.NoError(t, err)
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, part := range archive.File {
		if part.Name != "xl/worksheets/sheet1.xml" {
			require.NoError(t, w.Copy(part))
			continue
		}
		sheet, err := w.Create(part.Name)
		require.NoError(t, err)
		_, _ = io.WriteString(sheet, "<worksheet><sheetData>"+rows+"</sheetData></worksheet>")
	}
	require.NoError(t, w.Close())
	return out.String()
}

func TestASheetIsReadLikeCSV(t *testing.T) {
	book := newWorkbook(t, []any{"All\npeople"}, nil, []any{"id", "name"}, []any{"007", "Zoë,\n\"Z\""}, []any{8})
	require.NoError(t, book.SetRowVisible(firstSheet, 4, false))
	_, err := book.NewSheet("Other")
	require.NoError(t, err)
	const want = `{"id":"007","name":"Zoë,\n\"Z\""} {"id":"8","name":""}`
	assertRows(t, sample{text: saved(t, book), want: want}, sample{gzipped(saved(t, book)), want, Options{HeaderLine: 3}})
	table, rows, err := check(t, saved(t, book), Options{})
	require.NoError(t, err)
	assert.Equal(t, 5, rows[1].Line)
	assert.Regexp(t, `only the sheet "Sheet1".* 1 hidden .*skipped line 1.*All\\npeople`, strings.Join(table.Notes, " "))

	require.NoError(t, book.SetSheetCol("Other", "A1", &[]any{"a;b", "x"}))
	assertRefused(t, sample{text: saved(t, book), want: "choose one with --sheet"}, sample{saved(t, book), "no sheet", Options{Sheet: "x"}})
	assertRows(t, sample{saved(t, book), `{"a;b":"x"}`, Options{Sheet: "other"}})
}

func TestAHiddenSheetIsCalledHidden(t *testing.T) {
	book := newWorkbook(t, []any{"id", "name"}, []any{7, "Ann"})
	empty, err := book.NewSheet("Empty")
	require.NoError(t, err)
	book.SetActiveSheet(empty)
	require.NoError(t, book.SetSheetVisible(firstSheet, false))
	for _, sheet := range []string{"", firstSheet} {
		table, rows, err := check(t, saved(t, book), Options{Sheet: sheet})
		require.NoError(t, err)
		assert.Len(t, rows, 1)
		assert.Contains(t, strings.Join(table.Notes, " "), `the sheet "Sheet1" is hidden`)
	}

	require.NoError(t, book.MoveSheet("Empty", firstSheet))
	assertRefused(t, sample{text: saved(t, book), want: "only the hidden sheets"})
}

func TestCellsOfASheetKeepTheirValues(t *testing.T) {
	for _, c := range []struct {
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
		book, style := newWorkbook(t, []any{"value"}, []any{c.value}), &excelize.Style{Font: &excelize.Font{Bold: true}}
		if code, custom := c.format.(string); custom {
			style.CustomNumFmt = &code
		} else {
			style.NumFmt = c.format.(int)
		}
		id, err := book.NewStyle(style)
		require.NoError(t, err)
		require.NoError(t, book.SetCellStyle(firstSheet, "A2", "A2", id))
		assertRows(t, sample{text: saved(t, book), want: `{"value":"` + c.want + `"}`})
	}
}

func TestAChartTabIsSkipped(t *testing.T) {
	book := newWorkbook(t, []any{"id"}, []any{7})
	require.NoError(t, book.AddChartSheet("Chart", &excelize.Chart{Type: excelize.Col, Series: []excelize.ChartSeries{{Values: "Sheet1!$A$2:$A$2"}}}))
	assertRows(t, sample{text: saved(t, book), want: `{"id":"7"}`})
	assertRefused(t, sample{saved(t, book), `no sheet "Chart" with cells`, Options{Sheet: "Chart"}})
}

func TestCellsAreReadAsOtherProgramsWriteThem(t *testing.T) {
	const header = `<row><c s="" t="inlineStr"><is><t>id</t></is></c><c s="" t="str"><v>name</v></c></row>`
	for cells, want := range map[string]string{
		`<c r="A2" s="" t=""><v>7</v></c><c s="99"><v> 8.0 </v></c>`:          `{"id":"7","name":"8"}`,
		`<c r="B2"><v>2</v></c><c r="A2"><v>1.234567890123456E+15</v></c>`:    `{"id":"1234567890123456","name":"2"}`,
		`<c><v>1700000000.000001</v></c><c><v>3.1415926535897931</v></c>`:     `{"id":"1700000000.000001","name":"3.14159265358979"}`,
		`<c><v>0.30000000000000004</v></c><c><v>1.2E-25</v></c>`:              `{"id":"0.3","name":"1.2E-25"}`,
		`<c t="e"><v>#N/A</v></c><c t="str"><v>a_x000A__x005F_x0041_</v></c>`: `{"id":"#N/A","name":"a\n_x0041_"}`,
		`<c><is><r><t>a </t></r><r><t>b</t></r><rPh><t>c</t></rPh></is></c>`:  `{"id":"a b","name":""}`,
	} {
		assertRows(t, sample{text: withRows(t, header+`<row r="">`+cells+"</row>"), want: want})
	}
}

func TestDatesMayCountFrom1904(t *testing.T) {
	book := newWorkbook(t, []any{"date"}, []any{43890})
	require.NoError(t, book.SetWorkbookProps(&excelize.WorkbookPropsOptions{Date1904: new(true)}))
	style, err := book.NewStyle(&excelize.Style{NumFmt: 14})
	require.NoError(t, err)
	require.NoError(t, book.SetCellStyle(firstSheet, "A2", "A2", style))
	assertRows(t, sample{text: saved(t, book), want: `{"date":"2024-03-01"}`})
}

func TestTextsBeyondTheMemoryLimitAreRead(t *testing.T) {
	testspeed.Slow(t)
	cells := [][]any{{"text"}}
	for i := range 40 {
		cells = append(cells, []any{fmt.Sprint(strings.Repeat("x", 30_000), i)})
	}
	_, rows, err := check(t, saved(t, newWorkbook(t, cells...)), Options{HeaderLine: 1})
	require.NoError(t, err)
	require.Len(t, rows, 40)
	for i, row := range rows {
		require.JSONEq(t, fmt.Sprintf(`{"text":%q}`, cells[i+1][0]), string(row.Args))
	}
}

func TestDamagedAndOversizedWorkbooksAreRefused(t *testing.T) {
	testspeed.Slow(t)
	const long = `<c t="s"><v>0</v></c>`
	for _, c := range []struct{ rows, want string }{
		{`<row/><row><c><v>&</v></c></row><row/>`, "XML syntax error"},
		{`<row r="2"/><row r="2"/>`, "row 2 follows row 2"},
		{`<row><c t="s"><v>1</v></c></row>`, "in row 1 is missing"},
		{strings.Repeat("<a>", 200), "nested too deeply"},
		{strings.Repeat(" ", 32<<20), "expands to more than"},
		{"<row>" + strings.Repeat(" ", 3<<20) + "</row>", "a row of more than"},
		{"<row>" + strings.Repeat(long, 100) + "</row>", "a row of more than"},
		{strings.Repeat("<row>"+long+"</row>", 1_000), "expands to more than"},
	} {
		assertRefused(t, sample{text: withRows(t, c.rows), want: c.want})
	}
}

// FuzzSheet checks that any sheet gives rows or an error.
func FuzzSheet(f *testing.F) {
	f.Add(`<row r="1"><c r="B1" t="inlineStr"><is><t>id</t></is></c></row><row><c r="B2" s="1"><f>1</f><v>1</v></c></row>`)
	f.Fuzz(func(t *testing.T, rows string) { _, _, _ = check(t, withRows(t, rows), Options{}) })
}
