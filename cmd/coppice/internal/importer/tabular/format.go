package tabular

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/input/charset"
)

// Beginnings of JSON. A header may also begin with a bracket or a brace, as in "[id],[name]".
var (
	objectStart = regexp.MustCompile(`^(?:(?:#|//).*\n\s*)*\{\s*["'}]`) // below comments, it is refused as JSON and not read as CSV
	arrayStart  = regexp.MustCompile(`^\[\s*([\[\]{"]|-?[\d.]+\s*(,|\]\s*$))`)
)

// findFormat sets Format and Encoding. The content of a file counts for more than its name.
func (t *Table) findFormat(ctx context.Context) error {
	if bytes.HasPrefix(t.source.head(ctx), []byte("\x1f\x8b")) {
		if err := t.source.gunzip(ctx); err != nil {
			return err
		}
		t.options.Name = strings.TrimSuffix(strings.ToLower(t.options.Name), ".gz")
	}
	head := t.source.head(ctx)
	switch what := binaryFormat(head); {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return t.convertSheet(ctx)
	case what != "":
		return fmt.Errorf("the input is %s", what)
	case t.options.Sheet != "" || t.options.Format == XLSX:
		return errors.New("the input is not an .xlsx workbook; omit --sheet and --format")
	}
	table, name, err := charset.Lookup(t.options.Encoding)
	if err != nil {
		return err
	}
	t.charset, t.Encoding, t.Format = table, cmp.Or(input.MarkedEncoding(head), name), t.options.Format
	if t.Format == Lines || t.Format == Null {
		return nil
	}
	head, _ = t.open(ctx).Peek(4 << 10)
	if at := bytes.IndexByte(head, 0); at >= 0 {
		return errorAt(1+bytes.Count(head[:at], []byte("\n")), nulCause)
	}
	head = bytes.TrimSpace(head)
	extension := strings.ToLower(filepath.Ext(t.options.Name))
	switch {
	case bytes.HasPrefix(head, []byte("```")):
		return errors.New("the input begins with a Markdown code fence; remove it, and the one at the end")
	case t.Format == CSV, t.Format == TSV, t.Format == "" && (t.options.Delimiter != 0 || t.options.HeaderLine != 0):
	case arrayStart.Match(head), bytes.HasPrefix(head, []byte("[")) && (t.Format == JSONL || extension == ".json"):
		t.Format = JSON
	case objectStart.Match(head), extension == ".jsonl", extension == ".ndjson", extension == ".json":
		t.Format = JSONL
	}
	return nil
}

const nulCause = "a NUL byte, so the input is not text; if it is UTF-16, use --encoding utf-16le or utf-16be, " +
	"and if NUL bytes end its items, --null"

// binaryFormat describes a file that is not text, and what to do with it. It returns "" for any other.
func binaryFormat(head []byte) string {
	const export = "; save or export it as CSV"
	for magic, what := range map[string]string{
		"\xd0\xcf\x11\xe0":  "an old Excel workbook (.xls), or one with a password" + export,
		"\x1f\x8b":          "compressed twice with gzip; pipe it through gzip -dc, and use --each -",
		"\x28\xb5\x2f\xfd":  "compressed with zstd; pipe it through zstd -dc, and use --each -",
		"\xfd7zXZ":          "compressed with xz; pipe it through xz -dc, and use --each -",
		"BZh91AY&SY":        "compressed with bzip2; pipe it through bzip2 -dc, and use --each -",
		"PAR1\x15":          "a Parquet file" + export,
		"SQLite format 3":   "an SQLite database" + export,
		"%PDF-":             "a PDF document" + export,
		"<?xml":             "XML" + export,
		"<!DOCTYPE html":    "a web page, not CSV",
		"<!doctype html":    "a web page, not CSV",
		"<html":             "a web page, not CSV",
		"\x89PNG\r\n\x1a\n": "an image, not CSV",
	} {
		if bytes.HasPrefix(head, []byte(magic)) {
			return what
		}
	}
	return ""
}

// Compressed input may expand to expansionFloor, plus maxExpansion times its size. Tables rarely shrink to a twentieth.
const (
	expansionFloor = 16 << 20
	maxExpansion   = 200
)

func expansionLimit(compressed int64) int64 { return expansionFloor + maxExpansion*compressed }

// gunzip makes the source decompress its data, after checking all of it.
func (s *Source) gunzip(ctx context.Context) error {
	s.gzipped = true
	r := s.reader(ctx)
	for size := int64(0); size <= expansionLimit(s.size); size += blockBytes {
		if _, err := io.CopyN(io.Discard, r, blockBytes); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("the gzip data is cut short or damaged: %w", err)
		}
	}
	return fmt.Errorf("the input expands to more than %d times its size; if that is intended, pipe it through gzip -dc, and use --each -",
		maxExpansion)
}

// head returns the first bytes of the source. Later reads repeat an error.
func (s *Source) head(ctx context.Context) []byte {
	head, _ := bufio.NewReader(s.reader(ctx)).Peek(16)
	return head
}
