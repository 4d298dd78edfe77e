package failure_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestResultThatCannotBeStoredIsBad(t *testing.T) {
	t.Parallel()
	for raw, want := range map[string]string{
		`"1234567"`:     "9 bytes of JSON are more than 8",
		"\"12345\xff\"": "its values are not valid UTF-8",
	} {
		_, err := failure.StoredResult(payload.Cipher{}, "mail", []byte(raw), 8)
		var bad *jobsql.BadResult
		require.ErrorAs(t, err, &bad)
		assert.EqualError(t, bad.Err, want)
	}
}

// fakeCodec appends the additional data, so that its ciphertext shows for which field it was made.
type fakeCodec struct {
	storetype.Codec
	err error
}

func (c fakeCodec) Encrypt(plaintext, additionalData []byte) (string, []byte, error) {
	return "key", fmt.Appendf(nil, "%s%s", plaintext, additionalData), c.err
}

func TestResultIsMeasuredBeforeItIsEncrypted(t *testing.T) {
	t.Parallel()
	raw := []byte(`"123456"`)
	for _, cipher := range []payload.Cipher{{}, payload.NewCipher(fakeCodec{})} {
		want, err := cipher.Encrypt(payload.Result("mail"), raw)
		require.NoError(t, err)
		got, err := failure.StoredResult(cipher, "mail", raw, len(raw))
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
}

func TestFailureToEncryptIsNotABadResult(t *testing.T) {
	t.Parallel()
	_, err := failure.StoredResult(payload.NewCipher(fakeCodec{err: io.EOF}), "mail", []byte("1"), 8)
	assert.ErrorIs(t, err, payload.ErrEncrypt)
	assert.NotErrorAs(t, err, new(*jobsql.BadResult))
}

func TestFanOutIsRepeatedAfterAnErrorThatMayPass(t *testing.T) {
	t.Parallel()
	for name, err := range map[string]error{
		"a lost connection":   io.ErrUnexpectedEOF,
		"no response":         context.DeadlineExceeded,
		"a deadlock":          &pgconn.PgError{Code: "40P01"},
		"a statement timeout": &pgconn.PgError{Code: "57014"},
		"a missing privilege": &pgconn.PgError{Code: "42501"},
	} {
		assert.NoError(t, failure.OfFanOut(1, err), name)
	}
	assert.NoError(t, failure.OfFanOut(1, nil))
}

func TestRefusedFanOutFailsItsAttempt(t *testing.T) {
	t.Parallel()
	const parent = 7
	for name, tc := range map[string]struct {
		err  error
		text string
		bad  bool // the key's holder cannot end before the parent, so no later attempt can succeed
	}{
		"a dead child":      {err: &storetype.DeadChildError{Key: "k", ID: 9}, text: "dead letter 9"},
		"another job's key": {err: &storetype.DuplicateError{ID: 3}},
		"the job's own key": {err: &storetype.DuplicateError{Key: "k", Path: "p", ID: parent, Waits: true}, text: `"k" of p is the job's own`, bad: true},
		"an ancestor's key": {err: &storetype.DuplicateError{ID: 3, Waits: true}, text: "job 3 above it", bad: true},
		"a successor's key": {err: &storetype.DuplicateError{ID: 9, Behind: true}, text: "job 9 behind it in its group", bad: true},
		"no new child":      {err: enqueue.ErrNoNewChild},
		"an invalid plan":   {err: tree.ErrInvalid},
		"a failing codec":   {err: payload.ErrEncrypt},
		"a constraint":      {err: &pgconn.PgError{Code: "23514"}},
		"unencodable text":  {err: &pgconn.PgError{Code: "22021", Message: `invalid byte sequence for encoding "EUC_JP"`}, text: pgdb.EncodingHint},
	} {
		got := failure.OfFanOut(parent, fmt.Errorf("fan out: %w", tc.err))
		assert.ErrorContains(t, got, tc.text, name)
		_, bad := errors.AsType[*jobsql.BadFanOut](got)
		assert.Equal(t, tc.bad, bad, name)
		if !tc.bad {
			assert.ErrorIs(t, got, tc.err, name)
		}
	}
}
