package tree

import (
	"maps"
	"slices"
	"time"
)

// Option sets one property of a job. Options are validated together when the node is inserted. If two set the same
// property, the later one wins.
type Option func(*Spec)

// Queue names the queue the job waits in: 1 to [MaxQueueBytes] bytes. Default: [DefaultQueue]; it is not
// inherited from the parent.
func Queue(name string) Option { return func(s *Spec) { s.Queue = name } }

// Priority orders a queue: lower runs first, [MinPriority] to [MaxPriority]. Default: 0; it is not inherited
// from the parent.
func Priority(p int) Option { return func(s *Spec) { s.Priority = p } }

// Delay makes the job due d after its insert, by the database's clock. Zero: at once.
func Delay(d time.Duration) Option {
	return func(s *Spec) { s.Delay, s.DueAt = d, time.Time{} }
}

// At makes the job due at t. A time in the past, or the zero time, means at once.
func At(t time.Time) Option {
	return func(s *Spec) { s.DueAt, s.Delay = t, 0 }
}

// MaxAttempts limits the number of attempts before the job goes to the dead-letter queue, from 1 to [MaxAttemptLimit].
// Default: [DefaultMaxAttempts]. Snoozes, releases and shutdowns do not consume attempts.
func MaxAttempts(n int) Option { return func(s *Spec) { s.MaxAttempts = n } }

// Timeout limits one attempt. When it expires, the context is cancelled with the cause engine.ErrTimeout. [NoTimeout]
// disables it. Zero, the default, uses the timeout of the handler's registration, then the worker's, then
// [DefaultTimeout].
func Timeout(d time.Duration) Option { return func(s *Spec) { s.Timeout = d } }

// MaxAge limits how long the job is retried: if the next retry would be due later than d after the insert
// (or the restore from the dead-letter queue), the job goes to the dead-letter queue instead. d must be longer
// than the [Delay], or the time until [At]. The time that a finalizer waits for its children counts: if they take
// longer, it has one attempt. Zero: no such limit.
func MaxAge(d time.Duration) Option { return func(s *Spec) { s.MaxAge = d } }

// WithBackoff sets the delays between the job's attempts. Default: that of the handler's registration, then
// the worker's, then [DefaultBackoff].
func WithBackoff(b Backoff) Option { return func(s *Spec) { s.Backoff = &b } }

// Key names a child among its siblings: 1 to [MaxKeyBytes] bytes, unique under its parent.
func Key(key string) Option {
	return func(s *Spec) { s.ChildKey, s.hasKey = key, true }
}

// Group makes jobs with the same key run one at a time in insertion order, across all queues and processes of a schema.
// The key is 1 to [MaxKeyBytes] bytes. A job that is retried or due later keeps its place and blocks later jobs. A
// finalizer that is waiting for its children does not.
func Group(key string) Option {
	return func(s *Spec) { s.GroupKey, s.hasGroup = key, true }
}

// Limit makes the job count against the limits of a key, of 1 to [MaxKeyBytes] bytes: how many jobs of the
// key may run at a time, and how many may start per second, in the whole schema. Limits are set with
// store.Store.SetLimit or "coppice limit set"; without any the key has no effect.
func Limit(key string) Option {
	return func(s *Spec) { s.LimitKey, s.hasLimit = key, true }
}

// MaxRunning limits how many jobs of a tree run at once, across all queues and processes, from 1 to [MaxRunningLimit].
// It is an option of the root, and covers the children that are added later. Zero, the default, means no limit.
//
// Among the tree's jobs of one priority, the deepest start first, so that a recursive fan-out finishes branches before
// it opens others. Finalizers do not count while they wait. Groups and limits also apply.
func MaxRunning(n int) Option { return func(s *Spec) { s.MaxRunning = n } }

// Deadline cancels the job and its descendants if they are still live d after its insertion. That must be later than
// its [Delay] or [At]. Zero means never. On a root, it is the deadline of the whole tree.
func Deadline(d time.Duration) Option { return func(s *Spec) { s.Deadline = d } }

// Open lets children be added to the job after its insert (engine.Client.AddChildren) until it is sealed. It
// does not run until then. If it is not sealed within d, it and everything live below it go to the dead-letter
// queue as [ReasonNeverSealed]. engine.Client.Stream and KeepOpen extend that time. Zero is [DefaultSealBy];
// at most [MaxDuration].
func Open(d time.Duration) Option {
	return func(s *Spec) {
		if s.SealBy = d; d == 0 {
			s.SealBy = DefaultSealBy
		}
	}
}

// Tags adds labels to the job, which lists can be filtered by: at most [MaxTags], each 1 to [MaxTagBytes]
// bytes.
func Tags(tags ...string) Option {
	tags = slices.Clone(tags) // the caller may write to them before the option is applied
	return func(s *Spec) {
		if len(s.Tags) <= MaxTags { // otherwise already invalid; avoid quadratic copying with many options
			s.Tags = append(slices.Clip(s.Tags), tags...)
		}
	}
}

// Meta adds a piece of metadata, which Coppice stores with the job: at most [MaxMetaBytes] in all, as JSON.
//
// Keys that begin with "coppice." are reserved. Options such as [Subject] and [OnMissing] are stored under them, so setting or
// copying such a key can change how a job runs. Tracing uses "traceparent" and "tracestate".
func Meta(key, value string) Option {
	return func(s *Spec) {
		if len(s.Meta) > MaxMetaBytes/len(`"":"",`) {
			return // as with Tags
		}
		m := make(map[string]string, len(s.Meta)+1)
		maps.Copy(m, s.Meta)
		m[key] = value
		s.Meta = m
	}
}

// KeepFor sets how long the job stays in the history after it completes or is cancelled. Zero keeps nothing.
// Default: the queue's retention, then [DefaultHistoryRetention].
func KeepFor(d time.Duration) Option { return func(s *Spec) { s.KeepFor = &d } }

// OnDead decides what the finalizer does about dead children. Default: [Wait].
func OnDead(p DeadPolicy) Option { return func(s *Spec) { s.OnDead = p } }

// Tolerate lets up to n dead children count as settled: 0 to [MaxNodes]. Default: 0. If more die, [OnDead] applies. If
// [TolerateRatio] is also set, the more permissive one applies. Dead children are counted across all rounds.
func Tolerate(n int) Option { return func(s *Spec) { s.Tolerate = n } }

// TolerateRatio lets dead children count as settled up to a fraction x of all children: 0 to 1, stored as a float32.
// Default: 0. The fraction is evaluated when the last child settles. With [Fail], it is evaluated whenever a child
// dies, but not before an open job ([Open]) is sealed.
func TolerateRatio(x float64) Option { return func(s *Spec) { s.TolerateRatio = x } }

// OnLost decides what happens to the job when its worker dies. Default: [LostRetry].
func OnLost(p LostPolicy) Option { return func(s *Spec) { s.OnLost = p } }
