package xlsx

import (
	"encoding/xml"
	"fmt"
	"regexp"
	"strings"

	"github.com/xuri/excelize/v2"
)

// The number formats in which dates and times are read.
const (
	dateFormat     = "yyyy-mm-dd"
	timeFormat     = "hh:mm:ss"
	dateTimeFormat = dateFormat + " " + timeFormat
	elapsedFormat  = "[h]:mm:ss"
)

var (
	// decoration matches the parts of a number format that show nothing of the value: text, padding, colors and locales.
	decoration = regexp.MustCompile(`"[^"]*"|[\\_*].|\[[^\]]*\]|general|am/pm`)
	elapsed    = regexp.MustCompile(`\[(h+|m+|s+)\]`)
	// zeroPadded matches the formats of identifiers, such as postal codes.
	zeroPadded = regexp.MustCompile(`^00[0\\ -]*$`)
)

// normalizeFormats makes cells read as their values. As they are displayed, numbers are rounded and dates are ambiguous.
func normalizeFormats(book *excelize.File) error {
	if book.Styles.CellXfs == nil {
		return nil
	}
	codes := map[int]string{}
	if book.Styles.NumFmts != nil {
		for _, format := range book.Styles.NumFmts.NumFmt {
			codes[format.NumFmtID] = format.FormatCode
		}
	}
	plain := make([]string, len(book.Styles.CellXfs.Xf))
	for i, style := range book.Styles.CellXfs.Xf {
		if style.NumFmtID != nil {
			plain[i] = plainFormat(*style.NumFmtID, strings.ToLower(codes[*style.NumFmtID]))
		}
	}
	// The library exports no type for a list of formats, but it can decode one.
	ids, list := map[string]int{"": -1}, "<numFmts>" // it leaves a value alone if the format is unknown
	for i, code := range plain {
		if ids[code] == 0 {
			ids[code] = firstCustomID + len(ids)
			list += fmt.Sprintf(`<numFmt numFmtId="%d" formatCode="%s"/>`, ids[code], code)
		}
		book.Styles.CellXfs.Xf[i].NumFmtID = new(ids[code])
	}
	book.Styles.NumFmts = nil
	return xml.Unmarshal([]byte(list+"</numFmts>"), &book.Styles.NumFmts)
}

// firstCustomID follows the number formats that ECMA-376 predefines.
const firstCustomID = 164

// plainFormat returns the format that replaces one, or "" for the bare number. A predefined format has no code.
func plainFormat(id int, code string) string {
	shown := decoration.ReplaceAllString(code, "")
	hasDate, hasTime := strings.ContainsAny(shown, "yd"), strings.ContainsAny(shown, "hs")
	switch {
	case code == "":
		return predefinedFormat(id)
	case zeroPadded.MatchString(code):
		return code
	case elapsed.MatchString(code):
		return elapsedFormat
	case strings.Contains(shown, "#"): // a number, with a unit that is not in quotes
	case hasDate && hasTime:
		return dateTimeFormat
	case hasTime:
		return timeFormat
	case hasDate, strings.Contains(shown, "mmm"):
		return dateFormat
	}
	return ""
}

func predefinedFormat(id int) string {
	switch {
	case id == 22:
		return dateTimeFormat
	case id == 46:
		return elapsedFormat
	case id >= 18 && id <= 21, id == 32, id == 33, id == 45, id == 47:
		return timeFormat
	case id >= 14 && id <= 17, id >= 27 && id <= 36, id >= 50 && id <= 58:
		return dateFormat
	}
	return ""
}
