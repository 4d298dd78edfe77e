package sourcestats

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// FileStats holds the measurements of one file.
type FileStats struct {
	Bytes        int64 `json:"bytes"`         // its size
	Lines        int64 `json:"lines"`         // a last line without a line feed included
	CommentLines int64 `json:"comment_lines"` // lines of comment and no code; 0 for a binary file
	Sum          Sum   `json:"sha256"`        // of the file's bytes
}

// bufferBytes is how much of a file is in memory at a time.
const bufferBytes = 64 << 10

// Measure reads the file at path once, from beginning to end, in bounded memory. A file with a NUL in it is binary:
// its line feeds are counted, but it has no comments. Errors name the path.
func Measure(path string) (FileStats, error) {
	f, err := os.Open(path) //nolint:gosec // G304: reading files by their path is its purpose
	if err != nil {
		return FileStats{}, err
	}
	defer f.Close() //nolint:errcheck // It was only read.
	stats, err := measure(f, styleOf(path))
	if err != nil {
		return FileStats{}, fmt.Errorf("read %s: %w", path, err)
	}
	return stats, nil
}

// byteCount counts what is written to it.
type byteCount int64

func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}

func measure(r io.Reader, s style) (FileStats, error) {
	hash := sha256.New()
	counter := lineCounter{style: s}
	buffer := make([]byte, bufferBytes)
	var size byteCount
	r = transform.NewReader(io.TeeReader(r, io.MultiWriter(hash, &size)), unicode.BOMOverride(transform.Nop))
	binary := false
	for {
		n, err := r.Read(buffer)
		text := buffer[:n]
		binary = binary || bytes.IndexByte(text, 0) >= 0
		counter.write(text)
		if err == io.EOF {
			break
		}
		if err != nil {
			return FileStats{}, err
		}
	}
	counter.close()
	stats := FileStats{Bytes: int64(size), Lines: counter.lines, CommentLines: counter.comments, Sum: Sum(hash.Sum(nil))}
	if binary {
		stats.CommentLines = 0
	}
	return stats, nil
}
