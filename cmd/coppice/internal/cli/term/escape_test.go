package term

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEscapeLetsOnlyOwnSequencesPass(t *testing.T) {
	t.Parallel()
	own := "\x1b[2A\x1b[J\x1b[A\x1b[K\ttext\n"
	for _, color := range []Color{Red, Green, Yellow, Blue, Faint} {
		own += color.Sprint("x")
	}
	var out strings.Builder
	_, err := io.WriteString(Escape(&out), own+"\x1b]52;c;AAAA\a\x1b[2J\x1b[8m\r\x9b")
	require.NoError(t, err)
	require.Equal(t, own+strings.ReplaceAll("?]52;c;AAAA??[2J?[8m??", "?", "\ufffd"), out.String())
}

func TestSanitizeDoesNotDependOnHowDataIsSplit(t *testing.T) {
	t.Parallel()
	const data = "ü🍏\r\n\u009b\x1b[31m\rx\n"
	for i := range len(data) {
		var out strings.Builder
		w := Sanitize(&out)
		for _, part := range []string{data[:i], data[i:]} {
			_, err := io.WriteString(w, part)
			require.NoError(t, err)
		}
		require.Equal(t, "ü🍏\n\\u009b\ufffd[31m\ufffdx\n", out.String(), i)
	}
}
