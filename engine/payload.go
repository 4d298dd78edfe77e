package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"sync/atomic"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/store/storetype"
)

// Codec encrypts payloads: see [ClientConfig.Codec].
type Codec = storetype.Codec

// ErrDecrypt is wrapped by the error for a payload that cannot be decrypted: the client has no codec, the codec lacks the
// key, or the ciphertext is damaged or belongs to another kind or field.
//
// If that payload is the running job's args or checkpoint, or a result of its steps or children, the job goes to the
// dead-letter queue as [tree.ReasonUndecodable], whatever its handler returns. Retry it once the key is available.
var ErrDecrypt = payload.ErrDecrypt

// decryptFailure records that an attempt could not read one of its job's payloads. A handler that ignored this and
// completed would discard the payload.
type decryptFailure struct {
	first atomic.Pointer[undecodableError]
}

// err returns the error that the attempt must end with, or nil.
func (f *decryptFailure) err() error {
	if e := f.first.Load(); e != nil {
		return e
	}
	return nil
}

// cipher returns the cipher of the job's client.
func (j *JobInfo) cipher() payload.Cipher {
	if j == nil || j.client == nil {
		return payload.Cipher{}
	}
	return j.client.db.Cipher()
}

// RawArgs returns a copy of the job's args as JSON, for [Middleware]. The args are decrypted, so take care where you log them.
//
// Errors: [ErrDecrypt], or that the JobInfo is not that of a handler or middleware.
func (j *JobInfo) RawArgs() (json.RawMessage, error) {
	if j == nil || j.attempt == nil {
		return nil, errors.New("coppice: only handlers and middleware can read the args of a job")
	}
	claimed := j.attempt.claim
	raw, err := j.cipher().Decrypt(payload.Args(claimed.Kind), claimed.Args)
	return bytes.Clone(raw), j.noteDecryptFailure(err)
}

// decodePayload decodes a stored value that the job needs. If it cannot be decrypted, the job will be dead-lettered.
func (j *JobInfo) decodePayload(f payload.Field, stored []byte, into any) error {
	return j.noteDecryptFailure(j.cipher().Decode(f, stored, into))
}

func (j *JobInfo) noteDecryptFailure(err error) error {
	if j != nil && err != nil && isDecryptError(err) {
		j.undecrypted.first.CompareAndSwap(nil, &undecodableError{err})
	}
	return err
}

func isDecryptError(err error) bool {
	return walk(err, func(e error) bool { return e == ErrDecrypt }) //nolint:errorlint // walk visits the chain
}

// checkCheckpoint returns an error if the checkpoint cannot be decrypted. The handler must not run and overwrite it.
func (j *JobInfo) checkCheckpoint() error {
	_, err := j.cipher().Decrypt(payload.Checkpoint(j.Kind), j.checkpoint)
	return j.noteDecryptFailure(err)
}

// storedResult returns what to store for a result from [JobInfo.encode]. Every way to complete a job must call it, even
// without a result. Its errors decide the attempt's outcome.
func (j *JobInfo) storedResult(raw []byte, limit int) ([]byte, error) {
	if err := j.undecrypted.err(); err != nil || raw == nil {
		return nil, err
	}
	return failure.StoredResult(j.cipher(), j.Kind, raw, limit)
}
