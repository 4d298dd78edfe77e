// Package dlqtype has the parts of package dlq's results that are plain data. Programs mostly reach them through the fields of those
// results, and import this package only to name one. Coppice's queries fill them in directly.
package dlqtype
