package pgdb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
)

// pgx neither sets client_encoding nor converts text. A connection with another encoding than UTF8 therefore reads what
// such connections wrote as UTF-8, and what all others wrote in its own encoding. Pinning client_encoding would garble
// the former, so the latter is converted here (docs/reference/database-settings.md, Encodings).
//
// No migration can convert what is stored instead. A value does not record who wrote it: in EUC_JP, the bytes C3 BC are the kanji of
// a converting client, and the "ü" of a plain one. Unconverted UTF-8 may also have characters that the database's encoding lacks, and
// the two forms of a queue's name or a dedup key would collide.

// Charset returns the encoding that PostgreSQL knows by name, or nil if it needs no conversion or is not supported.
func Charset(name string) encoding.Encoding {
	if name == "UTF8" {
		return nil
	}
	return map[string]encoding.Encoding{
		"LATIN1": charmap.ISO8859_1, "LATIN2": charmap.ISO8859_2, "LATIN3": charmap.ISO8859_3, "LATIN4": charmap.ISO8859_4,
		"LATIN5": charmap.ISO8859_9, "LATIN6": charmap.ISO8859_10, "LATIN7": charmap.ISO8859_13, "LATIN8": charmap.ISO8859_14,
		"LATIN9": charmap.ISO8859_15, "LATIN10": charmap.ISO8859_16, "ISO_8859_5": charmap.ISO8859_5, "ISO_8859_6": charmap.ISO8859_6,
		"ISO_8859_7": charmap.ISO8859_7, "ISO_8859_8": charmap.ISO8859_8, "KOI8R": charmap.KOI8R, "KOI8U": charmap.KOI8U,
		"WIN866": charmap.CodePage866, "WIN874": charmap.Windows874, "WIN1250": charmap.Windows1250, "WIN1251": charmap.Windows1251,
		"WIN1252": charmap.Windows1252, "WIN1253": charmap.Windows1253, "WIN1254": charmap.Windows1254, "WIN1255": charmap.Windows1255,
		"WIN1256": charmap.Windows1256, "WIN1257": charmap.Windows1257, "WIN1258": charmap.Windows1258,
		"EUC_JP": japanese.EUCJP, "EUC_KR": korean.EUCKR, "EUC_CN": simplifiedchinese.GBK,
	}[name]
}

// ClientEncoding returns the connection's client_encoding.
func ClientEncoding(conn *pgx.Conn) string { return conn.PgConn().ParameterStatus("client_encoding") }

// IsASCII reports whether text has only ASCII characters.
func IsASCII[T ~string | ~[]byte](text T) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// ToUTF8 converts text from the named encoding, unless it is valid UTF-8 already or cannot be converted.
func ToUTF8(text []byte, from string) []byte {
	if utf8.Valid(text) {
		return text
	}
	if set := Charset(from); set != nil {
		if out, err := set.NewDecoder().Bytes(text); err == nil && !bytes.ContainsRune(out, utf8.RuneError) {
			return matchServerDecoding(out, from)
		}
	}
	return text
}

// matchServerDecoding replaces the few characters that golang.org/x/text decodes differently than PostgreSQL.
func matchServerDecoding(text []byte, from string) []byte {
	differences := map[string]map[rune]rune{
		"EUC_CN": {'\u00b7': '\u30fb', '\u2014': '\u2015'},
		"EUC_JP": {'\u00a6': '\uffe4'},
		"KOI8U":  {'\u045e': '\u255d', '\u040e': '\u256c'},
	}[from]
	if differences == nil {
		return text
	}
	return bytes.Map(func(r rune) rune { return cmp.Or(differences[r], r) }, text)
}

// withoutSplitRune removes the start of a UTF-8 sequence from the end of a last_error, if the server has cut it there.
// The rest would otherwise be taken for text in the client's encoding.
func withoutSplitRune(text []byte) []byte {
	if len(text) < MaxLastErrorLength {
		return text
	}
	for end := len(text) - 1; end > len(text)-utf8.UTFMax; end-- {
		if !utf8.FullRune(text[end:]) && utf8.Valid(text[:end]) {
			return text[:end]
		}
	}
	return text
}

