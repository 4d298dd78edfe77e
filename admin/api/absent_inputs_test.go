package api_test

import "testing"

func TestAnInsertChecksTheCodesThatItAllows(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.post("/jobs?allow=absent", object{"kind": "task"}).requireProblem(422, "invalid-job")
	decode[object](f.post("/jobs?allow=absent_input,undecided", object{"kind": "task"}))
}
