//go:build e2e

package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSecuredDataIsNotOpenedWithoutAuthentication(t *testing.T) {
	const (
		secured = "auth-token-file: keys.txt\n"
		refused = "Add --config sluice.yaml, or --open"
		warned  = "sluice.yaml is here but not used"
	)
	for name, tt := range map[string]struct {
		file, flags string
		want        string // in the error or the log; "" if neither may mention the file
	}{
		"first start":          {secured, "", refused},
		"other flag":           {secured, "--dial-allow 192.168.1.0/24", refused},
		"same data":            {secured + "data: stored\n", "--data ./stored/", refused},
		"link to the data":     {secured + "data: stored\n", "--data link", refused},
		"link to its parent":   {secured + "data: stored/new\n", "--data link/new", refused},
		"signing key":          {"auth-key-file: secret\n", "", refused},
		"key set":              {"auth-jwks: https://127.0.0.1:1/keys\n", "", refused},
		"incomplete webhook":   {"auth-webhook: http://127.0.0.1:1/\n", "", refused},
		"unreadable settings":  {secured + "dial-alow: 192.168.1.0/24\n", "", warned},
		"config":               {secured, "--config sluice.yaml", ""},
		"open":                 {secured, "--open", ""},
		"own authentication":   {secured, "--auth-token-file keys.txt", ""},
		"other data":           {secured, "--data stored", ""},
		"file with other data": {secured + "data: stored\n", "", ""},
		"unsecured file":       {"max-rooms: 5\n", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for _, err := range []error{
				os.WriteFile("sluice.yaml", []byte(tt.file), 0o600), os.WriteFile("keys.txt", []byte("long-enough-key * all\n"), 0o600),
				os.Mkdir("stored", 0o700), os.Symlink("stored", "link"),
			} {
				if err != nil {
					t.Fatal(err)
				}
			}
			ctx, stop := context.WithCancel(t.Context())
			stop()
			var output strings.Builder
			status := Run(ctx, strings.Fields("--http 127.0.0.1:0 --media 127.0.0.1:0 --turn off --admin off "+tt.flags), nil, io.Discard, &output)
			if got := output.String(); (status == statusFailed) != (tt.want == refused) || !strings.Contains(got, tt.want) || tt.want == "" && strings.Contains(got, warned) {
				t.Errorf("got status %d and\n%s\nwant %q", status, got, tt.want)
			}
			if ids, _ := filepath.Glob("*/node-id"); tt.want == refused && len(ids) > 0 {
				t.Errorf("got %q, want no data to be opened", ids)
			}
		})
	}
}
