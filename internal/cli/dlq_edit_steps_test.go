package cli

import "testing"

// If the last value counted, the retry would repeat a step that the operator has declared done.
func TestEditRefusesTwoStepsAtOnce(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.env = map[string]string{schemaEnv: "pg_unusable"} // so that no database is opened
	s.run("dlq", "edit", "1", "--step-done", "charge", "--step-done", "mail", "--retry", "--yes").fails(exitUsage, "--step-done: given more than once")
}
