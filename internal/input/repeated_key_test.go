package input_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/input"
)

func TestOnlyTopLevelKeysCountAsRepeated(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		` {"a": 1, "A" : 2}`:              "A",
		`{"a": 1, "\u0061": 2}`:           "a",
		`{"s": 1, "ſ": 2}`:                "ſ",
		`{"a": "{[\\", "a": 2}`:           "a",
		`{"a\"": [{}], "a": 1, "a\"": 2}`: `a"`,
		`{"a": "a", "b": "\",\"a\":"}`:    "",
		`{"a": {"a": 1, "a": 2}}`:         "",
		`[{"a": 1, "a": 2}]`:              "",
		`{:"a\`:                           "",
		``:                                "",
	} {
		require.Equal(t, want, input.RepeatedKey([]byte(text)), text)
	}
}
