package mux

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestSysctlFileAllowsSocketBuffer(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/sysctl.d/60-sluice.conf")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"rmem_max", "wmem_max"} {
		if want := fmt.Sprintf("\nnet.core.%s = %d\n", name, SocketBuffer); !strings.Contains(string(text), want) {
			t.Errorf("the file lacks %q", want)
		}
	}
}
