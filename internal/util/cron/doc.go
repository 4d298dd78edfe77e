// Package cron parses cron expressions and computes their ticks. It does no I/O apart from loading time zones, and includes the time
// zone database for hosts that have none.
//
// An expression has five fields (minute, hour, day of month, month, day of week), or six with the second first. It may also be a
// macro such as @daily, or an interval such as "@every 90m". A prefix such as CRON_TZ=Europe/Berlin sets the zone. Sunday is 0 or 7,
// and ? means *. If both day fields are restricted, a day matches when either does.
//
// Intervals count from the Unix epoch, so that all processes agree on their ticks. They ignore the zone.
//
// When the clock skips forward, all ticks in the gap become one tick at its end. When the clock goes back, a fixed time of day fires
// only in the first pass, as do hours in steps of two or more. A range of consecutive hours fires in both, as does an
// expression with *, a range or a step in its second or minute.
//
// Package robfig/cron turns fields into sets. Its own search for the next tick is not used, because it misses and repeats ticks
// around clock changes.
package cron
