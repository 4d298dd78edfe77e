package bounded_test

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/bounded"
)

func TestReadingStopsAtTheLimitAndNamesIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		limits        bounded.Limits
		read, message string
	}{
		{bounded.Limits{Bytes: 4}, "[0,[", "the input is larger than 4 bytes"},
		{bounded.Limits{Values: 4}, "[0,[0,", "the input has more than 4 JSON values"},
		{bounded.Limits{Depth: 3}, "[0,[0,[0,", "the input has more than 3 levels of nested objects and arrays"},
	} {
		source := strings.NewReader(strings.Repeat("[0,", 10_000))
		r := bounded.NewReader(source, c.limits)
		read, err := io.ReadAll(r)
		require.EqualError(t, err, c.message)
		require.Equal(t, c.read, string(read))
		require.Greater(t, source.Len(), 20_000, "the rest is not read")
		_, err = r.Read(make([]byte, 1))
		require.EqualError(t, err, c.message)
	}
}

// measure counts one value with package json.
func measure(d *json.Decoder) (values, depth int64) {
	token, _ := d.Token()
	if _, nested := token.(json.Delim); !nested {
		return 1, 0
	}
	for d.More() {
		if token == json.Delim('{') {
			_, _ = d.Token()
		}
		v, below := measure(d)
		values, depth = values+v, max(depth, below)
	}
	_, _ = d.Token()
	return values + 1, depth + 1
}

func FuzzLimitsAreExact(f *testing.F) {
	for _, seed := range []string{`1`, `{"a":{"[":"\"{"},"b\\":[true,null,-1.5e3,"",[],{}]}`, " [ 1 ,\n\"é:\" ] "} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		data = []byte("[[" + string(data) + "]]") // a limit of zero is none
		if !json.Valid(data) {
			return
		}
		decoder := json.NewDecoder(bytes.NewReader(data))
		decoder.UseNumber()
		values, depth := measure(decoder)
		size := int64(len(data))
		read, err := bounded.ReadAll(iotest.OneByteReader(bytes.NewReader(data)), bounded.Limits{Bytes: size, Values: values, Depth: depth})
		require.NoError(t, err)
		require.Equal(t, data, read)
		require.Equal(t, &bounded.Error{Unit: bounded.Bytes, Max: size - 1}, bounded.Check(data, bounded.Limits{Bytes: size - 1}))
		require.Equal(t, &bounded.Error{Unit: bounded.Values, Max: values - 1}, bounded.Check(data, bounded.Limits{Values: values - 1}))
		require.Equal(t, &bounded.Error{Unit: bounded.Depth, Max: depth - 1}, bounded.Check(data, bounded.Limits{Depth: depth - 1}))
	})
}
