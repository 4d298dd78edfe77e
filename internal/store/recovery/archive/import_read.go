package archive

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// incoming is a [record] as an import reads it.
type incoming struct {
	ID          int64           `json:"id"`
	Root        int64           `json:"tree"`
	Parent      *int64          `json:"parent"`
	Key         *string         `json:"key"`
	Kind        string          `json:"kind"`
	Queue       string          `json:"queue"`
	CreatedAt   time.Time       `json:"created_at"`
	FailedAt    time.Time       `json:"failed_at"`
	Reason      string          `json:"reason"`
	Fingerprint string          `json:"fingerprint"`
	Error       string          `json:"error"`
	Args        json.RawMessage `json:"args"`
	Attempts    []attempt       `json:"attempts"`
	Logs        []log           `json:"logs"`
	Checkpoint  json.RawMessage `json:"checkpoint"`
	Steps       json.RawMessage `json:"steps"`
	Meta        json.RawMessage `json:"meta"`
	Tags        []string        `json:"tags"`
	DroppedKey  *string         `json:"dropped_key"`
	Kept        bool            `json:"kept"`
	Version     *string         `json:"version"`
	Options     *options        `json:"options"`
	PurgedAt    *time.Time      `json:"purged_at"`
	ImportedAt  *time.Time      `json:"imported_at"`

	hasInputs   bool     // it is a step with dependencies, or below one
	after       []string // the keys of its dependencies
	isScheduled bool     // it belongs to the run of a schedule
}

// lineCounter tells the lines of a stream that a decoder reads ahead in.
type lineCounter struct {
	io.Reader

	read   int64
	passed int     // line ends before breaks
	breaks []int64 // the offsets of the later ones
}

func (c *lineCounter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	offset := c.read
	for line := range bytes.Lines(p[:n]) {
		if offset += int64(len(line)); line[len(line)-1] == '\n' {
			c.breaks = append(c.breaks, offset)
		}
	}
	c.read += int64(n)
	return n, err
}

// lineAt returns the line of an offset, which must not be before that of an earlier call.
func (c *lineCounter) lineAt(offset int64) int {
	for len(c.breaks) > 0 && c.breaks[0] <= offset {
		c.passed, c.breaks = c.passed+1, c.breaks[1:]
	}
	return c.passed + 1
}

// readRecords calls each with the records of a stream, their lines and their sizes. A record may span lines, as after jq.
func readRecords(in io.Reader, each func(r *incoming, line, size int) error) (lines int, _ error) {
	counter := &lineCounter{Reader: in}
	decoder := json.NewDecoder(counter)
	for {
		decoder.More() // skips the space before the record
		start := decoder.InputOffset()
		line, r := counter.lineAt(start), new(incoming)
		err := decoder.Decode(r)
		if errors.Is(err, io.EOF) {
			return counter.lineAt(counter.read) - 1, nil
		}
		if err == nil {
			err = r.check()
		}
		if err != nil {
			return line, fmt.Errorf("line %d: %w", line, explain(err))
		}
		if err := each(r, line, int(decoder.InputOffset()-start)); err != nil {
			return line, err
		}
	}
}

// explain rewords the errors of package json.
func explain(err error) error {
	const noRecord = "not a record of an archive or an export in JSON Lines"
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if wrong.Field == "" {
			return fmt.Errorf("%s: expected an object, got a JSON %s", noRecord, wrong.Value)
		}
		return fmt.Errorf("%s: %q cannot be a JSON %s", noRecord, wrong.Field, wrong.Value)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the input ends in the middle of this record")
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("%s: %w", noRecord, err)
	}
	return err
}

// check reports what would keep the record from being stored, or from running. It fills in what an older record lacks.
func (r *incoming) check() error {
	for _, raw := range []*json.RawMessage{&r.Checkpoint, &r.Steps, &r.Meta} {
		if string(*raw) == "null" {
			*raw = nil
		}
	}
	var meta map[string]string
	var metaErr error
	if r.Meta != nil && json.Unmarshal(r.Meta, &meta) != nil {
		metaErr = errors.New("is not an object of strings")
	}
	r.hasInputs, r.isScheduled = meta[reserved.After] != "", meta[reserved.Schedule] != ""
	if r.hasInputs && json.Unmarshal([]byte(meta[reserved.After]), &r.after) != nil {
		metaErr = errors.New("has invalid dependencies")
	}
	if r.Options == nil {
		r.Options = r.guessOptions(meta)
		r.PurgedAt = nil
	}
	o := r.Options
	for _, c := range []struct {
		field string
		err   error
	}{
		{"id", expect(r.ID > 0, "is missing or not positive")},
		{"kind", validate.Kind(r.Kind)},
		{"queue", validate.Queue(r.Queue)},
		{"reason", validate.Kind(r.Reason)},
		{"created_at", expect(!r.CreatedAt.IsZero(), "is missing")},
		{"failed_at", expect(!r.FailedAt.IsZero(), "is missing")},
		{"tree", expect(r.hasValidTree(), `does not fit "id" and "parent"`)},
		{"args", cmp.Or(expect(r.Args != nil, "is missing"), checkPayload(r.Args))},
		{"checkpoint", checkPayload(r.Checkpoint)},
		{"steps", cmp.Or(expect(r.Steps == nil || r.Steps[0] == '{', "is not an object"), checkPayload(r.Steps))},
		{"meta", cmp.Or(metaErr, expect(meta[reserved.OnFailure] != jobsql.Hidden, wasHidden), checkPayload(r.Meta))},
		{"tags", validate.Tags(r.Tags)},
		{"options", o.check()},
	} {
		if c.err != nil {
			return fmt.Errorf("%q %w", c.field, c.err)
		}
	}
	return nil
}

