package tree

import (
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/validate"
)

func (s *Spec) check() error {
	if err := validate.Queue(s.Queue); err != nil {
		return fieldErrorf("queue", "%v", err)
	}
	if s.Priority < MinPriority || s.Priority > MaxPriority {
		return fieldErrorf("priority", "%d is outside %d to %d", s.Priority, MinPriority, MaxPriority)
	}
	if s.MaxAttempts < 1 || s.MaxAttempts > MaxAttemptLimit {
		return fieldErrorf("max attempts", "%d is outside 1 to %d", s.MaxAttempts, MaxAttemptLimit)
	}
	if err := s.checkSignals(); err != nil {
		return err
	}
	if err := s.checkTimes(); err != nil {
		return err
	}
	if s.MaxRunning < 0 || s.MaxRunning > MaxRunningLimit {
		return fieldErrorf("max running", "%d is outside 0 to %d", s.MaxRunning, MaxRunningLimit)
	}
	if s.MaxRunning > 0 && s.child {
		return fieldErrorf("max running", "applies to a whole tree, and this node is a child; set it on the root")
	}
	if !s.OnDead.valid() {
		return fieldErrorf("on dead", "%q is no dead-child policy; there are %q, %q and %q",
			clip.String(string(s.OnDead), 40), Wait, Proceed, Fail)
	}
	if err := s.checkNeeds(); err != nil {
		return err
	}
	if err := s.checkAfter(); err != nil {
		return err
	}
	if err := s.checkOnMissing(); err != nil {
		return err
	}
	if err := s.checkOnFailure(); err != nil {
		return err
	}
	if s.Tolerate < 0 || s.Tolerate > MaxNodes {
		return fieldErrorf("tolerate", "%d is outside 0 to %d", s.Tolerate, MaxNodes)
	}
	if !(s.TolerateRatio >= 0 && s.TolerateRatio <= 1) { // written so that NaN fails
		return fieldErrorf("tolerate ratio", "%v is outside 0 to 1", s.TolerateRatio)
	}
	if !s.OnDuplicate.valid() {
		return fieldErrorf("on duplicate", "%q is no policy for held dedup keys; there are %q, %q and %q",
			clip.String(string(s.OnDuplicate), 40), Ignore, Replace, Skip)
	}
	if s.OnDuplicate != Ignore && s.DedupKey == "" && !s.hasDedup {
		return fieldErrorf("on duplicate", "%q needs a dedup key (tree.Dedup): without one nothing is a duplicate", s.OnDuplicate)
	}
	if s.OnDuplicate == Replace && (s.child || s.Finalizes) {
		return fieldErrorf("on duplicate", "%q is for jobs that stand alone; members of trees have %q", Replace, Skip)
	}
	if err := s.checkOnce(); err != nil {
		return err
	}
	if err := s.checkDedupFor(); err != nil {
		return err
	}
	if !s.OnLost.valid() {
		return fieldErrorf("on lost", "%q is no policy for lost jobs; there are %q and %q",
			clip.String(string(s.OnLost), 40), LostRetry, LostDeadLetter)
	}
	return s.checkLabels()
}

