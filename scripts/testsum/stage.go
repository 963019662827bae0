package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// stage is one operand: a name and a command.
type stage struct {
	name    string
	command []string
}

func parseStage(operand string) (stage, error) {
	name, command, _ := strings.Cut(operand, ":")
	s := stage{name, strings.Fields(command)}
	if len(s.command) == 0 {
		return s, fmt.Errorf("stage %q: want 'name: command'", operand)
	}
	return s, nil
}

// runStage runs a stage. A failing command or test is counted, not returned.
func (s *totals) runStage(ctx context.Context, st stage) error {
	fmt.Fprintf(s.w, "== %s: %s\n", st.name, strings.Join(st.command, " "))
	s.stage = st.name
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
	cmd.Stderr = s.w
	return cmd
}
