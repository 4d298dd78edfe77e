package pglocal

import (
	"fmt"
	"io"
	"os"
	"strings"
)

const (
	logLimit   = 16 * mib // a larger log is rotated at the next start
	tailLines  = 20       // of the log, in an error
	tailLength = 8 << 10  // bytes of the log that the lines are taken from
	headLength = 16 * mib // bytes of the log that are searched for the cause of an exit
)

// openLog opens the server's log for appending and returns its size. The server inherits the open file, so its account
// needs no permission on it.
func (f folder) openLog() (*os.File, int64, error) {
	if info, err := os.Stat(f.log()); err == nil && info.Size() > logLimit {
		if err := os.Rename(f.log(), f.log()+".1"); err != nil {
			return nil, 0, fmt.Errorf("pglocal: rotate the server's log: %w", err)
		}
	}
	file, err := os.OpenFile(f.log(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, 0, fmt.Errorf("pglocal: open the server's log: %w", err)
	}
	info, err := file.Stat()
	if err != nil {
		_ = file.Close()
		return nil, 0, fmt.Errorf("pglocal: open the server's log: %w", err)
	}
	return file, info.Size(), nil
}

// logTail returns the last lines that were logged after offset.
func (f folder) logTail(offset int64) string {
	if info, err := os.Stat(f.log()); err == nil {
		offset = max(offset, info.Size()-tailLength)
	}
	return lastLines(f.logPart(offset, tailLength), tailLines)
}

// logPart returns up to limit bytes of the log, starting at offset.
func (f folder) logPart(offset, limit int64) string {
	file, err := os.Open(f.log())
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.NewSectionReader(file, offset, limit))
	if err != nil {
		return ""
	}
	return string(text)
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
