package doctorcmd

import (
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/util/human"
)

// checkRetry returns the retry to suggest in place of one. If none is safe, it returns the command that lists the dead letters, and the choices.
type checkRetry func(retry, list []string) (next []string, choices string)

func describeChoices(a *app.App, choices string) string {
	return a.Invocation.Rewrite(human.Sanitize(choices))
}

// retryChecker puts retries through their planner.
func retryChecker(check func(retry []string) advice.Verdict) checkRetry {
	return func(retry, list []string) ([]string, string) {
		v := check(retry)
		if v.Command == nil {
			return list, strings.TrimPrefix(v.Choices, "; ")
		}
		return v.Command, ""
	}
}
