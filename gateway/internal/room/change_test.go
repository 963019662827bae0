package room

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

func decodeChange(body string) (c Change, err error) {
	err = jsonbody.Decode([]byte(body), &c)
	return c, err
}

func wantInvalidField(t *testing.T, body string, err error) {
	t.Helper()
	if e, ok := errors.AsType[*problem.Error](err); !ok || e.Type != "field-invalid" {
		t.Errorf("%.60s: got %v, want field-invalid", body, err)
	}
}

// An absent field is kept, null restores the default, and a value replaces the old one (RFC 7396).
func TestChangeIsMergePatch(t *testing.T) {
	before := cluster.Room{
		Name: "demo", Revision: 7, Wait: true, Replace: true, Locked: true, Program: "cam", MaxPublications: 3, MaxViewers: 4,
		History: 5, PasswordHash: "hash", Members: []string{"anna"},
	}
	with := func(change func(*cluster.Room)) cluster.Room {
		r := before
		change(&r)
		return r
	}
	for body, want := range map[string]cluster.Room{
		`{}`:                                    before,
		`{"wait":true}`:                         before,
		`{"wait":null}`:                         with(func(r *cluster.Room) { r.Wait = false }),
		`{"wait":null,"wait":true}`:             before,
		`{"conflict":"reject"}`:                 with(func(r *cluster.Room) { r.Replace = false }),
		`{"conflict":null}`:                     with(func(r *cluster.Room) { r.Replace = false }),
		`{"locked":false}`:                      with(func(r *cluster.Room) { r.Locked = false }),
		`{"locked":null}`:                       with(func(r *cluster.Room) { r.Locked = false }),
		`{"program":null}`:                      with(func(r *cluster.Room) { r.Program = "" }),
		`{"program":"stage"}`:                   with(func(r *cluster.Room) { r.Program = "stage" }),
		`{"max_publications":null}`:             with(func(r *cluster.Room) { r.MaxPublications = 0 }),
		`{"max_viewers":9}`:                     with(func(r *cluster.Room) { r.MaxViewers = 9 }),
		`{"history":-1}`:                        with(func(r *cluster.Room) { r.History = -1 }),
		`{"history":null}`:                      with(func(r *cluster.Room) { r.History = 0 }),
		`{"password":null}`:                     with(func(r *cluster.Room) { r.PasswordHash = "" }),
		`{"password":""}`:                       with(func(r *cluster.Room) { r.PasswordHash = "" }),
		`{"members":null}`:                      with(func(r *cluster.Room) { r.Members = nil }),
		`{"members":[]}`:                        with(func(r *cluster.Room) { r.Members = nil }),
		`{"members":["b","a","b"]}`:             with(func(r *cluster.Room) { r.Members = []string{"a", "b"} }),
		`{"record":null}`:                       before,
		`{"record":"off","conflict":"replace"}`: before,
	} {
		c, err := decodeChange(body)
		if err != nil {
			t.Errorf("%s: %v", body, err)
			continue
		}
		e, err := c.prepare(t.Context())
		if err != nil {
			t.Errorf("%s: %v", body, err)
			continue
		}
		if got := e.apply(before); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", body, got, want)
		}
	}
}

// An edit stores only a hash of the password, and the same one each time it is applied.
func TestChangeHashesPassword(t *testing.T) {
	c, err := decodeChange(`{"password":"correct horse"}`)
	if err != nil {
		t.Fatal(err)
	}
	e, err := c.prepare(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	first, second := e.apply(cluster.Room{}), e.apply(cluster.Room{Wait: true})
	if first.PasswordHash != second.PasswordHash || !strings.HasPrefix(first.PasswordHash, "$argon2id$") {
		t.Errorf("got the hashes %q and %q", first.PasswordHash, second.PasswordHash)
	}
	for password, want := range map[string]bool{"correct horse": true, "Correct horse": false} {
		if correct, err := auth.CheckPassword(t.Context(), first.PasswordHash, password); err != nil || correct != want {
			t.Errorf("%q: got %t %v, want %t", password, correct, err, want)
		}
	}
}

func TestInvalidChanges(t *testing.T) {
	long := strings.Repeat("x", access.MaxIdentity+1)
	for _, body := range []string{
		`{"conflict":""}`,
		`{"conflict":"fight"}`,
		`{"max_viewers":1000001}`,
		`{"max_publications":-1}`,
		`{"history":1001}`,
		`{"program":".hidden"}`,
		`{"members":["` + long + `"]}`,
		`{"members":["a\u0000"]}`,
		`{"members":[" a"]}`,
		`{"record":"on"}`,
		`{"record":"always"}`,
		`{"members":[` + strings.Repeat(`"a",`, maxMembers) + `"a"]}`,
	} {
		c, err := decodeChange(body)
		if err != nil {
			t.Errorf("%.60s: %v", body, err)
			continue
		}
		_, err = c.prepare(t.Context())
		wantInvalidField(t, body, err)
	}
}

func TestModeratorSetsNoOtherField(t *testing.T) {
	allowed := []string{"locked", "waiting_room", "program", "backup", "program_audio", "mix"}
	for f := range reflect.TypeFor[Change]().Fields() {
		key := f.Tag.Get("json")
		if key == "-" || key == "locked" {
			continue
		}
		c, err := decodeChange(`{"locked":true,"` + key + `":null}`)
		if err != nil {
			t.Fatal(err)
		}
		c.Holder = "ann"
		if got, want := c.IsModeration(), slices.Contains(allowed, key); got != want {
			t.Errorf("%s: got %t, want %t", key, got, want)
		}
	}
}

func TestIsModeration(t *testing.T) {
	for body, want := range map[string]bool{
		`{"locked":true}`:                      true,
		`{"program":null}`:                     true,
		`{"program":"a","locked":false}`:       true,
		`{}`:                                   false,
		`{"wait":true}`:                        false,
		`{"locked":true,"password":null}`:      false,
		`{"locked":true,"members":[]}`:         false,
		`{"locked":true,"name":"demo"}`:        false,
		`{"program":"a","history":0}`:          false,
		`{"program":"a","record":"off"}`:       false,
		`{"program":"a","conflict":null}`:      false,
		`{"program":"a","max_viewers":1}`:      false,
		`{"program":"a","wait":null}`:          false,
		`{"locked":true,"max_publications":1}`: false,
	} {
		c, err := decodeChange(body)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.IsModeration(); got != want {
			t.Errorf("%s: got %t, want %t", body, got, want)
		}
	}
}

func TestNullNeverShortensKeep(t *testing.T) {
	c, err := decodeChange(`{"dvr":{"keep":null}}`)
	if err != nil {
		t.Fatal(err)
	}
	for old, want := range map[*cluster.DVR]int{nil: defaultKeep, {Keep: minKeep}: defaultKeep, {Keep: maxKeep}: maxKeep} {
		if got := (edit{change: c}).applyDVR(old).Keep; got != want {
			t.Errorf("from %+v: got %d, want %d", old, got, want)
		}
	}
}
