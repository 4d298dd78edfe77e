package browser_test

import (
	"errors"
	"testing"

	"github.com/coppicehq/coppice/tree"
)

func TestOverviewAndPlanWarnOfJobsUnlikeTheCompletedOnes(t *testing.T) {
	o := newOutage(t, []string{"sms"}, map[string]itemHandler{"sms.send": func(args item, _ int, _ bool) error {
		if args.N < 40 {
			return errors.New("certificate has expired")
		}
		return nil
	}})
	o.batch(t, "sms", 80, func(i int) *tree.Node {
		if i < 20 {
			return item{N: i}.job("sms.send", "sms", tree.Tags("loadtest"))
		}
		return item{N: i}.job("sms.send", "sms")
	})
	o.awaitRows(t, "jobs", 1)
	b := openTab(t, o.url)
	b.load("/")
	b.seeIn(".findings", "50% of sms.send: tag loadtest")
	b.review("unusual-overview")
	b.click("Retry all")
	b.seeIn("dialog", "50% of sms.send: tag loadtest")
	b.review("unusual-plan")
	b.click("tag loadtest")
	b.click("Dismiss all matching")
	b.seeIn("dialog", "Dismiss 20 dead letters")
}
