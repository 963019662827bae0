package main

import (
	"bytes"
	"errors"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTargets(t *testing.T) {
	for _, test := range []struct {
		target       target
		value, ratio float64
		want         bool
		text         string
	}{
		{target{}, 1e9, 1e9, true, ""},
		{target{atMost, 64}, 64, 9, true, "≤ 64"},
		{target{atMost, 64}, 64.1, 0, false, "≤ 64"},
		{target{atLeast, 1}, 1, 0, true, "≥ 1"},
		{target{atLeast, 1}, 0, 9, false, "≥ 1"},
		{target{ratioAtMost, 0.25}, 99, 0.25, true, "≤ 0.25x"},
		{target{ratioAtMost, 0.25}, 0, 0.26, false, "≤ 0.25x"},
		{target{ratioAtLeast, 4}, 0, 4, true, "≥ 4x"},
		{target{ratioAtLeast, 4}, 99, 3.9, false, "≥ 4x"},
	} {
		if got := test.target.met(test.value, test.ratio); got != test.want {
			t.Errorf("%v met by %v, %vx: got %t, want %t", test.target, test.value, test.ratio, got, test.want)
		}
		if got := test.target.String(); got != test.text {
			t.Errorf("got %q, want %q", got, test.text)
		}
	}
}

func TestChoose(t *testing.T) {
	for _, test := range []struct {
		args         string
		want         string
		floor, limit bool
	}{
		{"", "browsers hundred cm spaced joins large lossy memory rooms calls fair shaped large-together rooms-together", true, false},
		{"-full", "browsers hundred cm spaced thousand joins large lossy memory rooms many calls fair shaped large-together rooms-together", true, true},
		{"-only cm,limit", "cm", false, true},
		{"-full -only floor", "", true, false},
	} {
		o, _, err := parse(strings.Fields(test.args), new(bytes.Buffer))
		if err != nil {
			t.Fatalf("%q: %v", test.args, err)
		}
		got, err := choose(o)
		if err != nil {
			t.Fatalf("%q: %v", test.args, err)
		}
		var list []string
		for _, s := range got.scenarios {
			list = append(list, s.name)
		}
		if s := strings.Join(list, " "); s != test.want || got.floor != test.floor || got.limit != test.limit {
			t.Errorf("%q: got %q, floor %t, limit %t; want %q, %t, %t", test.args, s, got.floor, got.limit, test.want, test.floor, test.limit)
		}
	}
}

func TestParse(t *testing.T) {
	o, check, err := parse([]string{"-full", "-check", "-rounds", "3", "-out", "there"}, new(bytes.Buffer))
	if err != nil {
		t.Fatal(err)
	}
	if o.window != 20*time.Second || o.rounds != 3 || o.out != "there" || !check {
		t.Errorf("got %+v, check %t", o, check)
	}
	if o, _, err = parse(nil, new(bytes.Buffer)); err != nil || o.window != 5*time.Second || o.rounds != 3 {
		t.Errorf("without arguments: got %+v, %v", o, err)
	}
	for args, want := range map[string]string{
		"-only nothing":  "unknown scenario",
		"-window 10ms":   "too short",
		"-rounds 0":      "0 rounds",
		"-load-core 0":   "a core each",
		"one":            `unexpected argument "one"`,
		"-window banana": "invalid value",
	} {
		var output bytes.Buffer
		if _, _, err := parse(strings.Fields(args), &output); err == nil || !strings.Contains(output.String(), want) {
			t.Errorf("%q: got %v and %q, want output containing %q", args, err, output.String(), want)
		}
	}
	if _, _, err := parse([]string{"-h"}, new(bytes.Buffer)); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("-h: got %v", err)
	}
}

// TestScenariosAreComplete checks the invariants that the table relies on.
func TestScenariosAreComplete(t *testing.T) {
	all := names()
	for i, name := range all {
		if slices.Index(all, name) != i {
			t.Errorf("two scenarios are called %q", name)
		}
		if title(name) == name {
			t.Errorf("%s has no title", name)
		}
	}
	for _, s := range scenarios() {
		if len(s.load.viewers) != 1 || len(s.rows) == 0 {
			t.Errorf("%s: steps %v, %d rows", s.name, s.load.viewers, len(s.rows))
		}
		for _, m := range s.rows {
			if m.target.isRatio() && s.against == "" {
				t.Errorf("%s, %s: ratio target without a second side", s.name, m.what)
			}
		}
	}
}
