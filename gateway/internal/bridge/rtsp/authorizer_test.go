package rtsp

import (
	"net/url"
	"strings"
	"testing"
)

// The values are those of RFC 7616 section 3.9.1.
func TestDigestResponses(t *testing.T) {
	const digest = `Digest realm="http-auth@example.org", qop="auth-int, auth", nonce="7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v"`
	for header, want := range map[string]string{
		`Basic realm="a, b",` + digest:                    "8ca523f5e9506fed4657c9700eebdbec",
		digest + ", algorithm=SHA-256," + digest:          "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1",
		digest + ", algorithm=other,basic":                "Basic TXVmYXNh",
		`digest Realm = "a\"b",nonce=n,opaque="` + "\n\"": `realm="a\"b", nonce="n"`,
	} {
		a := newAuthorizer(header, url.UserPassword("Mufasa", "Circle of Life"))
		a.cnonce = "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ"
		if got := a.authorization("GET", "/dir/index.html"); !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("%s: got %q, want one line with %s", header, got, want)
		}
	}
	for _, header := range []string{"", "realm=a", "Bearer", "Digest qop=auth-int"} {
		if newAuthorizer(header, url.User("a")) != nil {
			t.Errorf("%q was accepted", header)
		}
	}
}
