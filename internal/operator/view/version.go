package view

import (
	"cmp"
	"runtime"
	"runtime/debug"

	"github.com/coppicehq/coppice/migrations"
)

// Build identifies a build of Coppice.
type Build struct {
	Version  string `json:"version"`            // of the module; "(devel)" for a build from a work tree
	Revision string `json:"revision,omitempty"` // of the repository
	Modified bool   `json:"modified,omitempty"` // the work tree had uncommitted changes
	Time     string `json:"time,omitempty"`     // of the revision
	Go       string `json:"go"`
	Platform string `json:"platform"`
	Schema   int64  `json:"schema_version"` // the migration that this program needs
}

// NewBuild returns the build of the running program.
func NewBuild() Build {
	b := Build{
		Version:  "(devel)",
		Go:       runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
		Schema:   migrations.Latest(),
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	b.Version = cmp.Or(moduleVersion(&info.Main), b.Version)
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Time = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

// moduleVersion returns the version that was built. After a replace directive, the version that go.mod requires is a placeholder.
func moduleVersion(m *debug.Module) string {
	if m.Replace != nil {
		return m.Replace.Version
	}
	return m.Version
}
