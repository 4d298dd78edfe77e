package engine

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhatLosesToAControlErrorIsNamed(t *testing.T) {
	t.Parallel()
	down := errors.New("down")
	two := FanOut(nil, nil)
	for name, c := range map[string]struct {
		returned     error
		warning, err string
	}{
		"an error":                {returned: errors.Join(down, down)},
		"a fan-out":               {returned: errors.Join(nil, two)},
		"a wrapped fan-out":       {returned: fmt.Errorf("page 2: %w", two)},
		"an error that is stored": {returned: errors.Join(down, Fatal(nil))},
		"an error and a fan-out":  {errors.Join(down, two), "returned FanOut together with an error", "down"},
		"nested joins":            {fmt.Errorf("%w: %w", errors.Join(two, Fatal(down)), errors.New("late")), "FanOut together", "late\ndown"},
		"an error and a skip":     {errors.Join(Skip("empty"), down), "returned Skip together with an error", "down"},
		"an error and a snooze":   {errors.Join(Snooze(0), down), "returned Snooze together with an error", "down"},
		"two fan-outs":            {errors.Join(two, FanOut(nil)), "1 child was not created", ""},
		"a fan-out in Cancel":     {Cancel(two), "2 children were not created", ""},
	} {
		got, ok := ignoredInJoin(c.returned)
		assert.Equal(t, c.warning != "", ok, name)
		assert.Contains(t, got.warning, c.warning, name)
		assert.Equal(t, c.err, got.err, name)
	}
}
