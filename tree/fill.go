package tree

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// fieldError is a problem with one field, before the plan adds the node's path.
type fieldError struct{ field, problem string }

func (e fieldError) Error() string { return e.field + ": " + e.problem }

func wrong(field, format string, a ...any) error {
	return fieldError{field, fmt.Sprintf(format, a...)}
}

// fill applies the node's options to s, encodes its args and checks everything.
func (n *Node) fill(s *Spec) error {
	if n.args == nil {
		return wrong("args", "are nil")
	}
	kind, err := KindOf(n.args) // first, because all other errors include the kind
	if err != nil {
		return wrong("kind", "%v", err)
	}
	s.Queue, s.MaxAttempts = DefaultQueue, DefaultMaxAttempts
	s.OnDead, s.OnLost, s.OnDuplicate = Wait, LostRetry, Ignore
	place := *s
	if err := n.apply(s); err != nil {
		s.Kind = kind
		return err
	}
	s.Parent, s.Root, s.ordinal = place.Parent, place.Root, place.ordinal // options must not change these
	s.Kind, s.Children, s.Finalizes = kind, len(n.children), n.finalizes || s.SealBy > 0
	if err := n.fillArgs(s); err != nil {
		return err
	}
	return s.check()
}

// apply applies the options to s and turns a panic into an error. Options may be user code, and a fan-out is planned
// after the handler has ended, where nothing else would recover a panic.
func (n *Node) apply(s *Spec) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = wrong("options", "one panicked: %s", CleanText(fmt.Sprint(p), 200))
		}
	}()
	for _, option := range n.options {
		if option == nil {
			return wrong("options", "one is nil")
		}
		option(s)
	}
	return nil
}

func (n *Node) fillArgs(s *Spec) error {
	raw, err := encode(n.args)
	if err != nil {
		return wrong("args", "do not encode as JSON: %s", CleanText(err.Error(), 500))
	}
	s.Args = raw
	if err := CheckJSON(raw, MaxArgsBytes); err != nil {
		return wrong("args", "%v", err)
	}
	if err := CheckStrings(n.args, raw); err != nil {
		return wrong("args", "%v", err)
	}
	return nil
}

// CheckArgs returns an error unless raw is valid as a job's args: JSON of at most [MaxArgsBytes] that PostgreSQL
// accepts.
func CheckArgs(raw []byte) error {
	if len(raw) <= MaxArgsBytes && !json.Valid(raw) {
		return wrong("args", "are not JSON: %s", Clip(string(raw), 80))
	}
	if err := CheckJSON(raw, MaxArgsBytes); err != nil {
		return wrong("args", "%v", err)
	}
	return nil
}

// CheckTags reports what is wrong with a job's tags, or nil.
func CheckTags(tags []string) error {
	if len(tags) > MaxTags {
		return wrong("tags", "%d are more than %d", len(tags), MaxTags)
	}
	for _, t := range tags {
		if err := checkName(t, MaxTagBytes); err != nil {
			return wrong("tags", "%v", err)
		}
	}
	return nil
}

// encode is like Encode but turns a panic in a custom encoder into an error.
func encode(v any) (raw []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the encoder of %T panicked: %v", v, p)
		}
	}()
	return Encode(v)
}

// KindOf calls args.Kind and validates the result. It turns nil args or a panic into a descriptive error.
func KindOf(args Args) (kind string, err error) {
	if args == nil {
		return "", fmt.Errorf("args are nil")
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%T.Kind panicked: %s; Kind must work on the zero value", args, CleanText(fmt.Sprint(p), 200))
		}
	}()
	kind = args.Kind()
	return kind, CheckKind(kind)
}

// CheckKind reports what is wrong with a kind, or nil.
func CheckKind(kind string) error { return checkName(kind, MaxKindBytes) }

// CheckQueue reports what is wrong with a queue's name, or nil.
func CheckQueue(name string) error { return checkName(name, MaxQueueBytes) }

