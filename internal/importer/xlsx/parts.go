package xlsx

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/internal/util/bounded"
	"github.com/coppicehq/coppice/internal/util/human"
)

// The library holds most parts of a workbook in memory, and takes invalid XML for the end of a sheet. So it gets only the
// parts that it needs, after they were checked.

const (
	maxExpandedBytes = 512 << 20
	maxSettingsBytes = 8 << 20 // of the parts without cells, together
	maxStrings       = 4_000_000
	maxDepth         = 100 // of XML elements
)

var (
	settingsPart = regexp.MustCompile(`^(\[content_types\]\.xml|(xl/)?_rels/[^/]*\.rels|xl/(workbook\d*|styles)\.xml)$`)
	sheetPart    = regexp.MustCompile(`^xl/worksheets/[^/]+\.xml$`)
)

const stringsPart = "xl/sharedstrings.xml"

func nameOf(part *zip.File) string { return strings.ToLower(strings.ReplaceAll(part.Name, `\`, "/")) }

// checker checks the parts of one workbook.
type checker struct {
	limits     Limits
	expanded   int64   // the parts, and each use of a shared string
	strings    []int32 // the size of each shared string
	uncomputed bool    // a formula has no value
}

// extract returns a workbook with only the parts that cells are read from.
func (c *checker) extract(ctx context.Context, data []byte) ([]byte, error) {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, fmt.Errorf("the .xlsx workbook or ZIP archive is cut short or damaged: %w", err)
	}
	var shared, sheets []*zip.File
	var settings int64
	out := bytes.NewBuffer(make([]byte, 0, len(data)))
	w := zip.NewWriter(out)
	for _, part := range archive.File {
		name, size := nameOf(part), int64(min(part.UncompressedSize64, maxExpandedBytes+1)) // package zip reads no more than this
		switch {
		case name == stringsPart:
			shared = append(shared, part)
		case sheetPart.MatchString(name):
			sheets = append(sheets, part)
		case settingsPart.MatchString(name):
			settings += size
		default:
			continue
		}
		if err := errors.Join(c.expand(size), w.Copy(part)); err != nil {
			return nil, err
		}
	}
	switch {
	case len(sheets) == 0 || len(shared) > 1:
		return nil, errors.New("the input is a ZIP archive, or a spreadsheet other than .xlsx")
	case settings > maxSettingsBytes:
		return nil, fmt.Errorf("the workbook has more than %s of styles and settings", human.Bytes(maxSettingsBytes))
	}
	for _, part := range slices.Concat(shared, sheets) {
		if err := c.check(ctx, part); errors.As(err, new(*bounded.Error)) {
			return nil, fmt.Errorf("the workbook has a row of more than %s", human.Bytes(c.limits.Row))
		} else if err != nil {
			return nil, fmt.Errorf("%s in the workbook: %w", part.Name, err)
		}
	}
	err = w.Close()
	return out.Bytes(), err
}

func (c *checker) expand(size int64) error {
	c.expanded += size
	if limit := min(c.limits.Expanded, maxExpandedBytes); c.expanded > limit {
		return fmt.Errorf("the workbook expands to more than %s, the limit for a file of its size", human.Bytes(limit))
	}
	return nil
}

// check reads a sheet or the shared strings.
func (c *checker) check(ctx context.Context, part *zip.File) error {
	content, err := part.Open()
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }() // it was only read
	var limited struct{ io.Reader }        // anew for each row, string or other token
	decoder := xml.NewDecoder(&limited)
	for depth, previous := 0, 0; err == nil && ctx.Err() == nil; {
		limited.Reader = bounded.NewReader(content, bounded.Limits{Bytes: c.limits.Row})
		var token xml.Token
		token, err = decoder.Token()
		switch element := token.(type) {
		case xml.EndElement:
			depth--
		case xml.StartElement:
			switch {
			case element.Name.Local == "si":
				err = c.addString(decoder)
			case element.Name.Local == "row" && depth == 2:
				previous, err = c.checkRow(decoder, &element, previous)
			case depth == maxDepth:
				err = errors.New("its elements are nested too deeply")
			default:
				depth++
			}
		}
	}
	if err == nil || errors.Is(err, io.EOF) {
		return ctx.Err()
	}
	return err
}

func (c *checker) addString(decoder *xml.Decoder) error {
	if len(c.strings) == maxStrings {
		return fmt.Errorf("it has more than %s different texts", human.Count(maxStrings))
	}
	from := decoder.InputOffset()
	err := decoder.Skip()
	c.strings = append(c.strings, int32(decoder.InputOffset()-from))
	return err
}

// checkRow returns the number of a row.
func (c *checker) checkRow(decoder *xml.Decoder, start *xml.StartElement, previous int) (int, error) {
	row := struct {
		Number int `xml:"r,attr"`
		Cells  []struct {
			Type    string    `xml:"t,attr"`
			Value   string    `xml:"v"`
			Formula *struct{} `xml:"f"`
		} `xml:"c"`
	}{Number: previous + 1}
	if err := decoder.DecodeElement(&row, start); err != nil {
		return 0, err
	}
	if row.Number <= previous {
		return 0, fmt.Errorf("row %d follows row %d", row.Number, previous)
	}
	var size int64
	for _, cell := range row.Cells {
		c.uncomputed = c.uncomputed || cell.Formula != nil && cell.Value == "" && cell.Type != "str"
		if cell.Type != "s" || cell.Value == "" {
			continue
		}
		i, err := strconv.Atoi(strings.TrimSpace(cell.Value))
		if err != nil || i < 0 || i >= len(c.strings) {
			return 0, fmt.Errorf("the text of a cell in row %d is missing", row.Number)
		}
		size += int64(c.strings[i])
	}
	if size > c.limits.Row {
		return 0, &bounded.Error{Unit: bounded.Bytes, Max: c.limits.Row}
	}
	return row.Number, c.expand(size)
}
