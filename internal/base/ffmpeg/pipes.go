package ffmpeg

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/internal/base/rawio"
)

// InputURL returns the argument that names Process.In[i]. Input 0 is standard input.
func InputURL(i int) string { return "pipe:in" + strconv.Itoa(i) }

// OutputURL returns the argument that names Process.Out[i]. Output 0 is standard output.
func OutputURL(i int) string { return "pipe:out" + strconv.Itoa(i) }

// pipeSet creates the pipes of a process and puts their real URLs into its arguments.
type pipeSet struct {
	process   *Process
	childEnds []*os.File
	loopbacks []*loopback
}

func (s *pipeSet) open(c Command) error {
	p := s.process
	for i := range c.Inputs {
		end, err := s.add(InputURL(i), i == 0, true)
		if err != nil {
			return err
		}
		p.In = append(p.In, end)
	}
	for i := range c.Outputs {
		end, err := s.add(OutputURL(i), i == 0, false)
		if err != nil {
			return err
		}
		p.Out = append(p.Out, end)
	}
	return nil
}

// add creates the pipe that the argument name stands for, and returns the node's end.
func (s *pipeSet) add(name string, standard, input bool) (io.ReadWriteCloser, error) {
	cmd := s.process.cmd
	if !standard && s.process.tool.loopback {
		l, err := listenLoopback()
		if err != nil {
			return nil, err
		}
		s.loopbacks = append(s.loopbacks, l)
		cmd.Args = l.substitute(cmd.Args, name, input)
		return l, nil
	}
	ours, theirs, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("create a pipe: %w", err)
	}
	if input {
		ours, theirs = theirs, ours
	}
	s.childEnds = append(s.childEnds, theirs)
	var fd int
	switch {
	case !standard:
		fd = 3 + len(cmd.ExtraFiles)
		cmd.ExtraFiles = append(cmd.ExtraFiles, theirs)
	case input:
		cmd.Stdin = theirs
	default:
		fd, cmd.Stdout = 1, theirs
	}
	if i := slices.Index(cmd.Args, name); i >= 0 {
		cmd.Args[i] = "pipe:" + strconv.Itoa(fd)
	}
	return rawio.Pipe(ours), nil
}

func (s *pipeSet) closeChildEnds() {
	for _, f := range s.childEnds {
		_ = f.Close()
	}
}

// childExited releases the readers and writers of pipes that the child never opened.
func (s *pipeSet) childExited() {
	for _, l := range s.loopbacks {
		l.stopListening()
	}
}
