//go:build e2e

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/bench"
)

func TestBenchProgress(t *testing.T) {
	t.Parallel()
	node := gatewaytest.Start(t).URL()
	held, open := gate(t, node, "/whep")
	cmd := mainProcess(t, "bench", "--whip", node+"/whip/a", "--whep", held+"/whep/a", "--viewers", "0,1", "--duration", "100ms", "--settle", "0", "--json")
	var stdout strings.Builder
	cmd.Stdout = &stdout
	term := startOnTerminal(t, cmd, 40)
	output := term.until(`\r\[\d+:\d\d\] step 2 of 2, 1 viewers; a step t\r`) // cut to the terminal's width
	open()
	shown := screen(output + term.until(""))
	if !regexp.MustCompile(`^publishing\n0 of 0 viewers.*\n1 of 1 viewers.*\n$`).MatchString(shown) {
		t.Errorf("the terminal shows %q, want the results of the steps and no status line", shown)
	}
	_ = cmd.Wait() // a viewer may have received nothing in so short a step
	if report := decodeOutput[bench.Report](t, result{stdout: stdout.String()}); len(report.Steps) != 2 {
		t.Errorf("got %+v, want two steps", report)
	}
}

// A script that runs on a terminal must not need an answer.
func TestErasureOnATerminal(t *testing.T) {
	t.Parallel()
	term := startOnTerminal(t, mainProcess(t, "rooms", "delete", "show", "--url", startStoredShow(t)), 120)
	term.until(`to erase about .*\s+Press Ctrl-C.*\s+room show was deleted`)
}

func TestBashCompletion(t *testing.T) {
	t.Parallel()
	checkCompletion(t, "source <(sluice completion bash)", "bash", "--norc", "--noprofile", "-i")
}