const wasHidden = "was hidden when it was exported"

func expect(holds bool, otherwise string) error {
	if holds {
		return nil
	}
	return errors.New(otherwise)
}

func (r *incoming) hasValidTree() bool {
	if r.Parent == nil {
		return r.Root == r.ID
	}
	return 0 < r.Root && r.Root <= *r.Parent && *r.Parent < r.ID
}

// checkPayload has no limit, because encryption adds to a value that was within it.
func checkPayload(raw json.RawMessage) error {
	return cmp.Or(expect(string(raw) != jobsql.HiddenJSON, wasHidden), validate.JSON(raw, len(raw)))
}

func (o *options) check() error {
	switch {
	case o.MaxAttempts < 1:
		return errors.New(`needs "max_attempts" of at least 1`)
	case min(o.Attempt, o.Lost, o.Restores, o.Round, o.TolerateCount) < 0:
		return errors.New("has a negative count")
	case !slices.Contains([]string{string(tree.Wait), string(tree.Proceed), string(tree.Fail), reserved.FailLast}, o.OnDead):
		return errors.New(`has an unknown "on_dead"`)
	case !slices.Contains([]string{string(tree.LostRetry), string(tree.LostDeadLetter)}, o.OnLost):
		return errors.New(`has an unknown "on_lost"`)
	case !o.Sealed && o.Round == 0:
		return errors.New(`needs "sealed" to be true`)
	}
	return nil
}

// guessOptions returns the options of a record from before records had them. The job may have been once-only, so nothing repeats it unasked.
// Its attempts show whether it was a finalizer. If it has none, it may have been one, or a step that waited for a signal or a need, and
// would now run without that.
func (r *incoming) guessOptions(meta map[string]string) *options {
	o := &options{settings: settings{Attempt: 1, MaxAttempts: 1, OnLost: string(tree.LostDeadLetter), OnDead: string(tree.Wait), Sealed: true}}
	waited := slices.ContainsFunc(r.Attempts, func(a attempt) bool { return a.Round > 0 })
	o.HadChildren = waited || meta[reserved.FannedOut] != "" || len(r.Attempts) == 0
	if r.Key == nil { // nothing can depend on it. Its parent's start shows whether that has reached another round.
		o.ParentAtRound = 1
	}
	return o
}

// isPlaintext reports whether the job's args are not encrypted.
func (r *incoming) isPlaintext() bool { return !payload.IsEncrypted(r.Args) }

// encrypt encrypts the values that an export has decrypted, if the cipher has a key, and gives the logs their stored form.
func (r *incoming) encrypt(cipher payload.Cipher) (failed error) {
	encrypt := func(f payload.Field, raw []byte) []byte {
		if payload.IsEncrypted(raw) {
			return raw
		}
		stored, err := cipher.Encrypt(f, raw)
		failed = cmp.Or(failed, err)
		return stored
	}
	r.Args, r.Checkpoint = encrypt(payload.Args(r.Kind), r.Args), encrypt(payload.Checkpoint(r.Kind), r.Checkpoint)
	if r.Steps != nil && cipher.Encrypts() {
		steps, err := payload.MapSteps(r.Kind, r.Steps, encrypt)
		r.Steps, failed = steps, cmp.Or(failed, err)
	}
	for i := range r.Logs {
		if l := &r.Logs[i]; l.Stored == nil {
			text, err := validate.Encode(joblog.Text{Head: tree.CleanText(l.Text, 2*joblog.MaxBytes)})
			l.Kind, failed = r.Kind, cmp.Or(failed, err)
			l.Stored = encrypt(joblog.Field(l.Kind), text)
		}
	}
	return failed
}
