//go:build e2e

package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConfigCheckAgreesWithServe(t *testing.T) {
	t.Parallel()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := run(t.Context(), []string{"cluster", "init", "--out", ca}, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	const clustered = "\ncluster: 127.0.0.1:0\nbootstrap-expect: 1"
	fill := strings.NewReplacer("MISSING", filepath.Join(t.TempDir(), "missing"), "BROKEN", keyFile(t, "do-not print\n"), "EMPTY", keyFile(t, ""),
		"WIDE", keyFile(t, encodePowerShell(string(pem))), "HOOK", keyFile(t, encodePowerShell("whsec_"+tokenSecret+"\n")))
	for settings, wantErr := range map[string]string{
		"auth-token-file: EMPTY":                                      "",
		"tls-cert: WIDE\ntls-key: WIDE":                               "",
		"cluster-ca: WIDE" + clustered:                                "",
		"acme-ca: WIDE\nwebhook-secret-file: HOOK\nrecord-ffmpeg: no": "",

		"auth-token-file: MISSING":        "no such file",
		"auth-token-file: BROKEN":         "line 1",
		"auth-key-file: BROKEN":           "needs 32",
		"ice-servers-file: BROKEN":        "line 1",
		"webhook-secret-file: BROKEN":     "line 1",
		"tls-cert: BROKEN\ntls-key: WIDE": "PEM",
		"acme-ca: BROKEN":                 "PEM",
		"cluster-ca: BROKEN" + clustered:  "PEM",
		"record-ffmpeg: MISSING":          "no such file",

		"auth-webhook-secret-file: BROKEN\nauth-webhook: http://127.0.0.1:1":     "line 1",
		"cluster-token-file: BROKEN\ncluster: 127.0.0.1:0\njoin: 127.0.0.1:1":    "line 1",
		"record-store: http://127.0.0.1:1/bucket\nrecord-store-ca: BROKEN":       "PEM",
		"cluster-cert: WIDE\ncluster-key: MISSING\ncluster-ca: WIDE" + clustered: "no such file",
	} {
		t.Run(settings, func(t *testing.T) {
			t.Parallel()
			path := configFile(t, "# test\n"+fill.Replace(settings)+"\n")
			stopped, stop := context.WithCancel(t.Context())
			stop()
			var warnings strings.Builder
			if err := run(t.Context(), []string{"config", "check", path}, io.Discard, &warnings); err != nil || !strings.Contains(warnings.String(), wantErr) {
				t.Errorf("check: got %v and %q, want only a warning with %q", err, &warnings, wantErr)
			}
			for _, args := range [][]string{{"config", "check", "--strict", path}, loopbackFlags(t, "--config", path)} {
				err := run(stopped, args, io.Discard, io.Discard)
				if got := fmt.Sprint(err); (err == nil) != (wantErr == "") || strings.Contains(got, "do-not") ||
					err != nil && (!strings.HasPrefix(got, path+":2: ") || !strings.Contains(got, wantErr)) {
					t.Errorf("%s: got %v, want %q with file and line", args[0], err, wantErr)
				}
			}
		})
	}
}

// TestSettingSpellings passes each value as a flag, an environment variable and a key
// of the file.
func TestSettingSpellings(t *testing.T) {
	parsed := func(args ...string) string {
		cmd, _, err := parse(args, io.Discard)
		if err != nil {
			return err.Error()
		}
		cmd.Serve.File = ""
		return fmt.Sprintf("%+v", cmd.Serve)
	}
	for _, tc := range [][3]string{
		{"simulcast", "Off", "false"},
		{"open", "ON", "true"},
		{"turn", "false", "off"},
		{"admin", "None", "off"},
		{"http-redirect", "off", ""},
		{"record-ffmpeg", "false", "off"},
		{"analytics-store", "off", ""},
		{"kafka-brokers", "off", ""},
		{"record-keep", "7d", "168h"},
		{"record-min-free", "3G", "3GiB"},
		{"log-level", "WARN", "warn"},
		{"adapt", "no", "off"},
		{"aliases", "MediaMTX, Broadcast-Box", "mediamtx,broadcast-box"},
		{"trusted-proxies", "127.0.0.1, ::1", "127.0.0.1/32,::1/128"},
		{"frame-ancestors", "https://a.example, https://b.example", "https://a.example,https://b.example"},
		{"max-rooms", `"12"`, "12"},
	} {
		name, spelled := tc[0], tc[1]
		t.Run(name, func(t *testing.T) {
			want := parsed("--" + name + "=" + tc[2])
			got := map[string]string{"flag": parsed("--" + name + "=" + spelled), "file": parsed("--config", configFile(t, name+": "+spelled+"\n"))}
			t.Setenv("SLUICE_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_")), spelled+"\r")
			got["variable"] = parsed()
			for source, got := range got {
				if got != want {
					t.Errorf("%s %q: got %s, want the result of %q", source, spelled, got, tc[2])
				}
			}
		})
	}
}
