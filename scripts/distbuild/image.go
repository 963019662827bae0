package main

import (
	"bytes"
	"encoding/pem"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	roots "golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	imageProgram = "/usr/local/bin/sluice"
	imageUserID  = 65532
)

// imageConfig returns the settings of the image. They equal those of deploy/Dockerfile,
// which explains them.
func imageConfig(r release) v1.Config {
	return v1.Config{
		User:       "65532:65532",
		WorkingDir: "/data",
		Env:        []string{"PATH=/usr/local/bin:/usr/bin", "SLUICE_DATA=/data", "SLUICE_HTTP=:8080"},
		Volumes:    map[string]struct{}{"/data": {}},
		ExposedPorts: map[string]struct{}{
			"8080/tcp": {}, "7443/tcp": {}, "9090/tcp": {}, "8189/udp": {}, "8189/tcp": {}, "3478/udp": {}, "3478/tcp": {},
		},
		StopSignal: "SIGTERM",
		Entrypoint: []string{imageProgram},
		// The OCI specification only reserves this field, so an engine may ignore it.
		Healthcheck: &v1.HealthConfig{
			Test: []string{"CMD", imageProgram, "health"}, Interval: 10 * time.Second, Timeout: 10 * time.Second, StartPeriod: 30 * time.Second,
		},
		Labels: map[string]string{
			"org.opencontainers.image.title":       "Sluice",
			"org.opencontainers.image.description": description,
			"org.opencontainers.image.source":      homepage,
			"org.opencontainers.image.licenses":    license,
			"org.opencontainers.image.version":     r.version,
			"org.opencontainers.image.revision":    r.commit,
		},
	}
}

// buildImage returns an OCI image layout in a tar file. It holds one index, which has an
// image for each bundle and the version as its tag.
func buildImage(r release, bundles []bundle, work string) (file, error) {
	var index v1.ImageIndex = empty.Index
	for _, b := range bundles {
		image, err := platformImage(r, b)
		if err != nil {
			return file{}, err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: image, Platform: &v1.Platform{OS: b.os, Architecture: b.arch},
		})
	}
	dir := filepath.Join(work, "image")
	store, err := layout.Write(dir, empty.Index)
	if err != nil {
		return file{}, err
	}
	err = store.AppendIndex(index, layout.WithAnnotations(map[string]string{
		"org.opencontainers.image.ref.name": r.version,
		"io.containerd.image.name":          "docker.io/library/sluice:" + r.version, // the full form of sluice:VERSION
	}))
	if err != nil {
		return file{}, err
	}
	members, err := readTree(os.DirFS(dir))
	if err != nil {
		return file{}, err
	}
	data, err := tarFiles(members, r.time)
	return file{name: "sluice_" + r.version + "_oci.tar", data: data}, err
}

func platformImage(r release, b bundle) (v1.Image, error) {
	contents, err := tarFiles([]file{
		b.member("sluice", imageProgram[1:]),
		b.member("LICENSE", "usr/share/sluice/LICENSE"),
		b.member(thirdPartyLicenses, "usr/share/sluice/"+thirdPartyLicenses),
		{name: "etc/ssl/certs/ca-certificates.crt", data: rootCertificates(), mode: 0o644},
		{name: "data/", mode: 0o755, owner: imageUserID},
		{name: "ca/", mode: 0o755, owner: imageUserID},
	}, r.time)
	if err == nil {
		contents, err = compress(contents)
	}
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(contents)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	created := v1.Time{Time: r.time}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: b.os, Architecture: b.arch, Created: created, Config: imageConfig(r), RootFS: v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return nil, err
	}
	image = mutate.ConfigMediaType(mutate.MediaType(image, types.OCIManifestSchema1), types.OCIConfigJSON)
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: created, CreatedBy: "make dist"}})
}

// rootCertificates returns Mozilla's root certificates as PEM. They come from a module and
// not from this machine, whose list would differ between builds and may hold private CAs.
func rootCertificates() []byte {
	text := []byte("# From Mozilla's root store, under the Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/\n")
	for root := range roots.Roots() {
		if root.Constraint == nil { // a PEM file cannot express partial trust
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}

// readTree returns the regular files of a file system.
func readTree(tree fs.FS) (files []file, err error) {
	err = fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(tree, name)
		files = append(files, file{name: name, data: data, mode: 0o644})
		return err
	})
	return files, err
}
