package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOutputIsReadByItsByteOrderMark(t *testing.T) {
	t.Parallel()
	for _, output := range []string{`"é"`, "\ufeff\"é\"\r\n", "\xff\xfe\xe9\x00\r\x00\n\x00", "\xfe\xff\x00\xe9"} {
		got, err := Result([]byte(output))
		require.NoError(t, err)
		require.JSONEq(t, `"é"`, string(got))
	}
	for _, output := range []string{"\xe9", "\ufeff\xe9", "\xff\xfe\x00\xd8", "a\x00b\x00"} {
		_, err := Result([]byte(output))
		require.ErrorContains(t, err, "base64", "%q", output)
	}
}
