package jobsql

// This file has the errors that send a job to the dead-letter queue with a reason of their own. The engine raises
// them for Go handlers, and package runner for handlers that get their output from elsewhere.

// BadResult means that a result cannot be stored. A retry would produce the same result.
type BadResult struct{ Err error }

func (e *BadResult) Error() string { return "result cannot be stored: " + e.Err.Error() }

func (e *BadResult) Unwrap() error { return e.Err }

// BadFanOut means that the children cannot be inserted and that a retry would not help.
type BadFanOut struct{ Err error }

func (e *BadFanOut) Error() string { return "fan-out refused: " + e.Err.Error() }

func (e *BadFanOut) Unwrap() error { return e.Err }
