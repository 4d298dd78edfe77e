package tree

import "fmt"

// Defaulter is implemented by args whose jobs have default options, such as a queue or a number of attempts.
//
// The defaults are applied first, so options given to [New] or [Node.With] win. [Tags] and [Meta] add to them. They may
// depend on the args, as a [Dedup] key would. The method may have a value or a pointer receiver.
//
// Defaults are applied when a job is inserted from its Go type. A job that is inserted as JSON, by the command line or
// the HTTP API, has only the options that are given with it.
type Defaulter interface {
	Args
	// DefaultOptions is called for each job that is inserted.
	DefaultOptions() []Option
}

// applyDefaults applies the default options of args, if they have any.
func applyDefaults(s *Spec, args any) (err error) {
	d, ok := args.(Defaulter)
	if !ok {
		return nil
	}
	defer func() {
		if p := recover(); p != nil {
			err = fieldErrorf("options", "DefaultOptions panicked: %s", CleanText(fmt.Sprint(p), 200))
		}
	}()
	return applyOptions(s, d.DefaultOptions())
}