// CheckKey reports what is wrong with a dedup key, a child's key, a group or a limit's key, or nil.
func CheckKey(key string) error { return checkName(key, MaxKeyBytes) }

// CheckStep reports what is wrong with the name of a once-only step, or nil. The name must not contain [StepSeparator].
func CheckStep(name string) error {
	if strings.Contains(name, StepSeparator) {
		return fmt.Errorf("%q has %q in it, which separates step names: name one step at a time", Clip(name, 40), StepSeparator)
	}
	return CheckKey(name)
}

// StepSeparator separates the names of a job's once-only steps when several are in flight.
const StepSeparator = ", "

func (s *Spec) check() error {
	if err := CheckQueue(s.Queue); err != nil {
		return wrong("queue", "%v", err)
	}
	if s.Priority < MinPriority || s.Priority > MaxPriority {
		return wrong("priority", "%d is outside %d to %d", s.Priority, MinPriority, MaxPriority)
	}
	if s.MaxAttempts < 1 || s.MaxAttempts > MaxAttemptLimit {
		return wrong("max attempts", "%d is outside 1 to %d", s.MaxAttempts, MaxAttemptLimit)
	}
	if err := s.checkTimes(); err != nil {
		return err
	}
	if !s.OnDead.valid() {
		return wrong("on dead", "%q is no dead-child policy; there are %q, %q and %q", Clip(string(s.OnDead), 40), Wait, Proceed, Fail)
	}
	if s.Tolerate < 0 || s.Tolerate > MaxNodes {
		return wrong("tolerate", "%d is outside 0 to %d", s.Tolerate, MaxNodes)
	}
	if !(s.TolerateRatio >= 0 && s.TolerateRatio <= 1) { // written so that NaN fails
		return wrong("tolerate ratio", "%v is outside 0 to 1", s.TolerateRatio)
	}
	if !s.OnDuplicate.valid() {
		return wrong("on duplicate", "%q is no policy for held dedup keys; there are %q, %q and %q", Clip(string(s.OnDuplicate), 40), Ignore, Replace, Skip)
	}
	if s.OnDuplicate != Ignore && s.DedupKey == "" && !s.hasDedup {
		return wrong("on duplicate", "%q needs a dedup key (tree.Dedup): without one nothing is a duplicate", s.OnDuplicate)
	}
	if s.OnDuplicate == Replace && (s.child || s.Finalizes) {
		return wrong("on duplicate", "%q is for jobs that stand alone; members of trees have %q", Replace, Skip)
	}
	if !s.OnLost.valid() {
		return wrong("on lost", "%q is no policy for lost jobs; there are %q and %q", Clip(string(s.OnLost), 40), LostRetry, LostDeadLetter)
	}
	return s.checkWords()
}

