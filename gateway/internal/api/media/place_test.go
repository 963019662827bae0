package media

import (
	"net/http"
	"net/url"
	"testing"
)

func TestRedirectURL(t *testing.T) {
	r := &http.Request{URL: &url.URL{Path: "/whip/demo", RawQuery: "token=secret&ticket=old&x=1"}}
	if got, want := redirectURL("https://b.example/live/", r, "v1.a.b"), "https://b.example/live/whip/demo?ticket=v1.a.b&x=1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
