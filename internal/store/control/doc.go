// Package control changes live jobs and trees on request: cancel, dead-letter, hold, release, run now and priority.
package control
