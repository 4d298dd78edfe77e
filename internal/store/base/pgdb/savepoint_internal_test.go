package pgdb

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFailedRollbackToASavepointIsReportedUnlessTheConnectionWasLost(t *testing.T) {
	t.Parallel()
	failRollback := func(_ context.Context, text string) error {
		if strings.HasPrefix(text, "ROLLBACK") {
			return errors.New("conn closed")
		}
		return nil
	}
	for cause, want := range map[error]string{
		io.ErrUnexpectedEOF:   "unexpected EOF",
		errors.New("refused"): "refused (and the savepoint could not be rolled back: conn closed)",
	} {
		err := inSavepoint(t.Context(), failRollback, func() error { return cause })
		require.ErrorIs(t, err, cause)
		require.EqualError(t, err, want)
	}
}
