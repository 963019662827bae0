//go:build e2e

package remotes_test

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestPatchKeepsTheSecret(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		key := filepath.Join(t.TempDir(), "key")
		fixture.WriteFile(t, key, strings.Repeat("k", 32))
		cam := startCamera(t, camera.Config{User: "admin", Password: "right"})
		n := startNode(t, func(c *gateway.Config) { c.SecretKeyFile = key })
		send(t, n, "PATCH", source, `{}`, 404)
		send(t, n, "PUT", source, `{"url":"rtsp://admin@127.0.0.1/a","secret":"right","on_demand":true}`, 201)
		send(t, n, "PATCH", source, `{"url":"rtsp://admin@127.0.0.1:554/b","on_demand":null}`, 200)
		if !await(t, n, source, "live", "").Sealed {
			t.Error("the source is no longer sealed")
		}
		for _, url := range []string{"rtsp://admin@127.0.0.1:555/b", "rtsps://admin@127.0.0.1:554/b", "rtsp://admin@camera.test/b"} {
			send(t, n, "PATCH", source, `{"url":"`+url+`"}`, 422)
		}
		send(t, n, "PATCH", source, `{}`, 200)
		wantConnections(t, cam, time.Second, 1, 1)
		send(t, n, "PATCH", source, `{"url":"rtsp://127.0.0.1:555/b","secret":null}`, 200)
		if got := await(t, n, source, "retrying", "unreachable").Detail; got == "" || strings.Contains(got, "127.") {
			t.Errorf("got the detail %q, want one without addresses", got)
		}
	})
}

func TestVerifiedPatchKeepsAWorkingSource(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const verified = source + "?verify=true"
		cam := startCamera(t, camera.Config{User: "admin", Password: "right"})
		n := startNode(t)
		send(t, n, "PUT", source, `{"url":"rtsp://admin:right@127.0.0.1/a"}`, 201)
		await(t, n, source, "live", "")
		viewer := watch(t, n, "yard")
		for patch, detail := range map[string]string{`{"secret":"wrong"}`: "password", `{"url":"rtsp://127.0.0.1:555/a"}`: "refused"} {
			got := fixture.Decode[struct{ Type, Detail string }](t, send(t, n, "PATCH", verified, patch, 422))
			if !strings.HasSuffix(got.Type, "/source-failed") || !strings.Contains(got.Detail, detail) || strings.Contains(got.Detail, "127.") {
				t.Errorf("%s: got %+v, want source-failed with %q and without addresses", patch, got, detail)
			}
		}
		send(t, n, "PATCH", verified, `{}`, 200)
		wantConnections(t, cam, time.Second, 1, 2) // the source, and the wrong password
		wantVideo(t, viewer)

		send(t, n, "PATCH", verified, `{"url":"rtsp://127.0.0.1/b"}`, 200)
		await(t, n, source, "live", "")
		wantConnections(t, cam, time.Second, 1, 4)
		send(t, n, "PATCH", source+"?verify=maybe", `{}`, 400)
	})
}

func TestVerificationDoesNotLockACameraOut(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, n := startCamera(t, camera.Config{User: "admin", Password: "right"}), startNode(t)
		send(t, n, "PUT", source, `{"url":"rtsp://admin@127.0.0.1/a","secret":"wrong"}`, 201)
		await(t, n, source, "retrying", "unauthorized")
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() { n.Do(t, "PATCH", source+"?verify=true", fixture.AsJSON, fmt.Sprintf(`{"secret":"typo%d"}`, i)) })
		}
		wg.Wait()
		wantConnections(t, cam, time.Second, 0, 4)
		if got := send(t, n, "PATCH", source+"?verify=true", `{"secret":"right"}`, 422).Body; !strings.Contains(got, "lockout") {
			t.Errorf("got %s, want the reason for the pause", got)
		}
		send(t, n, "PATCH", source, `{"on_demand":true}`, 200)
		time.Sleep(35 * time.Minute)
		send(t, n, "PATCH", source+"?verify=true", `{"secret":"right"}`, 200)
	})
}

