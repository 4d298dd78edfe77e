package jobsql

import (
	"encoding/json"
	"maps"
	"strings"

	"github.com/coppicehq/coppice/internal/reserved"
)

// This file adds reserved keys to a job's stored metadata, and removes or hides them (docs/internals/reserved.md).

// HandlerMeta decodes stored metadata for a handler, without what signals, fan-outs and skips have added. It returns nil if nothing is left.
func HandlerMeta(stored []byte) map[string]string {
	if len(stored) == 0 {
		return nil
	}
	var meta map[string]string
	_ = json.Unmarshal(stored, &meta) // written from such a map
	maps.DeleteFunc(meta, func(key, _ string) bool {
		return key == reserved.FannedOut || key == reserved.PassedOn || strings.HasPrefix(key, reserved.EarlyPrefix)
	})
	if len(meta) == 0 {
		return nil
	}
	return meta
}

// failureEntry matches the entry of reserved.OnFailure, with its key as the first group.
const failureEntry = `E'(?<=[{, ])("` + reserved.OnFailurePattern + `"): *"` + stringRest + `'`

// earlyEntry matches the entry of an early signal, with its key as the first group. Metadata that has one is compact and sorted, so the entry
// of tree.Expect follows. Parsing the JSON instead could fail a settle, if the database's encoding lacks an escaped character.
const earlyEntry = `E'(?<=[{,])("` + reserved.EarlyPrefixPattern + stringRest + `):"` + stringRest + `,'`

// stringRest matches a JSON string after its opening quote.
const stringRest = `(?:[^"\\\\]|\\\\.)*"`

// EndedMeta is the metadata that a job takes to the history: without the signals that it kept.
const EndedMeta = `CASE WHEN ` + hasEarly + ` THEN regexp_replace(meta::text, ` + earlyEntry + `, '', 'g')::json ELSE meta END`

// RedactedMeta hides the signals that a job keeps if any queue is hidden, since the queues of their steps are not known yet.
// It then hides its failure job too. For a job with either, it reads all of queues_pkey.
const RedactedMeta = `CASE WHEN {redact} AND (` + hasEarly + ` OR ` + HasFailureJob + `)
		AND EXISTS (SELECT FROM {s}.queues WHERE name > '' AND hidden)
	THEN regexp_replace(regexp_replace(meta::text, ` + earlyEntry + `, E'\\1:` + HiddenJSON + `,', 'g'),
		` + failureEntry + `, E'\\1:` + HiddenJSON + `')::json ELSE meta END`

// A job in round 1 has either fanned out or was inserted as a finalizer, and a rerun must know which. The former records it in
// its metadata, with its id as the value, because metadata may be copied. The children of the latter have no parent_round.

const (
	fannedOutEntry = `'"` + reserved.FannedOut + `":"' || j.id || '"'`

	// MetaAfterFanOut is the metadata of job j once it has fanned out. It avoids parsing, which may fail.
	MetaAfterFanOut = `CASE WHEN j.round > 0 THEN j.meta
		WHEN j.meta IS NULL OR strpos(j.meta::text, ':') = 0 THEN ('{' || ` + fannedOutEntry + ` || '}')::json
		WHEN left(j.meta::text, 1) = '{' THEN ('{' || ` + fannedOutEntry + ` || ',' || substr(j.meta::text, 2))::json ELSE j.meta END`
	// NeverRan is true of an open job that is known not to have run. A restore clears started_at, and sets age_from.
	NeverRan = `(started_at IS NULL AND age_from IS NULL)`
)

// MetaWithoutMissing is the metadata of the parent p without the record of its missing child.
const MetaWithoutMissing = `regexp_replace(p.meta::text, E'(?<=[{,])"` + reserved.MissingPattern + `":"([^"\\\\]|\\\\.)*",', '')::json`

// MetaKeeping returns the metadata of the spec n, with the holder j's values for those of the keys that it lacks. The keys
// of a tick are always among them. A spec with a tick of its own does not get the holder's zone, because no zone means UTC.
func MetaKeeping(keys ...string) string {
	keys = append([]string{reserved.Schedule, reserved.ScheduledAt, reserved.ScheduleCause, reserved.ScheduleZone}, keys...)
	return `CASE WHEN j.meta::text ~ '` + strings.Join(keys, "|") + `' THEN ((SELECT jsonb_strip_nulls(jsonb_object_agg(k, j.meta -> k))
		FROM unnest('{` + strings.Join(keys, ",") + `}'::text[]) k
		WHERE k <> '` + reserved.ScheduleZone + `' OR n.meta::jsonb -> '` + reserved.Schedule + `' IS NULL) || coalesce(n.meta::jsonb, '{}'))::json ELSE n.meta::json END`
}