func (s *Spec) checkTimes() error {
	for _, d := range []struct {
		field string
		value time.Duration
	}{{"delay", s.Delay}, {"max age", s.MaxAge}, {"deadline", s.Deadline}, {"seal by", s.SealBy}} {
		if d.value < 0 || d.value > MaxDuration {
			return wrong(d.field, "%v is outside 0 to %v", d.value, MaxDuration)
		}
	}
	for _, d := range []struct {
		field string
		value time.Duration
		so    string
	}{{"deadline", s.Deadline, "it would be cancelled before it runs"}, {"max age", s.MaxAge, "it would not be retried once"}} {
		if d.value == 0 {
			continue
		}
		if d.value <= s.Delay {
			return wrong(d.field, "%v is not after its delay of %v: %s", d.value, s.Delay, d.so)
		}
		// This uses the local clock, which may differ from the database's. It catches mistakes of hours; a value within
		// seconds of the limit was borderline anyway.
		if due := time.Until(s.DueAt); d.value <= due {
			return wrong(d.field, "%v is not after its due time, in %v: %s", d.value, due.Round(time.Second), d.so)
		}
	}
	if s.Timeout != NoTimeout && (s.Timeout < 0 || s.Timeout > MaxDuration) {
		return wrong("timeout", "%v is outside 0 to %v; for none use tree.NoTimeout", s.Timeout, MaxDuration)
	}
	if s.Timeout > 0 && s.Timeout < time.Millisecond {
		return wrong("timeout", "%v is below a millisecond, the unit it is kept in", s.Timeout)
	}
	if s.KeepFor != nil && (*s.KeepFor < 0 || *s.KeepFor > MaxDuration) {
		return wrong("keep for", "%v is outside 0 to %v", *s.KeepFor, MaxDuration)
	}
	// PostgreSQL's timestamps have a wider range, but formats with four-digit years do not.
	if year := s.DueAt.UTC().Year(); year < 1 || year > 9999 {
		return wrong("due time", "year %d is outside 1 to 9999", year)
	}
	if s.Backoff != nil {
		if err := s.Backoff.Check(); err != nil {
			return wrong("backoff", "%v", err)
		}
		b := s.Backoff.WithDefaults() // store explicit values, in case the defaults change
		s.Backoff = &b
	}
	return nil
}

func (s *Spec) checkWords() error {
	if s.hasDedup || s.DedupKey != "" {
		if err := checkName(s.DedupKey, MaxKeyBytes); err != nil {
			return wrong("dedup key", "%v", err)
		}
	}
	if s.hasKey || s.ChildKey != "" {
		if !s.child {
			return wrong("key", "names a child among its siblings, and this node is a root; for one live job of a kind use tree.Dedup")
		}
		if err := checkName(s.ChildKey, MaxKeyBytes); err != nil {
			return wrong("key", "%v", err)
		}
	}
	if s.hasGroup || s.GroupKey != "" {
		if err := checkName(s.GroupKey, MaxKeyBytes); err != nil {
			return wrong("group", "%v", err)
		}
	}
	if s.hasLimit || s.LimitKey != "" {
		if err := checkName(s.LimitKey, MaxKeyBytes); err != nil {
			return wrong("limit", "%v", err)
		}
	}
	if err := CheckTags(s.Tags); err != nil {
		return err
	}
	return checkMeta(s.Meta)
}

func checkMeta(meta map[string]string) error {
	size := 2
	for k, v := range meta {
		for _, text := range []string{k, v} {
			if err := checkText(text); err != nil {
				return wrong("meta", "%q %v", Clip(text, 40), err)
			}
		}
		if k == "" {
			return wrong("meta", "a key is empty")
		}
		size += len(k) + len(v) + 6
	}
	if 6*size <= MaxMetaBytes { // escaping expands text at most sixfold
		return nil
	}
	raw, err := json.Marshal(meta)
	if err != nil {
		return wrong("meta", "does not encode as JSON: %v", err)
	}
	if len(raw) > MaxMetaBytes {
		return wrong("meta", "%d bytes of JSON are more than %d", len(raw), MaxMetaBytes)
	}
	return nil
}

// checkName validates a name that people type, compare and see in lists.
func checkName(s string, limit int) error {
	switch {
	case s == "":
		return fmt.Errorf("is empty")
	case len(s) > limit:
		return fmt.Errorf("%q has %d bytes, more than %d", Clip(s, 40), len(s), limit)
	}
	if err := checkText(s); err != nil {
		return fmt.Errorf("%q %w", Clip(s, 40), err)
	}
	if strings.TrimSpace(s) == "" {
		return fmt.Errorf("%q is blank", Clip(s, 40))
	}
	return nil
}

// checkText refuses what PostgreSQL's text type cannot hold.
func checkText(s string) error {
	if !utf8.ValidString(s) {
		return fmt.Errorf("is not valid UTF-8")
	}
	if strings.IndexByte(s, 0) >= 0 {
		return fmt.Errorf("holds a NUL character, which PostgreSQL cannot store")
	}
	return nil
}
