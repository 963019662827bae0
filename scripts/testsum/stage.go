package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// stage is one operand: a name and a command, which may be empty.
type stage struct {
	name    string
	env     []string // NAME=value, from before the command
	command []string
}

func parseStage(operand string) (stage, error) {
	name, command, ok := strings.Cut(operand, ":")
	s := stage{name: name, command: strings.Fields(command)}
	if !ok {
		return s, fmt.Errorf("stage %q: want 'name: command'", operand)
	}
	for len(s.command) > 0 && strings.Contains(s.command[0], "=") {
		s.env, s.command = append(s.env, s.command[0]), s.command[1:]
	}
	return s, nil
}

// runStage runs a stage. A failing command or test is counted, not returned.
func (s *totals) runStage(ctx context.Context, st stage) error {
	if len(st.command) == 0 {
		if !s.allowEmpty {
			s.countFailure(st.name, errNoTests)
		}
		return nil
	}
	fmt.Fprintf(s.w, "== %s: %s\n", st.name, abbreviate(st.command))
	s.stage, s.env = st.name, st.env
	defer func() { s.env = nil }()
	defer s.endStage(st.name, time.Now(), s.failed)
	if len(st.command) >= 2 && st.command[0] == "go" && st.command[1] == "test" {
		args, err := expandOnlyTag(ctx, st.command[2:])
		if err == nil {
			return s.goTest(ctx, args)
		}
		if s.allowEmpty && errors.Is(err, errNoTests) {
			return nil
		}
		s.countFailure(st.name, err)
		return context.Cause(ctx)
	}
	cmd := s.command(ctx, st.command[0], st.command[1:]...)
	cmd.Stdout = s.w
	if err := cmd.Run(); err != nil {
		s.countFailure(st.name, err)
	}
	return context.Cause(ctx)
}

// abbreviate returns a command with the number of its packages in place of a long list.
func abbreviate(command []string) string {
	const maxShown = 5
	rest := slices.DeleteFunc(slices.Clone(command), func(word string) bool { return strings.HasPrefix(word, ".") })
	if packages := len(command) - len(rest); packages > maxShown {
		return fmt.Sprintf("%s (%d packages)", strings.Join(rest, " "), packages)
	}
	return strings.Join(command, " ")
}

// endStage records the summary line of a stage.
func (s *totals) endStage(name string, start time.Time, failedBefore int) {
	if n := s.failed - failedBefore; n > 0 {
		name += fmt.Sprintf(" (%d failed)", n)
	}
	s.stages = append(s.stages, timing{name, time.Since(start).Seconds()})
}

// command returns a command that ctx interrupts rather than kills, so that it
// can stop its own children.
func (s *totals) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	cmd.Env, cmd.Stderr = append(os.Environ(), s.env...), s.w
	return cmd
}
