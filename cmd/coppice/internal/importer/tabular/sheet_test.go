package tabular

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const firstSheet = "Sheet1"

// workbook returns a file that testdata/writer wrote.
func workbook(t testing.TB, name string) string {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name + ".xlsx")
	require.NoError(t, err)
	return string(data)
}

// withRows returns a workbook whose sheet has this XML. Its one shared string is long.
func withRows(t testing.TB, rows string) string {
	t.Helper()
	data := workbook(t, "long-text")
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
	book := workbook(t, "people")
	const want = `{"id":"007","name":"Zoë,\n\"Z\""} {"id":"8","name":""}`
	assertRows(t, sample{text: book, want: want}, sample{gzipped(book), want, Options{HeaderLine: 3}})
	table, rows, err := check(t, book, Options{})
	require.NoError(t, err)
	assert.Equal(t, 5, rows[1].Line)
	assert.Regexp(t, `only the sheet "Sheet1".* 1 hidden .*skipped line 1.*All\\npeople`, strings.Join(table.Notes, " "))

	book = workbook(t, "two-sheets")
	assertRefused(t, sample{text: book, want: "choose one with --sheet"}, sample{book, "no sheet", Options{Sheet: "x"}})
	assertRows(t, sample{book, `{"a;b":"x"}`, Options{Sheet: "other", HeaderLine: 1}})
	assertRefused(t, sample{book, "if it is a row, --header-row 0 --columns NAME$", Options{Sheet: "other"}})
}

func TestAHiddenSheetIsCalledHidden(t *testing.T) {
	book := workbook(t, "hidden-first")
	for _, sheet := range []string{"", firstSheet} {
		table, rows, err := check(t, book, Options{Sheet: sheet})
		require.NoError(t, err)
		assert.Len(t, rows, 1)
		assert.Contains(t, strings.Join(table.Notes, " "), `the sheet "Sheet1" is hidden`)
	}

	book = workbook(t, "hidden-second")
	assertRefused(t, sample{text: book, want: "only the hidden sheets"})
}

func TestCellsOfASheetKeepTheirValues(t *testing.T) {
	_, rows, err := check(t, workbook(t, "formats"), Options{})
	require.NoError(t, err)
	require.Len(t, rows, 32)
	for _, row := range rows {
		var cells map[string]string
		require.NoError(t, json.Unmarshal(row.Args, &cells))
		assert.Equal(t, cells["want"], "<"+cells["value"]+">", "line %d, with the format %s", row.Line, cells["format"])
	}
}

func TestAChartTabIsSkipped(t *testing.T) {
	book := workbook(t, "chart")
	assertRows(t, sample{text: book, want: `{"id":"7"}`})
	assertRefused(t, sample{book, `no sheet "Chart" with cells`, Options{Sheet: "Chart"}})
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
	book := workbook(t, "1904")
	assertRows(t, sample{text: book, want: `{"date":"2024-03-01"}`})
}

func TestTextsBeyondTheMemoryLimitAreRead(t *testing.T) {
	testspeed.Slow(t)
	_, rows, err := check(t, workbook(t, "long-texts"), Options{HeaderLine: 1})
	require.NoError(t, err)
	require.Len(t, rows, 40)
	for i, row := range rows {
		require.JSONEq(t, fmt.Sprintf(`{"text":"%s%d"}`, strings.Repeat("x", 30_000), i), string(row.Args))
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
