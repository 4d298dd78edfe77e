// Package payload encrypts and decrypts the values that jobs carry. docs/reference/encryption.md describes the behavior.
//
// A store's [Cipher] comes from pgdb.DB.Cipher. Package enqueue encrypts the args of every plan that it inserts. Whatever
// else stores a user's value checks its size, then calls [Cipher.Encrypt], and reads it back with [Cipher.Decode].
package payload

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// DecryptOnly is a codec with which new values are stored as plaintext.
type DecryptOnly struct{ storetype.Codec }

// MaxOverhead is how many bytes a codec may add to a value.
const MaxOverhead = 4 << 10

// The errors of a [Cipher] wrap one of these.
var (
	ErrEncrypt = errors.New("cannot encrypt")
	ErrDecrypt = errors.New("cannot decrypt")
)

// Field says where a value belongs. Its ciphertext cannot be decrypted as any other field.
type Field struct {
	Type string // what the value is, such as "args"
	Kind string // of the job, as stored in its row: never the kind that an alias stands for
	Name string // tells apart the values of one type, such as steps; "": there is only one
}

// Args is the field of a job's args.
func Args(kind string) Field { return Field{Type: "args", Kind: kind} }

// Result is the field of a job's result, in its own row and among its parent's results.
func Result(kind string) Field { return Field{Type: "result", Kind: kind} }

// Checkpoint is the field of a job's checkpoint.
func Checkpoint(kind string) Field { return Field{Type: "checkpoint", Kind: kind} }

// Step is the field of the result of a once-only effect.
func Step(kind, name string) Field { return Field{Type: "step result", Kind: kind, Name: name} }

// additionalData is part of the stored format. None of its parts can contain NUL.
func (f Field) additionalData() []byte {
	return []byte("coppice\x00" + f.Type + "\x00" + f.Kind + "\x00" + f.Name)
}

// Cipher applies a codec to JSON values. The zero value has none: it stores plaintext, and refuses to read ciphertext.
type Cipher struct{ codec storetype.Codec }

// NewCipher returns a cipher that uses codec, which may be nil.
func NewCipher(codec storetype.Codec) Cipher { return Cipher{codec} }

// Codec returns the cipher's codec, or nil.
func (c Cipher) Codec() storetype.Codec { return c.codec }

// HasCodec reports whether the cipher can decrypt.
func (c Cipher) HasCodec() bool { return c.codec != nil }

// Encrypts reports whether new values are encrypted.
func (c Cipher) Encrypts() bool {
	_, only := c.codec.(DecryptOnly)
	return c.codec != nil && !only
}

// Encrypt returns what to store for a JSON value. No value, or null, is returned as it is. Errors: [ErrEncrypt].
func (c Cipher) Encrypt(f Field, raw []byte) ([]byte, error) {
	if !c.Encrypts() || len(raw) == 0 || f.Type != "args" && string(raw) == "null" {
		return raw, nil
	}
	var id string
	var ciphertext []byte
	err := call(func() (err error) {
		id, ciphertext, err = c.codec.Encrypt(raw, f.additionalData())
		return err
	})
	if err == nil {
		err = CheckKeyID(id)
	}
	if added := len(ciphertext) - len(raw); err == nil && added > MaxOverhead {
		err = fmt.Errorf("the codec added %d bytes; the limit is %d", added, MaxOverhead)
	}
	if err != nil {
		return nil, fmt.Errorf("%w the %s: %w", ErrEncrypt, f.Type, err)
	}
	return newEnvelope(id, ciphertext), nil
}

// EncryptPlan returns the plan with its args encrypted, apart from those that already are. It does not change p.
func (c Cipher) EncryptPlan(p *tree.Plan) (*tree.Plan, error) {
	if !c.Encrypts() || !slices.ContainsFunc(p.Specs, func(s tree.Spec) bool { return KeyID(s.Args) == "" }) {
		return p, nil
	}
	out := *p
	out.Specs = slices.Clone(p.Specs)
	if err := c.EncryptArgs(&out); err != nil {
		return nil, err
	}
	return &out, nil
}

// EncryptArgs is [Cipher.EncryptPlan] without the copy, for the owner of a plan that may be large.
func (c Cipher) EncryptArgs(p *tree.Plan) error {
	for i := 0; i < len(p.Specs) && c.Encrypts(); i++ {
		s := &p.Specs[i]
		if KeyID(s.Args) != "" {
			continue
		}
		args, err := c.Encrypt(Args(s.Kind), s.Args)
		if err != nil {
			return fmt.Errorf("coppice: job at %s (kind %q): %w", p.Path(i), s.Kind, err)
		}
		s.Args = args
	}
	return nil
}

// Decrypt returns the JSON that a stored value stands for, which is the value itself if it is not encrypted. Errors:
// [ErrDecrypt].
func (c Cipher) Decrypt(f Field, stored []byte) ([]byte, error) {
	if !IsEncrypted(stored) {
		return stored, nil
	}
	id, ciphertext, err := parseEnvelope(stored)
	if err != nil {
		return nil, fmt.Errorf("%w the %s: %w", ErrDecrypt, f.Type, err)
	}
	var raw []byte
	if err = errors.New("no encryption keys are configured"); c.codec != nil {
		err = call(func() (err error) {
			raw, err = c.codec.Decrypt(id, ciphertext, f.additionalData())
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("%w the %s with key %q: %w", ErrDecrypt, f.Type, id, err)
	}
	return raw, nil
}

// RedactPlanError is [Cipher.Redact] for an error from planning jobs, which may be any error.
func (c Cipher) RedactPlanError(err error) error {
	e, ok := err.(*tree.InvalidError) //nolint:errorlint // package tree returns it unwrapped
	if !ok || c.codec == nil || e.Field != "args" || !strings.HasPrefix(e.Problem, "do not encode") {
		return err
	}
	redacted := *e
	redacted.Problem = "do not encode as JSON" + detailsLeftOut
	return &redacted
}

// Redact replaces an error from encoding or decoding a value with one that names only types, unless the cipher has no
// codec. The errors of encoding/json and of custom encoders quote values and map keys.
func (c Cipher) Redact(err error) error {
	if err == nil || c.codec == nil {
		return err
	}
	switch e := err.(type) { //nolint:errorlint // the text of a wrapper is unknown
	case *json.UnsupportedTypeError, *json.InvalidUnmarshalError:
		return err
	case *json.MarshalerError:
		return fmt.Errorf("json: the encoder of type %v failed"+detailsLeftOut, e.Type)
	case *json.UnmarshalTypeError:
		what, _, _ := strings.Cut(e.Value, " ")
		if !slices.Contains([]string{"array", "bool", "number", "object", "string"}, what) {
			what = "value"
		}
		return fmt.Errorf("json: cannot unmarshal %s into Go value of type %v"+detailsLeftOut, what, e.Type)
	}
	return fmt.Errorf("error of type %T"+detailsLeftOut, err)
}

const detailsLeftOut = " (details left out because payloads are encrypted)"

// call turns a panic of a codec into an error. The panic's value may contain plaintext.
func call(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the codec panicked with a %T", p)
		}
	}()
	return f()
}
