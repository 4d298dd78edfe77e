package deadletter

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheLargestArgsBoundTheBatchesOfAnEdit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ stored, edited, want int }{
		{2, 2, 1_000},
		{64 << 10, 2, 256},
		{2, 64 << 10, 256},
		{1 << 20, 2, 100},
	} {
		var b editBatches
		b.note(editedJob{args: strings.Repeat("1", c.stored)}, Edit{Args: make([]byte, c.edited)})
		b.note(editedJob{args: "1"}, Edit{})
		assert.Equal(t, []int{100, c.want}, []int{b.size(false), b.size(true)}, "%+v", c)
	}
}
