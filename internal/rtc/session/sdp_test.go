package session_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

const (
	fragmentICE = "a=ice-ufrag:EsAw\r\na=ice-pwd:bP+XJMM09aR8AiX1jdukzR6Y\r\n"
	goodLine    = "1 1 udp 2122260223 192.0.2.9 61764 typ host"
)

func testdata(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func parseOffer(t testing.TB, text string) *negotiate.Offer {
	t.Helper()
	o, err := negotiate.ParseOffer([]byte(text))
	if err != nil {
		t.Fatalf("parse offer: %v", err)
	}
	return o
}

// problem returns the problem type of err, or "" if err is nil. It fails the test if
// err is not an *OfferError.
func problem(t testing.TB, err error) string {
	t.Helper()
	if err == nil {
		return ""
	}
	var refused *negotiate.OfferError
	if !errors.As(err, &refused) {
		t.Fatalf("got the error %v (%T), want an *OfferError", err, err)
	}
	if refused.Detail == "" {
		t.Errorf("the problem %s has no detail", refused.Problem)
	}
	return refused.Problem
}
