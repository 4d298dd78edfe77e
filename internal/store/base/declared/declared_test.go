package declared

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeclarationsAndOperatorsTakeTurns(t *testing.T) {
	t.Parallel()
	// "7>30" declares 7, after which the queue has 30. "=90" is an operator's change.
	for name, steps := range map[string]string{
		"a restart":                           "7>7 7>7 =90 7>90 =1 7>1",
		"a new value":                         "7>7 30>30 3>3 =90 14>90 100>100 5>5",
		"the first after a longer setting":    "=90 7>90 7>90 14>90 =14 14>14 3>3",
		"the first after a shorter setting":   "=1 7>7",
		"a rolling extension":                 "7>7 30>30 7>30 30>30",
		"a rolling reduction":                 "30>30 7>7 30>30 7>7",
		"an operator between two versions":    "7>7 30>30 =90 7>90 30>90",
		"an extension to the earlier value":   "30>30 7>7 =30 30>30 7>30",
		"a confirmed rollback":                "7>7 30>30 7>30 =7 7>7 30>30",
		"the same without a restart":          "7>7 30>30 7>30 =7 30>30 =7 30>7",
		"an operator who returns to the code": "30>30 7>7 =90 =7 30>30",
	} {
		var record Record[int]
		current := math.MaxInt
		for step := range strings.FieldsSeq(steps) {
			given, want, isDeclared := strings.Cut(strings.TrimPrefix(step, "="), ">")
			value, err := strconv.Atoi(given)
			require.NoError(t, err)
			if !isDeclared {
				current = value
				continue
			}
			var verdict Verdict
			if record, verdict = record.Declare(value, current, current != math.MaxInt, cmp.Less); verdict == Applies {
				current = value
			}
			require.Equal(t, want, strconv.Itoa(current), "%s, at %s", name, step)
		}
	}
}
