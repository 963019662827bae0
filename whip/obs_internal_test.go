package whip

import "testing"

func TestRetransmitsAudio(t *testing.T) {
	for agent, want := range map[string]bool{
		"Mozilla/5.0 (OBS-Studio/32.2.2; Linux x86_64; en-US)": true,
		"Mozilla/5.0 (OBS-Studio/30.2.0-rc1; Windows 11; de)":  true,
		"Mozilla/5.0 (OBS-Studio/31.0.0; Mac OS X; en-US)":     true,
		"Mozilla/5.0 (OBS-Studio/30.1.2; Linux x86_64; en-US)": false,
		"Mozilla/5.0 (OBS-Studio/; Linux x86_64; en-US)":       false,
		"Lavf/62.3.100": false,
		"":              false,
	} {
		if got := retransmitsAudio(agent); got != want {
			t.Errorf("%q: got %v, want %v", agent, got, want)
		}
	}
}
