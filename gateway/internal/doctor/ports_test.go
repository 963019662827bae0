package doctor_test

import (
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
)

func TestPortsOfOtherProtocols(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		http, rtmp, srt, rtsp string
		want                  []doctor.Port
	}{
		{"0.0.0.0:8080", "auto", "", "", nil},
		{"127.0.0.1:8080", "off", "off", "off", nil},
		{"127.0.0.1:8080", "auto", "", "", []doctor.Port{{Setting: "rtmp", Network: "tcp", Address: "127.0.0.1:1935", Spare: true}}},
		{"127.0.0.1:8080", ":1935", ":8890", "127.0.0.2:8554", []doctor.Port{
			{Setting: "rtmp", Network: "tcp", Address: "127.0.0.1:1935"},
			{Setting: "srt", Network: "udp", Address: "127.0.0.1:8890"},
			{Setting: "rtsp", Network: "tcp", Address: "127.0.0.2:8554"},
		}},
	} {
		cfg := gateway.Config{HTTP: c.http, RTMP: c.rtmp, SRT: c.srt, RTSP: c.rtsp}
		got := slices.DeleteFunc(cfg.Examined(t.Context()).Ports, func(p doctor.Port) bool {
			return !slices.Contains([]string{"rtmp", "srt", "rtsp"}, p.Setting)
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("--http %s --rtmp %s: got %v, want %v", c.http, c.rtmp, got, c.want)
		}
	}
}
