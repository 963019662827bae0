package flagvalue

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

type grammar struct {
	Switch   bool
	Count    int
	Keep     time.Duration  `default:"0s"`
	Deadline time.Duration  `default:"1m"`
	Relay    string         `default:"auto" enum:"auto,always,never"`
	Listen   string         `default:":1" placeholder:"HOST:PORT"`
	Media    string         `placeholder:"[IP]:PORT"`
	Issuer   string         `placeholder:"TEXT"`
	File     string         `placeholder:"FILE"`
	Proxies  []netip.Prefix `placeholder:"CIDR,..."`
	Hosts    []string       `placeholder:"HOST,..."`
	Names    []string       `placeholder:"NAME,..."`
	Rooms    []string       `placeholder:"PATTERN,..."`
	Origins  []string       `placeholder:"ORIGIN,..."`
	Hooks    []string       `placeholder:"URL,..."`
	Audience []string       `placeholder:"TEXT,..."`
	Secrets  []string       `placeholder:"URL=FILE,..."`
	Claims   []string       `placeholder:"CLAIM[=PREFIX],..."`
}

// parse returns the value of one field, or the error.
func parse(t *testing.T, field, value string) string {
	t.Helper()
	var g grammar
	parser, err := kong.New(&g, Tolerant())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parser.Parse([]string{"--" + strings.ToLower(field) + "=" + value}); err != nil {
		return "error"
	}
	result := reflect.ValueOf(g).FieldByName(field)
	if list, ok := reflect.TypeAssert[[]string](result); ok {
		return strings.Join(list, "|")
	}
	return fmt.Sprint(result)
}

func TestSpellings(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	for field, cases := range map[string]map[string]string{
		"Switch":   {"On": "true", `"off"`: "false", "Enabled": "true", "": "error", "maybe": "error"},
		"Count":    {"5,000": "5000", "5 000": "error", "12.0": "error", "0x10": "16", "-1": "-1", "5.000": "error", "1,5": "error", "off": "error"},
		"Keep":     {"1d12h": "36h0m0s", "1 hour 30 MINUTES": "1h30m0s", "1,5h": "error", "off": "0s", "1M": "error", "1y": "error", "7": "error", "1,500h": "error", "999999d": "error"},
		"Deadline": {"0": "0s", "250 ms": "250ms", "off": "error"},
		"Relay":    {"ALWAYS": "always", "false": "error", "true": "error"},
		"Listen":   {"No": "off", "0": "0"},
		"Media":    {"off": "off", " :1 ": ":1"},
		"Issuer":   {"\"a\" \r": `"a" `, "off": "off"},
		"File":     {"~/a": "/home/ann/a", `"$HOME/a b"`: "/home/ann/a b", "~": "/home/ann", "~ann/a": "~ann/a", "off": "off"},
		"Proxies":  {"[::1], ::ffff:10.0.0.1": "[::1/128 10.0.0.1/32]", `["10.0.0.0/8"]`: "[10.0.0.0/8]", "none": "[]", "proxy": "error"},
		"Hosts":    {"[::1], a,b,": "::1|a|b", "none": "none"},
		"Names":    {"[ew]th[01]": "[ew]th[01]", "[ab]": "[ab]", "Ethernet 2, Eth0": "Ethernet 2|Eth0"},
		"Rooms":    {"none": "none", "my room": "my room", "[a, 'B*']": "a|B*"},
		"Origins":  {"'self', https://a": "'self'|https://a", "self": "'self'", "https://a; script-src *": "https://a; script-src *"},
		"Hooks":    {"https://a/x;y://z": "https://a/x;y://z", `https://a/x\,y, https://b`: "https://a/x,y|https://b", "https://a https://b": "error"},
		"Audience": {`"a b";c, off`: `"a b";c|off`},
		"Secrets":  {"https://a?k=v=~/a b": "https://a?k=v=/home/ann/a b", `https://a/x;y = "a b"`: "https://a/x;y=a b", "https://a=x, https://b=y": "https://a=x|https://b=y", "~/a": "~/a"},
		"Claims":   {"roles= app/": "roles=app/", `groups="/Video Rooms/", can`: "groups=/Video Rooms/|can", "scope, roles": "scope|roles"},
	} {
		for value, want := range cases {
			if got := parse(t, field, value); got != want {
				t.Errorf("%s %q: got %q, want %q", field, value, got, want)
			}
		}
	}
}

func TestSize(t *testing.T) {
	for value, want := range map[string]int64{
		"0": 0, "2G": 2 << 30, "2gi": 2 << 30, "2 GiB": 2 << 30, "2GB": 2e9, "2gb": 2e9, "1.5k": 1536, "1e3MB": 1e9, "7 B": 7,
		"500": -1, "": -1, "G": -1, "-1G": -1, "1,500MB": -1, "NaNB": -1, "1e30T": -1,
	} {
		if got, err := Size(value); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: got %d, %v, want %d", value, got, err, want)
		}
	}
}

func FuzzValues(f *testing.F) {
	for _, seed := range []string{"1d 2h", "2GiB", `["a", b]`, "off", "5,000", "[::1]"} {
		f.Add(seed)
	}
	model := kong.Must(&grammar{}).Model
	f.Fuzz(func(t *testing.T, value string) {
		for _, flag := range model.Flags {
			got, err := Canonical(flag.Value, value)
			if err == nil && flag.Name != "help" {
				if err := flag.Parse(kong.Scan().PushTyped(got, kong.FlagValueToken), reflect.New(flag.Target.Type()).Elem()); err != nil {
					t.Errorf("%s: kong rejects %q: %v", flag.Name, got, err)
				}
			}
		}
		if _, strictErr := time.ParseDuration(value); strictErr != nil {
			if d, _ := Duration(value); d < 0 {
				t.Errorf("got duration %v", d)
			}
		}
		if n, _ := Size(value); n < 0 {
			t.Errorf("got size %d", n)
		}
	})
}
