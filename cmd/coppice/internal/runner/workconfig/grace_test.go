package workconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGraceIsADurationOrNone(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"none": "none", " None": "none", "0": "0s", "90": "1m30s", "1d": "24h0m0s"} {
		grace, err := fileGrace(text)
		require.NoError(t, err, text)
		assert.Equal(t, want, GraceText(*grace))
	}
	for _, text := range []string{"", "never", "-1s", "25h", UnlimitedGrace.String()} {
		_, err := fileGrace(text)
		assert.ErrorContains(t, err, `for no limit, use "none"`, text)
	}
}
