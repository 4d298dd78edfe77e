package tree

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/validate"
)

// Dedup gives the job a key, of 1 to [MaxKeyBytes] bytes, that only one job of the schema can hold; [OnDuplicate] says
// what happens to a second one. The key is free again when its job has ended or died, unless [DedupFor] keeps it. It
// is not free while the job runs, so a handler cannot insert the next job under its own job's key.
func Dedup(key string) Option {
	return func(s *Spec) {
		s.DedupKey = key
		s.hasDedup = true
		s.dedupSource = nil
	}
}

// DedupByArgs is [Dedup] with a key that is made from the job's kind and args. It is [DedupBy] with the args as the only value.
// Later changes to the job, by an insert hook or an operator, do not change the key that it holds. A dead letter holds none, so after
// an edit it is compared with newer jobs by its new args.
func DedupByArgs() Option { return dedupFrom(&dedupSource{args: true}) }

// DedupBy is [Dedup] with a key that is made from the job's kind and some values, such as the fields that identify its
// work. Without values, all jobs of the kind share one key.
//
// The values are compared as JSON. The order of an object's keys does not matter. Numbers are compared digit by digit, and
// times with their zones. Like args, the values are encoded at the insert. A struct whose fields are all unexported or tagged
// `json:"-"` is rejected, because all its values would share one key.
//
// The key is the kind, a colon and a SHA-256 hash. It does not depend on encryption, so someone who can read it can
// confirm a guess of the values. To prevent that, add a secret to them.
func DedupBy(values ...any) Option { return dedupFrom(&dedupSource{values: slices.Clone(values)}) }

// DedupFor makes the job keep its dedup key for d after it completes or is skipped, by the database's clock, even without
// history. Until then, every insert with that key is a duplicate, and [Replace] changes nothing. Death, cancellation, a completed
// undo or a rerun of the job's fan-out frees the key. Retried dead letters and a backfill's own jobs have none, so the work
// can happen again. If it must not, use [OnceFor].
//
// It needs [Dedup], [DedupByArgs] or [DedupBy]. d is at most [MaxDuration]. Zero, the default, frees the key at the completion.
func DedupFor(d time.Duration) Option { return func(s *Spec) { s.DedupFor = d } }

// OnDuplicate decides what happens to the node if another job holds its dedup key. Default: [Ignore]. The
// others need a key.
func OnDuplicate(p DuplicatePolicy) Option { return func(s *Spec) { s.OnDuplicate = p } }

// dedupSource is what a key is made from. Options run before the kind and args are known, so the key is made afterwards.
type dedupSource struct {
	args   bool
	values []any
}

func dedupFrom(source *dedupSource) Option {
	return func(s *Spec) {
		s.DedupKey = ""
		s.dedupSource = source
	}
}

// deriveDedupKey sets the key that DedupBy or DedupByArgs has asked for. Keys are stored, so their form must never change.
func (s *Spec) deriveDedupKey() error {
	source := s.dedupSource
	if source == nil {
		return nil
	}
	values := source.values
	if source.args {
		if s.Kind == GroupKind {
			return fieldErrorf("dedup key", "a group has no args, so tree.DedupByArgs would give all groups one key; use tree.Dedup")
		}
		values = []any{s.Args}
	}
	hash := sha256.New()
	for i, value := range values {
		// An encoder's own error is left out, because it may quote a value that is secret.
		raw, err := encode(value, value)
		if err != nil {
			return fieldErrorf("dedup key", "value %d of tree.DedupBy, a %T, does not encode as JSON", i+1, value)
		}
		if err := validate.Strings(value, raw); err != nil {
			return fieldErrorf("dedup key", "the values of tree.DedupBy %v", err)
		}
		if bytes.Contains(raw, []byte("{}")) && !validate.EveryPart(reflect.ValueOf(validate.AsPointer(value)), 0, showsContent) {
			return fieldErrorf("dedup key", "value %d of tree.DedupBy, a %T, has a struct with only unexported or ignored fields, "+
				"so different jobs would share the key; export the fields, or pass each as a value", i+1, value)
		}
		// Objects are decoded as maps, which are encoded in the order of their keys. A newline ends each value.
		var decoded any
		decoder := json.NewDecoder(bytes.NewReader(raw))
		decoder.UseNumber()
		if decoder.Decode(&decoded) != nil || json.NewEncoder(hash).Encode(decoded) != nil {
			return fieldErrorf("dedup key", "value %d of tree.DedupBy is nested too deeply", i+1)
		}
	}
	Dedup(s.Kind + ":" + hex.EncodeToString(hash.Sum(nil)))(s)
	return nil
}

// showsContent is false for a struct that has fields, but only unexported or ignored ones, and so always encodes as {}.
func showsContent(v reflect.Value) bool {
	if v.Kind() != reflect.Struct || v.Type().Size() == 0 {
		return true
	}
	return slices.ContainsFunc(reflect.VisibleFields(v.Type()), func(f reflect.StructField) bool {
		return f.IsExported() && f.Tag.Get("json") != "-"
	})
}

func (s *Spec) checkDedupFor() error {
	switch {
	case s.DedupFor == 0:
		return nil
	case s.DedupFor < 0 || s.DedupFor > MaxDuration:
		return fieldErrorf("dedup for", "%v is outside 0 to %v", s.DedupFor, MaxDuration)
	case s.DedupKey == "" && !s.hasDedup:
		return fieldErrorf("dedup for", "needs a key to keep; add tree.Dedup, tree.DedupByArgs or tree.DedupBy")
	case s.Kind == SignalKind:
		return fieldErrorf("dedup for", "does not apply to a step that waits for a signal; set it on the step's parent")
	}
	return nil
}
