package nightlyimport

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/encoding"
	textunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Limits of a file, which is read into memory, and of a SKU, which is indexed.
const (
	maxFileBytes = 64 << 20
	maxSKUBytes  = 100
)

// errFormat means that no row of a file can be trusted.
var errFormat = errors.New("not a price list")

type product struct {
	line      int
	sku, name string
	cents     int64
}

// priceList is the rows of a file: those that could be read, and what is wrong with each of the others.
type priceList struct {
	products []product
	problems []string
}

func readPriceList(path string) (priceList, error) {
	file, err := os.Open(path) //nolint:gosec // the folder is the operator's choice
	if err != nil {
		return priceList{}, err
	}
	defer func() { _ = file.Close() }()
	data, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err != nil {
		return priceList{}, err
	}
	if len(data) > maxFileBytes {
		return priceList{}, fmt.Errorf("%w: it is larger than %d MiB", errFormat, maxFileBytes>>20)
	}
	return parsePriceList(data)
}

// parsePriceList reads CSV as spreadsheets save it: in UTF-8 or with a byte order mark, with any line ending, separated by
// commas, semicolons or tabs, and with its columns in any order.
func parsePriceList(data []byte) (list priceList, err error) {
	text, _, err := transform.String(transform.Chain(textunicode.BOMOverride(transform.Nop), encoding.UTF8Validator), string(data))
	if err != nil {
		return list, fmt.Errorf("%w: it is not in UTF-8; save it as CSV in UTF-8", errFormat)
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	if strings.ContainsRune(text, 0) {
		return list, fmt.Errorf("%w: it is not text; save it as CSV in UTF-8", errFormat)
	}
	if first, rest, _ := strings.Cut(text, "\n"); strings.HasPrefix(first, "sep=") { // Excel's hint
		text = "\n" + rest
	}
	for _, separator := range ",;\t" {
		r := csv.NewReader(strings.NewReader(text))
		r.Comma, r.FieldsPerRecord, r.LazyQuotes, r.TrimLeadingSpace = separator, -1, true, separator != '\t'
		header, _ := nextRow(r)
		column := func(name string) int {
			return slices.IndexFunc(header, func(cell string) bool { return strings.EqualFold(cell, name) })
		}
		if c := (columns{column("sku"), column("name"), column("price"), len(header)}); min(c.sku, c.name, c.price) >= 0 {
			return c.read(r)
		}
	}
	return list, fmt.Errorf("%w: its first row must name the columns sku, name and price", errFormat)
}

// nextRow returns the next row that is not blank, with its cells trimmed.
func nextRow(r *csv.Reader) ([]string, error) {
	for {
		cells, err := r.Read()
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		if err != nil || !blank(cells) {
			return cells, err
		}
	}
}

func blank(cells []string) bool { return strings.Join(cells, "") == "" }

// columns has the indexes of the columns that matter, and the number of all.
type columns struct{ sku, name, price, count int }

func (c columns) read(r *csv.Reader) (list priceList, err error) {
	for {
		cells, err := nextRow(r)
		if errors.Is(err, io.EOF) {
			return list, nil
		} else if err != nil {
			return list, fmt.Errorf("%w: %w", errFormat, err)
		}
		p, err := c.product(cells)
		if p.line, _ = r.FieldPos(0); err != nil {
			list.problems = append(list.problems, fmt.Sprintf("line %d: %v", p.line, err))
		} else {
			list.products = append(list.products, p)
		}
	}
}

func (c columns) product(cells []string) (p product, err error) {
	// A decimal comma without quotes makes an extra cell, and an unclosed quote swallows cells.
	if len(cells) <= max(c.sku, c.name, c.price) || !blank(cells[min(c.count, len(cells)):]) {
		return p, fmt.Errorf("it has %d cells instead of %d; check its quotes", len(cells), c.count)
	}
	if p.sku, p.name = cells[c.sku], cells[c.name]; p.sku == "" || len(p.sku) > maxSKUBytes {
		return p, fmt.Errorf("the SKU is empty or longer than %d bytes", maxSKUBytes)
	}
	p.cents, err = parsePrice(cells[c.price])
	return p, err
}

// price matches whole units, with or without marks between the thousands, and up to two decimals.
var price = regexp.MustCompile(`^(\d{1,12}|\d{1,3}(?:([.,' \x{a0}\x{202f}])\d{3}){1,3})(?:([.,])(\d{1,2}))?$`)

// parsePrice reads a price such as 12, $1,234.50 or 1.234,5 € as cents.
func parsePrice(text string) (int64, error) {
	m := price.FindStringSubmatch(strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Sc, r) }))
	if m == nil || m[2] != "" && m[2] == m[3] {
		return 0, fmt.Errorf("the price %.30q is not an amount such as 12.50", text)
	}
	units, thousands, point, decimals := m[1], m[2], m[3], m[4]
	if point == "" && (thousands == "," || thousands == ".") && strings.Count(units, thousands) == 1 {
		return 0, fmt.Errorf("the price %q could have thousands or three decimals; write it with two decimals", text)
	}
	digits := strings.Join(strings.FieldsFunc(units, func(r rune) bool { return r < '0' || r > '9' }), "")
	return strconv.ParseInt(digits+(decimals + "00")[:2], 10, 64)
}
