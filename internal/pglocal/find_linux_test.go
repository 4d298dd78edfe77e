package pglocal

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestAProgramThatWasJustWrittenIsInspectedOnceItIsClosed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	folder := t.TempDir()
	file, err := os.OpenFile(filepath.Join(folder, "postgres"), os.O_CREATE|os.O_WRONLY, 0o755)
	require.NoError(t, err)
	_, err = file.WriteString("#!/bin/sh\necho 'postgres (PostgreSQL) 18.3'\n")
	require.NoError(t, err)
	if _, err = inspect(t.Context(), folder); err == nil {
		require.NoError(t, file.Close())
		t.Skip("this kernel runs programs that are open for writing")
	}
	require.ErrorIs(t, err, syscall.ETXTBSY, "it does not wait forever")

	time.AfterFunc(50*time.Millisecond, func() { _ = file.Close() })
	got, err := inspect(t.Context(), folder)
	require.NoError(t, err)
	require.Equal(t, 18, got.major)
}
