package webhook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
)

const (
	// DefaultResultsBytes is the default of [Config.MaxResultsBytes].
	DefaultResultsBytes = 4 << 20
	// MaxResultsBytes is the largest value of [Config.MaxResultsBytes].
	MaxResultsBytes = 256 << 20

	secretPrefix   = "whsec_"
	minSecretBytes = 24 // as Standard Webhooks specifies
	maxSecrets     = 8

	connectTimeout = 10 * time.Second
	// idleTimeout is shorter than that of common servers (Gunicorn's is two seconds). A request that is written to a
	// connection while the server closes it costs an attempt.
	idleTimeout    = time.Second
	maxHeaderBytes = 64 << 10
)

// Config describes the webhook of one kind, with variables and files already read.
type Config struct {
	URL       string            // http or https; its credentials are sent as basic authentication
	Secrets   []string          // whsec_ and base64; every request is signed with each
	Headers   map[string]string // added to every request
	AllowHTTP bool              // accept an http URL whose host is not loopback
	Private   []string          // texts to keep out of errors, besides the secrets and the URL's credentials and query

	MaxResultsBytes int  // of the children's results and dead children in one request, and of its inputs; 0: DefaultResultsBytes
	Paged           bool // send a finalizer's results in as many requests as they need

	RetryStatuses []string // from [ParseStatus]; nil: 408, 429 and 5xx
}

// Endpoint calls one webhook. It is safe for concurrent use.
type Endpoint struct {
	url       string // without credentials
	origin    string // scheme and host, the only parts that errors show
	header    http.Header
	signers   []*standardwebhooks.Webhook
	private   *secret.Masker
	transport *http.Transport

	maxResultsBytes int
	paged           bool
	retryStatuses   []string
}

// New checks c and returns its endpoint. It makes no request. Errors quote no secret.
func New(c Config) (*Endpoint, error) {
	u, err := parseURL(c.URL, c.AllowHTTP)
	if err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	e := &Endpoint{origin: u.Scheme + "://" + u.Host, maxResultsBytes: c.MaxResultsBytes, paged: c.Paged, transport: newTransport()}
	if e.signers, err = parseSecrets(c.Secrets); err != nil {
		return nil, err
	}
	if e.header, err = parseHeaders(c.Headers, u.User); err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	e.maxResultsBytes = cmp.Or(e.maxResultsBytes, DefaultResultsBytes)
	if e.maxResultsBytes < 0 || e.maxResultsBytes > MaxResultsBytes {
		return nil, fmt.Errorf("max_results_bytes: %d is outside 1 to %d", e.maxResultsBytes, MaxResultsBytes)
	}
	e.retryStatuses = c.RetryStatuses
	if e.retryStatuses == nil {
		e.retryStatuses = []string{"408", "429", "5xx"}
	}
	e.private = privateTexts(c, u, e.header.Get("Authorization"))
	u.User = nil
	e.url = u.String()
	return e, nil
}

var failureStatus = regexp.MustCompile(`(?i)^[345](\d\d|xx)$`)

// ParseStatus reads a status other than a success, such as 404, or a class of them, such as 5xx.
func ParseStatus(text string) (string, error) {
	if !failureStatus.MatchString(text) {
		return "", fmt.Errorf("%q is not a status from 300 to 599 or a class of them; write a list such as [404, 408, 429, 5xx]", text)
	}
	return strings.ToLower(text), nil
}

// newTransport returns a transport that sends a request at most once. It speaks only HTTP/1.1, where net/http repeats
// a POST only if none of it was written, or if it has one of the headers that parseHeaders refuses.
func newTransport() *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, Protocols: protocols,
		DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: 1_000, MaxResponseHeaderBytes: maxHeaderBytes,
	}
}

func parseURL(text string, allowHTTP bool) (*url.URL, error) {
	text = strings.TrimSpace(text)
	u, err := url.Parse(text)
	switch lower := strings.ToLower(text); {
	case !strings.HasPrefix(lower, "http://") && !strings.HasPrefix(lower, "https://"):
		return nil, errors.New("it must begin with https:// or http://")
	case err != nil, strings.ContainsAny(text, " \t"): // err quotes the URL
		return nil, errors.New("it is not a valid URL; check the port, and percent-encode spaces and special characters")
	case u.Hostname() == "":
		return nil, errors.New("it has no host")
	case strings.Contains(text, "#"):
		return nil, errors.New("what follows # would not be sent; remove it, or write # as %23")
	case u.User == nil && strings.Contains(u.EscapedPath()+u.RawQuery, "@") && u.Port() != "" && !isLoopback(u.Hostname()):
		// In https://user:123/abc@host, the "host" is the start of the credentials.
		return nil, errors.New("it is ambiguous; percent-encode / and ? in a password, and @ elsewhere")
	case u.Scheme == "http" && !allowHTTP && !isLoopback(u.Hostname()):
		return nil, errors.New("http would send jobs unencrypted over the network; use https, or set allow_http: true")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, errors.New("the port is outside 1 to 65535")
	}
	return u, nil
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && addr.IsLoopback()
}

