package webhook

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
)

// privateTexts returns a masker for the parts of a request that must not reach an error. Error pages often repeat the request.
func privateTexts(c Config, u *url.URL, authorization string) *secret.Masker {
	texts := slices.Concat(c.Private, []string{u.RawQuery, authorization})
	for _, key := range c.Secrets {
		texts = append(texts, strings.TrimPrefix(key, secretPrefix))
	}
	if _, credentials, ok := strings.Cut(authorization, " "); ok {
		texts = append(texts, credentials)
	}
	password, _ := u.User.Password()
	texts = append(texts, u.User.Username(), password)
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		texts = append(texts, cmp.Or(value, name))
	}
	for i, text := range texts {
		texts[i] = "webhook=" + text
	}
	private := new(secret.Masker)
	private.Add(texts...)
	return private
}
