package input

import (
	"strings"
	"unicode"
)

// Nearest returns the known name that was most probably meant by one that does not exist, or "" if none is similar. Of equally similar
// names it returns the first.
func Nearest(name string, known []string) string {
	typed := []rune(strings.ToLower(strings.TrimSpace(name)))
	stem := strings.TrimFunc(string(typed), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) // without wildcards
	limit := min(max(1, len(typed)/3), 5)
	best, bestDistance := "", limit+2
	for _, candidate := range known {
		lower := strings.ToLower(candidate)
		other, d := []rune(lower), limit+2
		if max(len(other)-len(typed), len(typed)-len(other)) <= limit {
			d = editDistance(typed, other)
		}
		if d > limit {
			if d = limit + 1; len(stem) < 2 || !strings.Contains(lower, stem) {
				continue
			}
		}
		if d < bestDistance {
			best, bestDistance = candidate, d
		}
	}
	return best
}

// editDistance counts the insertions, deletions, substitutions and swaps of neighbors that turn a into b.
func editDistance(a, b []rune) int {
	older, old, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range a {
		older, old, row = old, row, older
		row[0] = i + 1
		for j := range b {
			row[j+1] = min(old[j+1], row[j], old[j]) + 1
			if a[i] == b[j] {
				row[j+1] = old[j]
			} else if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], older[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
