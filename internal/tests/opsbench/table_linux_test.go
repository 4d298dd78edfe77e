package opsbench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// cost is what one run of an operation took. It is zero if the case was not selected.
type cost struct {
	items      int
	cpu        time.Duration
	statements int    // as the server counts them, so with BEGIN, COMMIT and settings
	pages      int    // that the statements touched
	costliest  string // a line for each of the slowest statements
}

func (c cost) each(total int) float64 { return float64(total) / float64(max(1, c.items)) }

func (c cost) microseconds() float64 { return c.each(int(c.cpu.Microseconds())) }

// exceeds reports whether an item costs more than in the other run by a factor in time, or by three in pages, of which a deeper index
// alone can need twice as many. A few milliseconds or pages are noise.
func (c cost) exceeds(other cost, factor float64) bool {
	slower := c.cpu > 30*time.Millisecond && c.microseconds() > factor*other.microseconds()
	readsMore := c.pages > 1000 && c.each(c.pages) > 3*other.each(other.pages)
	return other.items > 0 && (slower || readsMore)
}

type sizes struct{ small, large cost }

type row struct {
	operation, via      string
	unanalyzed, crowded sizes
}

func (r row) cost() float64 {
	return max(r.unanalyzed.large.microseconds(), r.crowded.large.microseconds())
}

// growth names what makes an item cost more.
func (r row) growth() string {
	var marks []string
	if r.unanalyzed.large.exceeds(r.unanalyzed.small, 1.5) || r.crowded.large.exceeds(r.crowded.small, 1.5) {
		marks = append(marks, "**size**")
	}
	if r.crowded.large.exceeds(r.unanalyzed.large, 2) {
		marks = append(marks, "**unrelated jobs**")
	}
	return strings.Join(marks, ", ")
}

const legend = `
All figures are for one item. Times are µs of CPU, at a tenth of the items and at all.
Statements and pages are at all items, in the unanalyzed database and in the crowded one.
`

// table returns Markdown, with the costliest row first.
func table(title string, rows []row) string {
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.cost(), a.cost()) })
	var text strings.Builder
	text.WriteString(`
| ` + title + ` | Through | Items | Unanalyzed, µs | Crowded, µs | Statements | Pages | Grows with |
| --- | --- | ---: | ---: | ---: | ---: | ---: | --- |
`)
	for _, r := range rows {
		u, c := r.unanalyzed.large, r.crowded.large
		fmt.Fprintf(&text, "| %s | %s | %d | %.0f → %.0f | %.0f → %.0f | %.2f, %.2f | %.1f, %.1f | %s |\n", r.operation, r.via, max(u.items, c.items),
			r.unanalyzed.small.microseconds(), u.microseconds(), r.crowded.small.microseconds(), c.microseconds(),
			u.each(u.statements), c.each(c.statements), u.each(u.pages), c.each(c.pages), r.growth())
	}
	return text.String()
}

func TestGrowthIsMarked(t *testing.T) {
	t.Parallel()
	of := func(small, large, largePages int) sizes {
		return sizes{
			cost{items: 100, cpu: time.Duration(small) * time.Millisecond, pages: 500},
			cost{items: 1000, cpu: time.Duration(large) * time.Millisecond, pages: largePages},
		}
	}
	linear := of(10, 100, 5000)
	for name, c := range map[string]struct {
		unanalyzed, crowded sizes
		want                string
	}{
		"linear":            {linear, linear, ""},
		"quadratic time":    {of(10, 1000, 5000), linear, "**size**"},
		"quadratic pages":   {of(10, 100, 50_000), linear, "**size**"},
		"a scan of a table": {linear, of(300, 400, 5000), "**unrelated jobs**"},
		"too short to tell": {of(1, 20, 5000), of(1, 20, 5000), ""},
		"one database":      {sizes{}, linear, ""},
	} {
		assert.Equal(t, c.want, row{unanalyzed: c.unanalyzed, crowded: c.crowded}.growth(), name)
	}
}