// isContent reports whether a column holds what handlers and people read. Names, such as those of queues and groups, are
// never converted: they are sent back in later statements, where they must equal the stored bytes. An expression that
// returns content needs one of these names as its alias.
func isContent(column pgconn.FieldDescription) bool {
	switch column.Name {
	case "tags", "child_key", "step_result", "error", "last_error", "stack", "actor", "reason", "closing_by", "closing_why", "paused_by":
		return true
	}
	return column.DataTypeOID == pgtype.JSONOID
}

// convertRows returns rows of conn whose content is in UTF-8.
func convertRows(conn *pgx.Conn, rows pgx.Rows) pgx.Rows {
	if ClientEncoding(conn) == "UTF8" {
		return rows
	}
	return ConvertedRows{rows}
}

// ConvertedRows applies ToUTF8 to content. Unlike other rows, it stays open after an error from Scan.
type ConvertedRows struct{ pgx.Rows }

// Scan implements pgx.Rows.
func (r ConvertedRows) Scan(into ...any) error {
	if len(into) == 1 {
		if scanner, ok := into[0].(pgx.RowScanner); ok {
			return scanner.ScanRow(r)
		}
	}
	types, from := r.Conn().TypeMap(), ClientEncoding(r.Conn())
	columns, values := r.FieldDescriptions(), slices.Clone(r.RawValues())
	for i, column := range columns {
		switch {
		case !isContent(column):
		case column.Name == "last_error":
			values[i] = ToUTF8(withoutSplitRune(values[i]), from)
		case column.DataTypeOID == pgtype.TextArrayOID && column.Format == pgx.BinaryFormatCode:
			values[i] = arrayToUTF8(types, values[i], from)
		case column.Format == pgx.TextFormatCode, column.DataTypeOID == pgtype.TextOID, column.DataTypeOID == pgtype.JSONOID:
			values[i] = ToUTF8(values[i], from)
		}
	}
	return pgx.ScanRow(types, columns, values, into...)
}

// arrayToUTF8 applies ToUTF8 to each element of a text[] in binary form. It leaves a malformed array for Scan to report.
func arrayToUTF8(types *pgtype.Map, array []byte, from string) []byte {
	var texts []string
	if types.Scan(pgtype.TextArrayOID, pgx.BinaryFormatCode, array, &texts) != nil {
		return array
	}
	texts = Column(texts, func(text string) string { return string(ToUTF8([]byte(text), from)) })
	if out, err := types.Encode(pgtype.TextArrayOID, pgx.BinaryFormatCode, texts, nil); err == nil && array != nil {
		return out
	}
	return array
}

// convertingTx applies convertRows to the rows of Query.
type convertingTx struct{ pgx.Tx }

// Query implements pgx.Tx.
func (t convertingTx) Query(ctx context.Context, text string, args ...any) (pgx.Rows, error) {
	rows, err := t.Tx.Query(ctx, text, args...)
	return convertRows(t.Conn(), rows), err
}

// EscapeNonASCII replaces non-ASCII characters with JSON \u escapes. In JSON these characters occur only in strings, where the
// escapes are equivalent.
func EscapeNonASCII(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r < utf8.RuneSelf:
			b.WriteRune(r)
		case r < 0x10000:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		}
	}
	return b.String()
}

// MaxLastErrorLength bounds a last_error column, in characters of the database's encoding.
const MaxLastErrorLength = 500

// EncodingHint is the remedy for text that a connection cannot carry.
const EncodingHint = "add client_encoding=UTF8 to the database URL (see docs/reference/database-settings.md, Encodings)"

// encodingName finds an encoding in a message of the server, whatever its language.
var encodingName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[A-Z][A-Z0-9_]{2,}`) })

// ExplainEncoding adds [EncodingHint], once, to an error that arose because the server took UTF-8 for another encoding. The
// server names that encoding first.
func ExplainEncoding(err error) error {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || !IsUnencodable(err) || strings.Contains(err.Error(), EncodingHint) {
		return err
	}
	if assumed := encodingName().FindString(pg.Message); assumed == "" || assumed == "UTF8" {
		return err
	}
	return fmt.Errorf("%w; %s", err, EncodingHint)
}
