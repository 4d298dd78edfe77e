// Package validate checks the names and the JSON of jobs before they are stored. Its errors continue a sentence that names the
// field, such as "the queue is empty".
package validate

// The limits that package tree exports and documents.
const (
	MaxArgsBytes  = 1 << 20
	MaxJSONDepth  = 500
	MaxKindBytes  = 128
	MaxQueueBytes = 128
	MaxKeyBytes   = 512
	MaxTagBytes   = 128
	MaxTags       = 64
)