// NewSecretCommand is a shell command that prints a new signing secret.
const NewSecretCommand = `echo "whsec_$(openssl rand -base64 32)"` //nolint:gosec // G101: a command, not a secret

func parseSecrets(secrets []string) ([]*standardwebhooks.Webhook, error) {
	switch {
	case len(secrets) == 0:
		return nil, errors.New("there is no signing secret; make one with: " + NewSecretCommand)
	case len(secrets) > maxSecrets:
		return nil, fmt.Errorf("there are %d signing secrets, and the limit is %d", len(secrets), maxSecrets)
	}
	signers := make([]*standardwebhooks.Webhook, len(secrets))
	for i, text := range secrets {
		encoded, prefixed := strings.CutPrefix(text, secretPrefix)
		key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
		switch {
		case !prefixed || err != nil:
			err = errors.New("is not whsec_ followed by base64")
		case len(key) < minSecretBytes:
			err = fmt.Errorf("has %d bytes, and needs at least %d", len(key), minSecretBytes)
		default:
			signers[i], err = standardwebhooks.NewWebhookRaw(key)
		}
		if err != nil {
			return nil, fmt.Errorf("signing secret %d of %d %w; make one with: %s", i+1, len(secrets), err, NewSecretCommand)
		}
	}
	return signers, nil
}

var (
	headerName = regexp.MustCompile("^[-!#$%&'*+.^_`|~0-9A-Za-z]+$")
	// reservedHeader matches the headers that the protocol sets. With an idempotency key, net/http would resend a POST.
	reservedHeader = regexp.MustCompile(`(?i)^(webhook-(id|timestamp|signature)|content-(type|length|encoding)|accept-encoding|` +
		`transfer-encoding|connection|upgrade|expect|te|trailer|host|range|(x-)?idempotency-key)$`)
)

// parseHeaders returns the headers that all requests share.
func parseHeaders(extra map[string]string, user *url.Userinfo) (http.Header, error) {
	header := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		value := strings.TrimSpace(extra[name])
		switch {
		case !headerName.MatchString(name):
			return nil, errors.New("a name has a space, a colon or another invalid character; write each header as Name: value")
		case reservedHeader.MatchString(name):
			return nil, fmt.Errorf("%s cannot be configured", name)
		case header.Values(name) != nil:
			return nil, fmt.Errorf("%s is given more than once", name)
		case strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }):
			return nil, fmt.Errorf("the value of %s has a line break or another control character", name)
		}
		header.Set(name, value)
	}
	if user != nil {
		if header.Values("Authorization") != nil {
			return nil, errors.New("the URL has credentials, so Authorization cannot be set too")
		}
		password, _ := user.Password()
		(&http.Request{Header: header}).SetBasicAuth(user.Username(), password)
	}
	if header.Values("User-Agent") == nil {
		header.Set("User-Agent", "coppice")
	}
	header.Set("Content-Type", "application/json")
	header.Set("Accept-Encoding", "gzip") // net/http then leaves decoding to readBody
	return header, nil
}

// newRequest returns a signed request. The timestamp is this machine's, since the receiver compares it with its own.
func (e *Endpoint) newRequest(ctx context.Context, id string, body []byte) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the URL is invalid") // err quotes it
	}
	now := time.Now()
	signatures := make([]string, len(e.signers))
	for i, signer := range e.signers {
		if signatures[i], err = signer.Sign(id, now, body); err != nil {
			return nil, fmt.Errorf("sign the request: %w", err)
		}
	}
	request.Header = e.header.Clone()
	request.Header.Set(standardwebhooks.HeaderWebhookID, id)
	request.Header.Set(standardwebhooks.HeaderWebhookTimestamp, strconv.FormatInt(now.Unix(), 10))
	request.Header.Set(standardwebhooks.HeaderWebhookSignature, strings.Join(signatures, " "))
	return request, nil
}
