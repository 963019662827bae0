package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

func TestPodWithoutCredentials(t *testing.T) {
	if _, err := newClient("https://127.0.0.1", t.TempDir()); !strings.Contains(fmt.Sprint(err), "automountServiceAccountToken") {
		t.Errorf("got %v, want an error that names the setting", err)
	}
}