func TestEverySaveCanBeVerified(t *testing.T) {
	t.Parallel()
	const verified, wrong = source + "?verify=true", `{"url":"rtsp://admin@127.0.0.1/a","secret":"wrong"}`
	for _, method := range []string{"PUT", "PATCH"} {
		t.Run(method, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				startCamera(t, camera.Config{User: "admin", Password: "right"})
				n := startNode(t)
				send(t, n, "PUT", source, wrong, 201)
				send(t, n, method, verified, wrong, 422)
				send(t, n, "PATCH", verified, `{"on_demand":true}`, 200)
				send(t, n, method, verified, strings.Replace(wrong, "wrong", "right", 1), 200)
			})
		})
	}
}

func TestSourceStaysProvenAfterARestart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		data := t.TempDir()
		keepData := func(c *gateway.Config) { c.Data = data }
		cam, n := startCamera(t, camera.Config{User: "admin", Password: "right", RefusedPath: "/wrong"}), startNode(t, keepData)
		send(t, n, "PUT", source, `{"url":"rtsp://admin@127.0.0.1/a","secret":"right","on_demand":true}`, 201)
		viewer := watch(t, n, "yard")
		wantConnections(t, cam, time.Second, 1, 1)
		await(t, n, source, "live", "")
		viewer.Close(t)
		send(t, n, "POST", "/v1/rooms", `{"name":"hall"}`, 201)
		for i := range 7 {
			send(t, n, "PUT", fmt.Sprint("/v1/rooms/hall/sources/", i), `{"url":"rtsp://admin@127.0.0.1/wrong","secret":"right"}`, 201)
		}
		stop(t, n)

		before := cam.Accepted()
		n = fixture.Start(t, keepData, fixture.WithDialLoopback)
		n.WaitReady(t)
		wantConnections(t, cam, time.Minute, 0, before+4)
		gatewaytest.View(t, n.LocalURL(), "yard", fixture.CodecNamed(t, "H264"))
		await(t, n, source, "live", "")
	})
}

func TestDVRWarnsOfAnOnDemandSource(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := startNode(t)
		for _, step := range []struct {
			method, path, body string
			status             int
			warns              bool
		}{
			{"PUT", source, onDemand, 201, false},
			{"PATCH", room, `{"dvr":{"keep":3600,"viewers":true}}`, 200, true},
			{"PATCH", source, `{"on_demand":false}`, 200, false},
		} {
			send(t, n, step.method, step.path, step.body, step.status)
			for _, path := range []string{room, source} {
				if got := send(t, n, "GET", path, "", 200).Body; strings.Contains(got, "DVR does not start") != step.warns {
					t.Errorf("after %s: got %s, want a warning: %v", step.body, got, step.warns)
				}
			}
		}
	})
}

func TestPatchKeepsTheLoginForTheSameServer(t *testing.T) {
	t.Parallel()
	const apart, inURL = `{"url":"rtsp://admin@127.0.0.1/a","secret":"p@ss"}`, `{"url":"rtsp://admin:p%40ss@127.0.0.1/a"}`
	for name, c := range map[string]struct{ stored, patch, state, cause string }{
		"secret":          {apart, `{"url":" rtsp://127.0.0.1:554/b"}`, "live", ""},
		"password in URL": {inURL, `{"url":"rtsp://127.0.0.1/b"}`, "live", ""},
		"new user":        {`{"url":"rtsp://old:p%40ss@127.0.0.1/a"}`, `{"url":"rtsp://admin@127.0.0.1/b@c"}`, "live", ""},
		"new password":    {`{"url":"rtsp://admin:old@127.0.0.1/a"}`, `{"url":"rtsp://127.0.0.1/b","secret":"p@ss"}`, "live", ""},
		"removed":         {inURL, `{"url":"rtsp://127.0.0.1/b","secret":null}`, "retrying", "unauthorized"},
		"other port":      {`{"url":"rtsp://admin:p%40ss@127.0.0.1:555/a"}`, `{"url":"rtsp://127.0.0.1/a"}`, "retrying", "unauthorized"},
		"other host":      {`{"url":"rtsp://admin:p%40ss@127.0.0.2/a"}`, `{"url":"rtsp://admin@127.0.0.1/a"}`, "retrying", "unauthorized"},
		"other scheme":    {`{"url":"rtsps://admin:p%40ss@127.0.0.1:554/a"}`, `{"url":"rtsp://127.0.0.1/a"}`, "retrying", "unauthorized"},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				startCamera(t, camera.Config{User: "admin", Password: "p@ss"})
				n := startNode(t)
				send(t, n, "PUT", source, c.stored, 201)
				send(t, n, "PATCH", source, c.patch, 200)
				time.Sleep(time.Second)
				await(t, n, source, c.state, c.cause)
			})
		})
	}
}

