package view

import (
	"time"

	"github.com/coppicehq/coppice/migrations"
)

// MigrationStatus is the version of a schema and its migrations.
type MigrationStatus struct {
	Schema     string      `json:"schema"`
	Current    bool        `json:"current"`           // this program can use the schema
	Version    int64       `json:"version"`           // of the schema; may be past this program's migrations
	Problem    string      `json:"problem,omitempty"` // why it cannot
	Migrations []Migration `json:"migrations"`
}

// Migration is one migration, applied or pending.
type Migration struct {
	Version int64  `json:"version"`
	Name    string `json:"name"`
	Applied string `json:"applied_at,omitempty"` // empty: pending
}

// NewMigrationStatus returns the status of a schema. problem is the reason that this program cannot use it, or nil.
func NewMigrationStatus(schema string, version int64, all []migrations.Status, problem error) MigrationStatus {
	out := MigrationStatus{Schema: schema, Current: problem == nil, Version: version, Migrations: List(all, newMigration)}
	if problem != nil {
		out.Problem = problem.Error()
	}
	return out
}

func newMigration(m migrations.Status) Migration {
	out := Migration{Version: m.Version, Name: m.Name}
	if !m.Pending() {
		out.Applied = m.AppliedAt.UTC().Format(time.RFC3339)
	}
	return out
}