func (s *Spec) checkTimes() error {
	for _, d := range []struct {
		field string
		value time.Duration
	}{{"delay", s.Delay}, {"max age", s.MaxAge}, {"deadline", s.Deadline}, {"seal by", s.SealBy}} {
		if d.value < 0 || d.value > MaxDuration {
			return fieldErrorf(d.field, "%v is outside 0 to %v", d.value, MaxDuration)
		}
	}
	for _, d := range []struct {
		field  string
		value  time.Duration
		effect string
	}{{"deadline", s.Deadline, "it would be cancelled before it runs"}, {"max age", s.MaxAge, "it would not be retried once"}} {
		if d.value == 0 {
			continue
		}
		if d.value <= s.Delay {
			return fieldErrorf(d.field, "%v is not after its delay of %v: %s", d.value, s.Delay, d.effect)
		}
		// This uses the local clock, which may differ from the database's. It catches mistakes of hours; a value within
		// seconds of the limit was borderline anyway.
		if due := time.Until(s.DueAt); d.value <= due {
			return fieldErrorf(d.field, "%v is not after its due time, in %v: %s", d.value, due.Round(time.Second), d.effect)
		}
	}
	if s.Timeout != NoTimeout && (s.Timeout < 0 || s.Timeout > MaxDuration) {
		return fieldErrorf("timeout", "%v is outside 0 to %v; for none use tree.NoTimeout", s.Timeout, MaxDuration)
	}
	if s.Timeout > 0 && s.Timeout < time.Millisecond {
		return fieldErrorf("timeout", "%v is below a millisecond, the unit it is kept in", s.Timeout)
	}
	if s.KeepFor != nil && (*s.KeepFor < 0 || *s.KeepFor > MaxDuration) {
		return fieldErrorf("keep for", "%v is outside 0 to %v", *s.KeepFor, MaxDuration)
	}
	// PostgreSQL's timestamps have a wider range, but formats with four-digit years do not.
	if year := s.DueAt.UTC().Year(); year < 1 || year > 9999 {
		return fieldErrorf("due time", "year %d is outside 1 to 9999", year)
	}
	if s.Backoff != nil {
		if err := s.Backoff.Check(); err != nil {
			return fieldErrorf("backoff", "%v", err)
		}
		b := s.Backoff.WithDefaults() // store explicit values, in case the defaults change
		s.Backoff = &b
	}
	return nil
}

func (s *Spec) checkLabels() error {
	if s.hasDedup || s.DedupKey != "" {
		if err := validate.Key(s.DedupKey); err != nil {
			return fieldErrorf("dedup key", "%v", err)
		}
	}
	if s.hasKey || s.ChildKey != "" {
		if !s.child {
			return fieldErrorf("key", "applies only to children, and this node is a root; to prevent duplicate jobs, use tree.Dedup")
		}
		if err := validate.Key(s.ChildKey); err != nil {
			return fieldErrorf("key", "%v", err)
		}
	}
	if s.hasGroup || s.GroupKey != "" {
		if err := validate.Key(s.GroupKey); err != nil {
			return fieldErrorf("group", "%v", err)
		}
	}
	if s.hasLimit || s.LimitKey != "" {
		if err := validate.Key(s.LimitKey); err != nil {
			return fieldErrorf("limit", "%v", err)
		}
	}
	if err := validate.Tags(s.Tags); err != nil {
		return fieldErrorf("tags", "%v", err)
	}
	if s.Meta == nil {
		return nil
	}
	if err := checkInherited(s.Meta); err != nil {
		return err
	}
	return checkMeta(s.Meta)
}

func checkMeta(meta map[string]string) error {
	size := 2
	for k, v := range meta {
		for _, text := range []string{k, v} {
			if err := validate.Text(text); err != nil {
				return fieldErrorf("meta", "%q %v", clip.String(text, 40), err)
			}
		}
		if k == "" {
			return fieldErrorf("meta", "a key is empty")
		}
		if strings.HasPrefix(k, reserved.EarlyPrefix) {
			return fieldErrorf("meta", "the key %q is reserved for a signal that the job has received", clip.String(k, 40))
		}
		size += len(k) + len(v) + 6
	}
	if 6*size <= MaxMetaBytes { // escaping expands text at most sixfold
		return nil
	}
	if meta[reserved.After] != "" { // which MaxAfter and MaxNeeds limit
		meta = maps.Clone(meta)
		delete(meta, reserved.After)
		delete(meta, reserved.Needs)
	}
	raw, err := json.Marshal(meta)
	if err != nil {
		return fieldErrorf("meta", "does not encode as JSON: %v", err)
	}
	if len(raw) > MaxMetaBytes {
		return fieldErrorf("meta", "%d bytes of JSON are more than %d", len(raw), MaxMetaBytes)
	}
	return nil
}
