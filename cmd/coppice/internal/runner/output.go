package runner

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/tree"
)

// MaxOutputBytes is how much output is read for [Result]. It exceeds the limit of a result to allow for indented JSON.
const MaxOutputBytes = 4 * tree.MaxResultBytes

// Result converts output to a result. One JSON value is that value, with its digits. White space alone is no result.
// Other text is a string, without its last line ending. Output is UTF-8, unless its byte order mark says otherwise.
// An error dead-letters the job with tree.ReasonBadResult.
func Result(output []byte) (json.RawMessage, error) {
	output, err := input.DecodeBytes(output, nil)
	switch {
	case err != nil:
		return nil, BadResult(errors.New("the output is not valid UTF-8; convert text to UTF-8, and encode binary data as base64"))
	case bytes.IndexByte(output, 0) >= 0:
		return nil, BadResult(errors.New("the output has a NUL byte, which PostgreSQL cannot store; encode binary data as base64"))
	case len(bytes.TrimSpace(output)) == 0:
		return nil, nil
	case json.Valid(output):
		return output, nil
	}
	if line, ok := bytes.CutSuffix(output, []byte("\n")); ok {
		output = bytes.TrimSuffix(line, []byte("\r"))
	}
	return json.Marshal(string(output))
}

// BadResult returns the error that dead-letters a job with tree.ReasonBadResult.
func BadResult(err error) error { return &jobsql.BadResult{Err: err} }

// BadFanOut returns the error that dead-letters a job with tree.ReasonBadFanOut.
func BadFanOut(err error) error { return &jobsql.BadFanOut{Err: err} }
