package headline_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/util/headline"
)

func TestCommonKeepsOnlyWhatAllHeadlinesSay(t *testing.T) {
	t.Parallel()
	for want, headlines := range map[string][]string{
		"":                             {""},
		"only one: as it is!":          {"only one: as it is!"},
		"charge …: declined":           {"charge acme: declined", "charge acme: declined", "charge globex: declined"},
		`Post "https://…": timeout`:    {`Post "https://acme.example/hooks": timeout`, `Post "https://globex.example/in": timeout`},
		"dial tcp …:9000: refused":     {"dial tcp 192.0.2.7:9000: refused", "dial tcp [2001:db8::a0]:9000: refused"},
		"Kunde … fehlt":                {"Kunde Müller fehlt", "Kunde Mölle fehlt"},
		"nothing shared, so the first": {"nothing shared, so the first", "other words"},
	} {
		assert.Equal(t, want, headline.Common(headlines[0], headlines[1:]...))
	}
}
