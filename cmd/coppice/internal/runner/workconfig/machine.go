package workconfig

import "slices"

// standIn replaces a value that the machine lacks.
const standIn = "stand-in-for-a-value-that-this-machine-lacks"

// Machine is where a worker's files are read.
type Machine struct {
	Env func(name string) string
	// Lacks is set for a check that may run without the worker's secrets. A missing variable or secret file is then no error.
	// Lacks gets "variable" or "file", and the name. The files that such a check has read must not be run.
	Lacks func(noun, name string)
	// ResolvesLinks makes a file keep the programs beside it, even if a symbolic link to its folder is switched later.
	ResolvesLinks bool
}

// Getenv returns a variable that must be set.
func (m Machine) Getenv(name string) string {
	text := m.Env(name)
	if text == "" && m.Lacks != nil {
		m.Lacks("variable", name)
		return standIn
	}
	return text
}

// Load reads a file of kinds or a pipeline, and returns one of them. After an error, that has only what could be read.
func (m Machine) Load(path string) (*Config, *Pipeline, error) {
	if !IsPipeline(path) {
		l := &loader{config: &Config{}, path: path, getenv: m.Getenv, lacks: m.Lacks, resolvesLinks: m.ResolvesLinks}
		err := l.load(path, l.parse)
		has := func(field string) bool { return l.config.LineOf(field) > 0 }
		// If "steps" is misspelled, the pipeline's other fields are no mistakes.
		if has("kinds") || has("steps") || !slices.ContainsFunc([]string{"name", "schedule", "params"}, has) {
			return l.config, nil, err
		}
	}
	l := newPipelineLoader(path, m.Getenv)
	l.lacks = m.Lacks
	l.resolvesLinks = m.ResolvesLinks
	err := l.loadPipeline()
	if err == nil && m.Lacks != nil {
		l.warnOfLaterFiles()
	}
	return nil, l.Pipeline, err
}

// warnOfLaterFiles looks for the programs and directories that a start does not require, because an earlier step may create them.
// More often, they are misspelled.
func (l *pipelineLoader) warnOfLaterFiles() {
	for _, s := range l.WithInner() {
		if s.Command == nil || !s.followsOthers() {
			continue
		}
		if _, err := s.Command(); err != nil {
			l.warnf(position{}, "%s: %v; the step fails unless an earlier one corrects this", l.path, err)
		}
	}
}