func TestConcurrentPatchesAllApply(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := startNode(t)
		send(t, n, "PUT", destination, toPlatform, 201)
		changes := []string{`"enabled":false`, `"publication":"side"`}
		var wg sync.WaitGroup
		for _, change := range changes {
			wg.Go(func() { n.Do(t, "PATCH", destination, fixture.AsJSON, "{"+change+"}") })
		}
		wg.Wait()
		for _, change := range changes {
			if got := send(t, n, "GET", destination, "", 200).Body; !strings.Contains(got, change) {
				t.Errorf("got %s, want %s in it", got, change)
			}
		}
	})
}

func TestWrongPasswordIsNotRepeated(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, n := startCamera(t, camera.Config{User: "admin", Password: "right"}), startNode(t)
		send(t, n, "PUT", source, `{"url":"rtsp://admin@127.0.0.1/a","secret":"wrong","on_demand":true}`, 201)
		for range 3 { // each viewer starts the source again
			v := gatewaytest.View(t, n.LocalURL(), "yard", fixture.CodecNamed(t, "H264"))
			await(t, n, source, "retrying", "unauthorized")
			v.Close(t)
			await(t, n, source, "idle", "")
		}
		gatewaytest.View(t, n.LocalURL(), "yard", fixture.CodecNamed(t, "H264"))
		wantConnections(t, cam, time.Minute, 0, 1)
		send(t, n, "PATCH", source, `{}`, 200)
		wantConnections(t, cam, time.Minute, 0, 2)
		send(t, n, "PATCH", source, `{"secret":"right"}`, 200)
		await(t, n, source, "live", "")
	})
}

func TestMistypedPasswordsCostOneLoginEach(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, n := startCamera(t, camera.Config{User: "admin", Password: "right"}), startNode(t)
		for i, password := range []string{"rihgt", "rigth", "Right"} {
			n.Do(t, "PUT", source, fixture.AsJSON, `{"url":"rtsp://admin@127.0.0.1/a","secret":"`+password+`"}`)
			wantConnections(t, cam, time.Minute, 0, i+1)
		}
		send(t, n, "PATCH", source, `{"secret":"right"}`, 200)
		await(t, n, source, "live", "")
	})
}

func TestChannelsOfARecorderShareTheirLogins(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cam, n := startCamera(t, camera.Config{User: "admin", Password: "right"}), startNode(t)
		channels := strings.Fields("1 2 3 4 5 6")
		for _, c := range channels {
			send(t, n, "PUT", source+c, `{"url":"rtsp://admin@127.0.0.1/`+c+`","secret":"wrong"}`, 201)
		}
		wantConnections(t, cam, time.Minute, 0, 4)
		for _, c := range channels {
			await(t, n, source+c, "retrying", "unauthorized")
			send(t, n, "PATCH", source+c, `{"secret":"right"}`, 200)
			await(t, n, source+c, "live", "")
		}
	})
}

func TestCameraThatIsSilentOverTCP(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		url, n := camera.Numbered(sim.ClientEnv(t), camera.SilentTCP).Start(t), startNode(t)
		send(t, n, "PUT", source, `{"url":"`+url+`"}`, 201)
		await(t, n, source, "retrying", "publisher-silent")
		await(t, n, source, "live", "")
	})
}

