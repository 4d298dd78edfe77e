package input

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// TextFile reads a file of at most limit bytes in UTF-8, or in UTF-16 with a byte order mark. Errors name the file.
func TextFile(path string, limit int) (string, error) {
	file, err := os.Open(path) //nolint:gosec // G304: the user names the file
	if err != nil {
		return "", err
	}
	text, err := readText(file, limit)
	if err = errors.Join(err, file.Close()); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Text is [TextFile] for a stream.
func Text(r io.Reader, limit int) (string, error) { return readText(r, limit) }
