package room

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// FuzzRoomChange checks that any body is either refused as a client error, or is a
// merge patch that is idempotent.
func FuzzRoomChange(f *testing.F) {
	f.Add(`{"name":"demo","wait":true,"conflict":"replace","max_viewers":3}`)
	f.Add(`{"members":[],"program":null,"password":"","record":"off","locked":false}`)
	f.Add(`{"max_publications":-1}{`)
	f.Fuzz(func(t *testing.T, body string) {
		c, err := decodeChange(body)
		if err != nil {
			if _, ok := errors.AsType[*jsonbody.Error](err); !ok {
				t.Errorf("got %v, want a *jsonbody.Error", err)
			}
			return
		}
		if c.Password.Value != "" {
			return // hashing is slow; see TestChangeHashesPassword
		}
		e, err := c.prepare(t.Context())
		if err != nil {
			wantInvalidField(t, body, err)
			return
		}
		once := e.apply(fuzzRoom())
		if twice := e.apply(once); !reflect.DeepEqual(once, twice) {
			t.Errorf("%s gives %+v, and then %+v", body, once, twice)
		}
		if once.MaxViewers < 0 || once.MaxPublications < 0 || once.History < -1 || once.Name != "demo" || once.Revision != 7 {
			t.Errorf("%s gives %+v", body, once)
		}
		if !slices.IsSorted(once.Members) {
			t.Errorf("%s gives the members %q", body, once.Members)
		}
	})
}

func fuzzRoom() cluster.Room {
	return cluster.Room{Name: "demo", Revision: 7, Wait: true, Program: "cam", MaxViewers: 3, PasswordHash: "x", Members: []string{"a"}}
}
