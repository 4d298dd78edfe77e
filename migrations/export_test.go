package migrations

import "testing/fstest"

// LockKey is the key of the advisory lock, so that tests can hold it.
var LockKey = lockKey //nolint:gochecknoglobals // exported for external tests, and never assigned

// CloseTimeout is how long a call waits for its connections to end.
const CloseTimeout = closeTimeout

// With returns the migrator of a later program, which has one more migration.
func (m *Migrator) With(name, text string) *Migrator {
	files := fstest.MapFS{name: {Data: []byte(text)}}
	for _, s := range sources(m.files) {
		files[s.name] = &fstest.MapFile{Data: []byte(s.text)}
	}
	later := *m
	later.files = files
	return &later
}
