package dlq_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/tree"
)

func TestErrReportsRefusals(t *testing.T) {
	t.Parallel()
	require.NoError(t, (*dlq.Retried)(nil).Err())
	require.NoError(t, (*dlq.Deleted)(nil).Err())
	require.NoError(t, (&dlq.Retried{Jobs: 3}).Err())

	var refused []dlq.Refusal
	for id := range tree.ID(5) {
		refused = append(refused, dlq.Refusal{ID: id + 1, Because: dlq.RefusedNotDead, State: tree.Ready})
	}
	require.EqualError(t, (&dlq.Deleted{Refused: refused[:1]}).Err(), "coppice: job 1 is not in the dead-letter queue: it is ready")
	err := (&dlq.Retried{Refused: refused}).Err()
	require.Regexp(t, `^coppice: 5 entries were refused:\njob 1 .*\njob 2 .*\njob 3 .*\nand 2 more$`, err.Error())
	var details *dlq.RefusedError
	require.ErrorAs(t, err, &details)
	require.Equal(t, refused, details.Refused)
}
