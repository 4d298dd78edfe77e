package enginetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"

	"github.com/coppicehq/coppice/internal/validate"
)

// maxDifferences is how many differences between two JSON values are listed.
const maxDifferences = 10

// absent stands for a field or an element that one of two values lacks.
type absent struct{}

// diffJSON lists the places where two JSON values differ. Nil is null.
func diffJSON(path string, got, want json.RawMessage) []string {
	if bytes.Equal(got, want) {
		return nil
	}
	differences := diffValues(nil, path, parseJSON(got), parseJSON(want))
	if more := len(differences) - maxDifferences; more > 0 {
		differences = append(differences[:maxDifferences], fmt.Sprintf("and %d more", more))
	}
	return differences
}

func parseJSON(raw json.RawMessage) (v any) {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	_ = d.Decode(&v) // it is valid or empty
	return v
}

func diffValues(out []string, path string, got, want any) []string {
	switch want := want.(type) {
	case map[string]any:
		if got, ok := got.(map[string]any); ok {
			all := maps.Clone(got)
			maps.Copy(all, want)
			for _, key := range sortedKeys(all) {
				out = diffValues(out, path+"."+key, field(got, key), field(want, key))
			}
			return out
		}
	case []any:
		if got, ok := got.([]any); ok {
			for i := range max(len(got), len(want)) {
				out = diffValues(out, fmt.Sprintf("%s[%d]", path, i), element(got, i), element(want, i))
			}
			return out
		}
	case json.Number:
		if got, ok := got.(json.Number); ok && sameNumber(got, want) {
			return out
		}
	default:
		if got == want {
			return out
		}
	}
	return append(out, fmt.Sprintf("%s: got %s, want %s", path, formatJSON(got), formatJSON(want)))
}

func sameNumber(a, b json.Number) bool {
	const bits = 256
	x, _, errA := big.ParseFloat(string(a), 10, bits, big.ToNearestEven)
	y, _, errB := big.ParseFloat(string(b), 10, bits, big.ToNearestEven)
	return a == b || errA == nil && errB == nil && x.Cmp(y) == 0
}

func field(object map[string]any, key string) any {
	if v, ok := object[key]; ok {
		return v
	}
	return absent{}
}

func element(array []any, i int) any {
	if i < len(array) {
		return array[i]
	}
	return absent{}
}

func formatJSON(v any) string {
	if v == (absent{}) {
		return "nothing"
	}
	raw, _ := validate.Encode(v) // it was decoded from JSON
	return shorten(string(raw))
}

// maxDiffCells bounds the table of a line diff. Beyond it, the differing parts are shown one after the other.
const maxDiffCells = 4 << 20

// edit is one line of a diff: the wanted line i, the actual line j, or both if they match. The other index is -1.
type edit struct{ i, j int }

// align finds a longest common subsequence of n wanted and m actual lines.
func align(n, m int, match func(i, j int) bool) (edits []edit) {
	head, tail := 0, 0
	for ; head < min(n, m) && match(head, head); head++ {
		edits = append(edits, edit{head, head})
	}
	for tail < min(n, m)-head && match(n-1-tail, m-1-tail) {
		tail++
	}
	rows, columns := n-head-tail, m-head-tail
	length := func(int, int) int32 { return 0 } // of the subsequence from these lines on
	if rows*columns <= maxDiffCells {
		table := make([]int32, (rows+1)*(columns+1))
		length = func(i, j int) int32 { return table[i*(columns+1)+j] }
		for i := rows - 1; i >= 0; i-- {
			for j := columns - 1; j >= 0; j-- {
				best := max(length(i+1, j), length(i, j+1))
				if match(head+i, head+j) {
					best = length(i+1, j+1) + 1
				}
				table[i*(columns+1)+j] = best
			}
		}
	}
	for i, j := 0, 0; i < rows || j < columns; {
		switch {
		case i < rows && j < columns && match(head+i, head+j):
			edits, i, j = append(edits, edit{head + i, head + j}), i+1, j+1
		case j == columns || i < rows && length(i+1, j) >= length(i, j+1):
			edits, i = append(edits, edit{head + i, -1}), i+1
		default:
			edits, j = append(edits, edit{-1, head + j}), j+1
		}
	}
	for ; tail > 0; tail-- {
		edits = append(edits, edit{n - tail, m - tail})
	}
	return edits
}
