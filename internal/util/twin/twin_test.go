package twin_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/util/twin"
)

type (
	code string
	Part struct{ Code code }
	Plan struct {
		Part
		Parts  []Part
		ByCode map[code]Part
		Next   *Part
	}

	InnerPart struct {
		Code   string
		lookup int
	}
	InnerPlan struct {
		InnerPart
		Next   *InnerPart
		ByCode map[string]InnerPart
		Parts  []InnerPart
		state  int
	}
)

func TestOfConvertsNestedTwins(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		public Plan
		inner  InnerPlan
	}{
		{},
		{ // an empty list of a filter matches nothing, and nil everything
			Plan{Parts: []Part{}, ByCode: map[code]Part{}, Next: &Part{}},
			InnerPlan{Parts: []InnerPart{}, ByCode: map[string]InnerPart{}, Next: &InnerPart{}},
		},
		{
			Plan{Part{"a"}, []Part{{"b"}}, map[code]Part{"c": {"d"}}, &Part{"e"}},
			InnerPlan{InnerPart{Code: "a"}, &InnerPart{Code: "e"}, map[string]InnerPart{"c": {Code: "d"}}, []InnerPart{{Code: "b"}}, 0},
		},
	} {
		assert.Equal(t, c.public, twin.Of[Plan](c.inner))
		assert.Equal(t, &c.inner, twin.Of[*InnerPlan](&c.public))
	}
	assert.Nil(t, twin.Of[*Plan]((*InnerPlan)(nil)))
}

func TestCopyMakesTheRestWhole(t *testing.T) {
	t.Parallel()
	whole := InnerPart{Code: "a", lookup: 1}
	rest := twin.Rest(whole)
	assert.Equal(t, InnerPart{lookup: 1}, rest)
	twin.Copy(&rest, twin.Of[Part](whole))
	assert.Equal(t, whole, rest)
	assert.Equal(t, InnerPlan{state: 2}, twin.Rest(InnerPlan{InnerPart: InnerPart{Code: "a"}, state: 2}))
}

func TestAFieldIsNeverDropped(t *testing.T) {
	t.Parallel()
	assert.PanicsWithValue(t, "twin_test.Part lacks the field Queue of struct { Queue string }", func() { twin.Of[Part](struct{ Queue string }{}) })
}
