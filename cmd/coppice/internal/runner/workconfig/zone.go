package workconfig

import (
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/util/cron"
)

func zoneName(name string) (string, error) {
	_, err := cron.LoadZone(name)
	return name, err
}

// NoteDates sets DateNote if a run that starts now takes a date from the clock, the file names no zone, and it is another day in
// UTC than in the zone of now. given are the params that have a value.
func (p *Pipeline) NoteDates(given map[string]string, now time.Time) {
	inSchedule := p.Schedule != nil && (p.Schedule.Zone != "" || strings.Contains(strings.ToUpper(p.Schedule.Cron), "TZ="))
	if p.Zone != "" || inSchedule || now.Day() == now.UTC().Day() {
		return
	}
	for _, param := range p.Params {
		if _, isGiven := given[param.Name]; param.Date != "" && !isGiven {
			p.DateNote = fmt.Sprintf(`%v: dates count from %s, the day in UTC, but here it is %s; `+
				`name a zone at the top of the file, such as "zone: America/Los_Angeles" or "zone: UTC"`,
				p.setAt[param.Name][0].at, now.UTC().Format(time.DateOnly), now.Format(time.DateOnly))
			return
		}
	}
}
