package schedule

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// MaxDocumentBytes is the size of the largest job, as JSON.
const MaxDocumentBytes = 32 << 20

// MaxJobs is the most jobs that a run starts with. It leaves room for the largest pipeline file.
const MaxJobs = 25_000

// Limits and defaults of a definition.
const (
	minPace       = 0.001
	maxPace       = 1_000
	defaultPace   = 10
	defaultWindow = 24 * time.Hour // of MissedAll
)

// validName keeps names usable in a URL's path and as a command's argument.
var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:@-]{0,127}$`) })

// Prepared is a valid definition in the form in which it is stored.
type Prepared struct {
	def      scheduletype.Definition // with defaults, and with a Document instead of a Job
	kind     string
	queues   []string
	version  string
	hasNeeds bool

	descriptions string // as JSON, or empty; def has none
}

// Name returns the schedule's name.
func (p *Prepared) Name() string { return p.def.Name }

// Prepare validates a definition, fills in its defaults and encrypts its args. declared says whether it is in a program's
// code. Errors: [ErrInvalid].
func Prepare(def scheduletype.Definition, cipher payload.Cipher, declared bool) (*Prepared, error) {
	def.Cron, def.Zone = strings.TrimSpace(def.Cron), strings.TrimSpace(def.Zone)
	if def.Overlap == OverlapWait { // every tick runs, unless the definition says otherwise
		def.Missed = cmp.Or(def.Missed, MissedAll)
	}
	def.Missed, def.Overlap = cmp.Or(def.Missed, MissedLatest), cmp.Or(def.Overlap, OverlapSkip)
	def.Pace = cmp.Or(def.Pace, defaultPace)
	if def.Missed == MissedAll && def.Overlap != OverlapWait {
		def.Window = cmp.Or(def.Window, defaultWindow)
	}
	if err := cmp.Or(checkSettings(def), checkRunOnStart(def, declared)); err != nil {
		return nil, err
	}
	def.Start, def.End = def.Start.UTC().Truncate(time.Microsecond), def.End.UTC().Truncate(time.Microsecond)
	timing, err := newTiming(def)
	if err != nil {
		return nil, invalidf("%w", err)
	}
	document, plan, err := encodeJob(def, timing.zone())
	if err != nil {
		return nil, invalidf("invalid job: %w", cipher.RedactPlanError(err))
	}
	def.Job, def.Document = nil, document
	described, err := takeDescriptions(&def)
	if err != nil {
		return nil, err
	}
	timing.def.Params = def.Params // without their descriptions
	hashedParams := def.Params
	var keyID, paramsKeyID string
	if def.Params, paramsKeyID, err = prepareParams(timing, plan.Specs[0].Args, cipher); err != nil {
		return nil, err
	}
	if cipher.Encrypts() {
		if def.Document, keyID, err = encryptDocument(cipher, document); err != nil {
			return nil, err
		}
		if _, _, err := encodeJob(def, timing.zone()); err != nil {
			return nil, invalidf("invalid job once it is encrypted: %w", err)
		}
		if !declared { // only declarations must agree between processes, whose ciphertexts differ
			document, hashedParams = def.Document, def.Params
		}
	}
	parts := []any{settingsOf(def), document, keyID}
	if len(def.Params) > 0 { // so that the stored versions of other definitions stay valid
		parts = append(parts, hashedParams, paramsKeyID)
	}
	descriptions := described.encode()
	if descriptions != "" {
		parts = append(parts, descriptions)
	}
	identity, _ := json.Marshal(parts) // all values were checked
	hash := sha256.Sum256(identity)
	return &Prepared{
		def: def, kind: plan.Specs[0].Kind, queues: plan.Queues(), version: fmt.Sprintf("%x", hash[:12]), descriptions: descriptions,
		hasNeeds: slices.ContainsFunc(plan.Specs, func(s tree.Spec) bool { return s.Meta[reserved.Needs] != "" }),
	}, nil
}

func checkSettings(def scheduletype.Definition) error {
	switch {
	case !validName().MatchString(def.Name):
		return validate.About("name", invalidf(`invalid name: expected 1 to 128 letters, digits and characters of "._:@-", beginning with a letter or digit`))
	case def.Job == nil && len(def.Document) == 0:
		return invalidf("a job is required")
	case def.Jitter < 0 || def.Jitter > tree.MaxDuration:
		return validate.About("jitter", invalidf("invalid jitter %v: expected a duration from 0 to 10 years", def.Jitter))
	case def.Window < 0 || def.Window > tree.MaxDuration:
		return validate.About("window", invalidf("invalid window %v: expected a duration from 0 to 10 years", def.Window))
	case !def.End.IsZero() && def.End.Before(def.Start):
		return validate.About("end", invalidf("the end, %s, is before the start, %s", def.End.Format(time.RFC3339), def.Start.Format(time.RFC3339)))
	case !slices.Contains([]scheduletype.MissedPolicy{MissedSkip, MissedLatest, MissedAll}, def.Missed):
		return invalidf("invalid policy for missed ticks %q: expected skip, latest or all", clip.String(string(def.Missed), 60))
	}
	return cmp.Or(checkOverlap(def.Overlap), checkPace(def.Pace), checkTime("start", def.Start), checkTime("end", def.End))
}

func checkOverlap(policy scheduletype.OverlapPolicy) error {
	if !slices.Contains([]scheduletype.OverlapPolicy{OverlapSkip, OverlapQueue, OverlapWait, OverlapCancel, OverlapAllow}, policy) {
		return invalidf("invalid overlap policy %q: expected wait, skip, queue, cancel or allow", clip.String(string(policy), 60))
	}
	return nil
}

func checkPace(pace float64) error {
	if pace >= minPace && pace <= maxPace {
		return nil
	}
	return validate.About("pace", invalidf("invalid pace %v: expected %v to %v ticks per second", pace, minPace, maxPace))
}

func checkTime(what string, at time.Time) error {
	if year := at.UTC().Year(); !at.IsZero() && (year < 1970 || year > 9999) {
		return invalidf("invalid %s: the year %d is outside 1970 to 9999", what, year)
	}
	return nil
}

// encodeJob returns the job as a valid document, and the plan of one run. Args are stored in schedules.job, and nowhere else.
func encodeJob(def scheduletype.Definition, zone string) (json.RawMessage, *tree.Plan, error) {
	document := def.Document
	if def.Job != nil {
		plan, err := tree.NewPlan(def.Job)
		if err != nil {
			return nil, nil, err
		}
		job, err := treedoc.FromPlan(plan)
		if err != nil {
			return nil, nil, err
		}
		if document, err = json.Marshal(job); err != nil {
			return nil, nil, err
		}
	}
	if err := treedoc.CheckSize(document, MaxDocumentBytes, MaxJobs); err != nil {
		return nil, nil, fmt.Errorf("%w; let a handler fan out instead", err)
	}
	// The longest metadata that a run adds must fit too.
	job, err := decodeJob(document, def.Name, zone, time.UnixMicro(1), CauseBackfill)
	if err != nil {
		return nil, nil, err
	}
	plan, err := job.Plan()
	if err != nil {
		return nil, nil, err
	}
	for i := range plan.Specs {
		if !plan.Specs[i].DueAt.IsZero() {
			return nil, nil, fmt.Errorf("%s has a fixed due time, which cannot recur; use a delay", plan.Path(i))
		}
		if plan.Specs[i].OnceFor != 0 {
			return nil, nil, fmt.Errorf("%s has once_for (tree.OnceFor), but its dedup key is the same in every run; "+
				"use once (tree.Once), which protects the work of each period", plan.Path(i))
		}
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, document)
	return compact.Bytes(), plan, err
}

// decodeJob returns the job of one run, with the tick in the metadata of every node. An empty zone means UTC.
func decodeJob(document []byte, name, zone string, tick time.Time, cause scheduletype.Cause) (*treedoc.Job, error) {
	root, err := treedoc.Parse(document)
	if err != nil {
		return nil, err
	}
	at := tick.UTC().Format(time.RFC3339Nano)
	for _, job := range root.All() {
		if job.Meta == nil {
			job.Meta = map[string]string{}
		}
		job.Meta[reserved.Schedule], job.Meta[reserved.ScheduledAt], job.Meta[reserved.ScheduleCause] = name, at, string(cause)
		delete(job.Meta, reserved.ScheduleZone)
		if zone != "" {
			job.Meta[reserved.ScheduleZone] = zone
		}
	}
	return root, nil
}

// settingsOf returns a definition without its job and the defaults of its params, as the audit log shows it. Durations are in seconds.
func settingsOf(def scheduletype.Definition) any {
	return struct {
		Cron           string                     `json:"cron"`
		Zone           string                     `json:"zone,omitzero"`
		Jitter         float64                    `json:"jitter,omitzero"`
		Start          time.Time                  `json:"start,omitzero"`
		End            time.Time                  `json:"end,omitzero"`
		Missed         scheduletype.MissedPolicy  `json:"missed"`
		Window         float64                    `json:"window,omitzero"`
		Pace           float64                    `json:"pace"`
		Overlap        scheduletype.OverlapPolicy `json:"overlap"`
		PauseOnFailure bool                       `json:"pause_on_failure,omitzero"`

		Params            []scheduletype.Param `json:"params,omitempty"`
		ContinueOnFailure bool                 `json:"continue_on_failure,omitzero"`
	}{
		def.Cron, def.Zone, def.Jitter.Seconds(), def.Start, def.End,
		def.Missed, def.Window.Seconds(), def.Pace, def.Overlap, def.PauseOnFailure, HideDefaults(def.Params, true), def.ContinueOnFailure,
	}
}
