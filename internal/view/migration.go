package view

// MigrationStatus is the version of a schema and its migrations, as "migrate status" prints them.
type MigrationStatus struct {
	Schema     string      `json:"schema"`
	Current    bool        `json:"current"`           // this program can use the schema
	Version    int64       `json:"version"`           // of the schema; may be past this program's migrations
	Problem    string      `json:"problem,omitempty"` // why it is not
	Migrations []Migration `json:"migrations"`
}

// Migration is one migration, applied or pending.
type Migration struct {
	Version int64  `json:"version"`
	Name    string `json:"name"`
	Applied string `json:"applied_at,omitempty"` // empty: it is not applied
}
