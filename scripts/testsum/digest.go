package main

import (
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Limits of a digest.
const (
	digestLines    = 30
	linesPerTest   = 3
	framesPerStack = 12
)

// digest collects the causes of failures for the end of the output. The log of a single node
// can be longer than the part of the output that a CI service keeps.
type digest struct {
	races, messages []string
}

var (
	raceReport  = regexp.MustCompile(`(?s)WARNING: DATA RACE\n(.*?)\n=====`)
	raceFrame   = regexp.MustCompile(`(?m)^ +(\S+):(\d+) `)
	testMessage = regexp.MustCompile(`^\s+\w+\.go:\d+: |^(panic|fatal error|SIG[A-Z]+|ThreadSanitizer): `)
	childLog    = regexp.MustCompile(`^\s+proc\.go:`) // of gatewaytest.Process
)

// addRaces adds a line for each stack of the race reports in output. The go command
// attributes a report to any test that is running, even to one that passes.
func (d *digest) addRaces(output []string) {
	for _, report := range raceReport.FindAllStringSubmatch(strings.Join(output, ""), -1) {
		for stack := range strings.SplitSeq(report[1], "\n\n") {
			title, _, _ := strings.Cut(stack, "\n")
			words := []string{title}
			for _, frame := range raceFrame.FindAllStringSubmatch(stack, framesPerStack) {
				words = append(words, path.Base(path.Dir(frame[1]))+"/"+path.Base(frame[1])+":"+frame[2])
			}
			d.races = append(d.races, strings.Join(words, " "))
		}
	}
}

// addFailure adds the last messages of a test that failed, without the logs of its child processes.
func (d *digest) addFailure(test string, output []string) {
	var messages []string
	for _, line := range output {
		if testMessage.MatchString(line) && !childLog.MatchString(line) {
			messages = append(messages, fmt.Sprintf("%s: %.300s", test, strings.TrimSpace(line)))
		}
	}
	d.messages = append(d.messages, messages[max(0, len(messages)-linesPerTest):]...)
}

func (d *digest) print(w io.Writer) {
	if lines := slices.Concat(d.races[:min(len(d.races), digestLines/3)], d.messages); len(lines) > 0 {
		fmt.Fprintf(w, "== failures\n%s\n", strings.Join(lines[:min(len(lines), digestLines)], "\n"))
	}
}
