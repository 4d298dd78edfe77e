package validate

// AboutError says which value of a request an error is about, so that a form can show it there. It does not change the text.
type AboutError struct {
	Field string // as the HTTP API names it, such as "canary.within"
	Err   error
}

func (e *AboutError) Error() string { return e.Err.Error() }
func (e *AboutError) Unwrap() error { return e.Err }

// About returns an [*AboutError], or nil for nil.
func About(field string, err error) error {
	if err == nil {
		return nil
	}
	return &AboutError{field, err}
}