func TestFingerprintOfACamera(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		certFile, keyFile := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
		fixture.WriteCertificate(t, certFile, keyFile, "recorder.test")
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			t.Fatal(err)
		}
		l, err := sim.ClientEnv(t).ListenTCP("127.0.0.1:322")
		if err != nil {
			t.Fatal(err)
		}
		camera.Start(t, tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}}), camera.Config{})
		n, sum := startNode(t), sha256.Sum256(pair.Certificate[0])
		send(t, n, "PUT", source, `{"url":"rtsps://127.0.0.1/a"}`, 201)
		for _, wrong := range []string{"", strings.Repeat("00", 32)} {
			send(t, n, "PATCH", source, `{"fingerprint":"`+wrong+`"}`, 200)
			if got, want := await(t, n, source, "retrying", "tls"), fmt.Sprintf("%x", sum); got.SeenFingerprint != want || !strings.Contains(got.Detail, want) {
				t.Errorf("got %+v, want the fingerprint %s", got, want)
			}
		}
		send(t, n, "PATCH", source, `{"fingerprint":"abcd"}`, 422)
		send(t, n, "PATCH", source, `{"fingerprint":"`+strings.ReplaceAll(fmt.Sprintf("% X", sum), " ", ":")+`"}`, 200)
		await(t, n, source, "live", "")
		send(t, n, "PATCH", source, permanent, 422) // without TLS
	})
}

func TestFingerprintOfAPlatform(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		startCamera(t, camera.Config{})
		fixture.Start(t, fixture.WithCertificate(t), func(c *gateway.Config) { c.RTMP = platformAddress })
		n := startNode(t)
		send(t, n, "PUT", source, permanent, 201)
		send(t, n, "PUT", destination, strings.Replace(toPlatform, "rtmp", "rtmps", 1), 201)
		send(t, n, "PATCH", destination, `{"fingerprint":"`+await(t, n, destination, "retrying", "tls").SeenFingerprint+`"}`, 200)
		await(t, n, destination, "live", "")
	})
}

func TestRefusalIsNotUnreachable(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		other, n := fixture.Start(t, func(c *gateway.Config) { c.RTSP = cameraAddress }), startNode(t)
		for i, url := range []string{"rtsp://" + cameraAddress + "/none", other.LocalURL() + "/no/such/path"} {
			path := fmt.Sprint(source, i)
			send(t, n, "PUT", path, `{"url":"`+url+`"}`, 201)
			if got := await(t, n, path, "retrying", "refused").Detail; !strings.Contains(got, "404") {
				t.Errorf("%s: got the detail %q, want the status in it", url, got)
			}
		}
	})
}

func TestPastedSettings(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := startNode(t)
		for _, c := range []struct{ path, url, secret, want string }{
			{source, " rtsp://admin@127.0.0.1/a \n", "password\r\n", `"warning":null`},
			{source, "127.0.0.1:554/a", "", "must begin with"},
			{source, "rtsp://127.0.0.1/a", "password", "no user"},
			{source, "rtsp://admin@127.0.0.1/a", "password ", "with a space"},
			{destination, "rtmps://127.0.0.1", " key ", `"warning":null`},
			{destination, "rtmp://127.0.0.1/live/key", "", `"warning":null`},
			{destination, "rtmp://127.0.0.1/live", "/key", "with a slash"},
			{destination, "rtmp://127.0.0.1/live/", "", "no stream key"},
			{destination, "srt://user@127.0.0.1:9000", "", "does not use the user"},
		} {
			if a := n.DoJSON(t, "PUT", c.path, "", fmt.Sprintf(`{"url":%q,"secret":%q}`, c.url, c.secret)); !strings.Contains(a.Body, c.want) {
				t.Errorf("%+v: got %d %s", c, a.StatusCode, a.Body)
			}
		}
	})
}
