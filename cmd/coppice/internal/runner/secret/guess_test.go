package secret

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestGuessedSecretsAreMaskedButRefuseNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ variable, text, want string }{
		{"API_TOKEN=k3Jd82hXq", "<k3Jd82hXq>", "<[redacted]>"},
		{"shop_api_key=plum-tree", "<plum-tree>", "<[redacted]>"},
		{"PGPASSWORD=correcthorsebattery", "<correcthorsebattery>", "<[redacted]>"},
		{"DB_PASSWORD=supersecret", "<supersecret>", "<[redacted]>"},
		{"SMS_TOKEN=73920184", "<73920184>", "<[redacted]>"},
		{"DB=postgres://app:sunshine@db/shop", "password='sunshine'", "password='[redacted]'"},
		{"DB=postgres://app:password@db/shop", "password authentication failed", "password authentication failed"},
		{"DB=postgres://warehouse:warehouse@db/shop", "the warehouse", "the warehouse"},
		{"DB=jdbc:oracle:thin:scott/plum-tree@db:1521/shop", "<plum-tree> scott", "<[redacted]> scott"},
		{"BLOBS=AccountName=shop;AccountKey=k3Jd82hXq==;EndpointSuffix=example.com", "<k3Jd82hXq==> shop", "<[redacted]> shop"},
		{"AWS_SECRET_ACCESS_KEY=/k3Jd82+hXq", "<%2Fk3Jd82%2BhXq>", "<[redacted]>"},
		{"CACHE=redis://:k3Jd82@cache", "redis://:k3Jd82@cache <k3Jd82>", "redis://:[redacted]@cache <[redacted]>"},
		{"DB=postgres://app:plum%2Ftree@db/shop", "<plum%2Ftree> <plum/tree> app db shop", "<[redacted]> <[redacted]> app db shop"},
		{"DB=postgres://app:plum/tree@db/shop", "<plum/tree>", "<[redacted]>"},
		{"DB=postgres://app:test@db/shop", "a test of postgres://app:test@db/shop", "a test of postgres://app[redacted]db/shop"},
		{"DB=host=db password=plum-tree user=app", "<plum-tree> host=db", "<[redacted]> host=db"},
		{"DB=app:plum-tree@tcp(db)/shop", "<plum-tree>", "<[redacted]>"},
		{"DB=jdbc:mysql://db/shop?user=app&password=plum-tree", "<plum-tree>", "<[redacted]>"},
		{"BROKERS=amqp://a:plum-tree@one,amqp://b:pear-tree@two", "<plum-tree> <pear-tree>", "<[redacted]> <[redacted]>"},
		{"FEED=https://example.com/a?format=json&api_key=k3Jd82hXq", "<k3Jd82hXq> json", "<[redacted]> json"},
		{"COPPICE_ENCRYPTION_KEYS=new:bWFkZSB1cA,old:bm8ga2V5IGF0", "new <bWFkZSB1cA> <bm8ga2V5IGF0>", "new <[redacted]> <[redacted]>"},
	} {
		m := new(Masker)
		m.Guess(c.variable)
		assert.Equal(t, c.want, m.Mask(c.text), c.variable)
		assert.Equal(t, c.want, stream(m, c.text, oneByte), c.variable)
		assert.Equal(t, c.want, maskerOf("other").Join(m).Mask(c.text), c.variable)
		assert.NoError(t, maskerOf("other").Join(m).Check([]byte(c.text)), c.variable)
	}
}

func TestOrdinaryVariablesAreNoSuspects(t *testing.T) {
	t.Parallel()
	assert.Empty(t, Suspects([]string{
		"MAX_TOKENS=4096", "TOKEN_TTL=86400000", "TOKENIZERS_PARALLELISM=false", "TOKENIZER_MODEL=bert-base-uncased", "DB_PASSWORD=postgres",
		"PASSWORD_FILE=/run/secrets/db", "SECRETS_DIR=/run/secrets", "SECRET_NAME=prod/db/credentials", "TOKEN_URL=https://example.com/oauth/token",
		"API_TOKEN=", "PATH=/usr/local/bin:/usr/bin", "MAIL=ann@example.com", "REPO=git@example.com:shop/pipelines.git",
		"REPO=ssh://git@example.com/shop", "PAGE=https://example.com:8443/users/ann@example.com", "LS_COLORS=rs=0:di=01;34",
		"FEED=https://example.com/a?sort_key=name&auth=none", "JAVA_OPTS=-Xmx1g -Dcache.key=orders",
		"TOKEN_TYPE=personal", "USE_TOKEN=disabled", "DB_PASSWORD=password", "MAX_TOKENS=10000000",
	}))
}

func TestADeclaredSecretStillRefusesAResultIfItIsGuessedToo(t *testing.T) {
	t.Parallel()
	m := maskerOf("k3Jd82hXq")
	m.Guess("API_TOKEN=k3Jd82hXq")
	assert.ErrorContains(t, m.WithGuesses([]string{"ROW_TOKEN=plum-tree"}).Check([]byte("k3Jd82hXq")), "the secret TOKEN")
}

func TestTheGuessesOfOneJobStayWithIt(t *testing.T) {
	t.Parallel()
	m := new(Masker)
	m.Guess("API_TOKEN=k3Jd82hXq")
	assert.Same(t, m, m.WithGuesses([]string{"API_TOKEN=k3Jd82hXq"}))
	own := []string{"ROW_TOKEN=plum-tree"}
	assert.Equal(t, "[redacted] [redacted]", m.WithGuesses(own).Mask("k3Jd82hXq plum-tree"))
	assert.Equal(t, "plum-tree", m.Mask("plum-tree"))
	m.Add("TOKEN=pear")
	assert.Equal(t, mark, m.WithGuesses(own).Mask("pear"), "a secret that was added since")
}

func TestTheQueryOfADeclaredURLIsMasked(t *testing.T) {
	t.Parallel()
	m := maskerOf("https://example.com/feed?appid=k3Jd%2B82hXq&v=2&format=json&since=2026-01-01&p=ab12", "postgres://db/shop?sslmode=require")
	for text, want := range map[string]string{
		"GET /feed?appid=k3Jd%2B82hXq&v=2&format=json&since=2026-01-01&p=ab12 failed": "GET /feed?[redacted] failed",
		"<k3Jd%2B82hXq> <k3Jd+82hXq> <k3Jd%252B82hXq>":                                "<[redacted]> <[redacted]> <[redacted]>",
		"2 json files of 2026-01-01 in format=json, try sslmode=require":              "2 json files of 2026-01-01 in format=json, try sslmode=require",
	} {
		assert.Equal(t, want, m.Mask(text))
		assert.NoError(t, m.Check([]byte(text)))
	}
}
