package tree

import (
	"time"

	"github.com/coppicehq/coppice/internal/validate"
)

// Limits, checked before anything is written. Sizes are bytes of UTF-8 as stored.
const (
	MaxArgsBytes       = validate.MaxArgsBytes  // of a job's args as JSON: 1 MiB
	MaxResultBytes     = 256 << 10              // of a job's result as JSON, unless the worker overrides it: 256 KiB
	MaxMetaBytes       = 16 << 10               // of a job's metadata as JSON: 16 KiB
	MaxCheckpointBytes = 64 << 10               // of a job's checkpoint as JSON: 64 KiB
	MaxStepsBytes      = 1 << 20                // of the results of a job's once-only effects, together, as JSON: 1 MiB
	MaxJSONDepth       = validate.MaxJSONDepth  // nested arrays and objects in args, results and metadata: 500
	MaxKindBytes       = validate.MaxKindBytes  // of a kind: 128
	MaxQueueBytes      = validate.MaxQueueBytes // of a queue's name: 128
	MaxKeyBytes        = validate.MaxKeyBytes   // of a dedup key, child key, group, limit key or once-only effect name: 512
	MaxTagBytes        = validate.MaxTagBytes   // of one tag: 128
	MaxTags            = validate.MaxTags       // tags of a job: 64
	MaxNodes           = 1_000_000              // jobs in one call to insert
	MaxDepth           = 10_000                 // levels of a tree in one call to insert
	MaxAttemptLimit    = 10_000                 // the largest value of MaxAttempts
	MaxRunningLimit    = 1_000_000              // the largest value of MaxRunning
	MinPriority        = -32_768                // first to run
	MaxPriority        = 32_767                 // last to run
)

// MaxDuration is the longest delay, timeout, age or backoff that a job can have: ten years.
const MaxDuration = 10 * 365 * 24 * time.Hour

// Defaults of a job's options.
const (
	DefaultQueue            = "default"
	DefaultPriority         = 0
	DefaultMaxAttempts      = 10
	DefaultTimeout          = 10 * time.Minute // of one attempt
	DefaultHistoryRetention = 7 * 24 * time.Hour
	DefaultSealBy           = 24 * time.Hour // of an open job
)

// NoTimeout is the timeout value that lets an attempt run indefinitely.
const NoTimeout time.Duration = -1
