package enginetest

import "github.com/coppicehq/coppice/tree"

// setsDedupKey reports whether an option decides a job's dedup key.
func setsDedupKey(option tree.Option) bool {
	const invalid = "\x00"
	s := tree.Spec{DedupKey: invalid}
	option(&s)
	return s.DedupKey != invalid
}

// dedupKeyOf returns the key that such an option gives to a job with the kind and args of j. It is empty if that is no valid key.
func dedupKeyOf(j *Job, option tree.Option) string {
	plan, err := tree.NewPlan(tree.New(argsOfJob{j}, option))
	if err != nil {
		return ""
	}
	return plan.Specs[0].DedupKey
}

type argsOfJob struct{ job *Job }

// Kind implements tree.Args.
func (a argsOfJob) Kind() string { return a.job.Kind }

// MarshalJSON returns the job's args.
func (a argsOfJob) MarshalJSON() ([]byte, error) { return a.job.Args, nil }
