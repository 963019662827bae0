package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// buildArchive returns the bundle in one directory, as a zip file for Windows and otherwise
// as a compressed tar file.
func buildArchive(r release, b bundle) (file, error) {
	base := fmt.Sprintf("sluice_%s_%s_%s", r.version, b.os, b.arch)
	var members []file
	for name := range b.files {
		members = append(members, b.member(name, base+"/"+name))
	}
	if b.os == "windows" {
		data, err := zipFiles(members, r.time)
		return file{name: base + ".zip", data: data}, err
	}
	data, err := tarFiles(members, r.time)
	if err == nil {
		data, err = compress(data)
	}
	return file{name: base + ".tar.gz", data: data}, err
}

// withDirectories returns the files and their parent directories, sorted by name.
func withDirectories(files []file) []file {
	all := map[string]file{}
	for _, f := range files {
		for dir := path.Dir(strings.TrimSuffix(f.name, "/")); dir != "."; dir = path.Dir(dir) {
			if _, ok := all[dir+"/"]; !ok {
				all[dir+"/"] = file{name: dir + "/", mode: fs.ModeDir | 0o755}
			}
		}
		all[f.name] = f
	}
	return slices.SortedFunc(maps.Values(all), func(a, b file) int { return strings.Compare(a.name, b.name) })
}

func tarFiles(files []file, modified time.Time) ([]byte, error) {
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for _, f := range withDirectories(files) {
		// The writer derives the type from the name.
		header := &tar.Header{Name: f.name, Size: int64(len(f.data)), Mode: int64(f.mode.Perm()), Uid: f.owner, Gid: f.owner, ModTime: modified}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return buf.Bytes(), err
}

func zipFiles(files []file, modified time.Time) ([]byte, error) {
	var buf bytes.Buffer
	w := zip.NewWriter(&buf)
	for _, f := range withDirectories(files) {
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: modified}
		header.SetMode(f.mode)
		member, err := w.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if _, err := member.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return buf.Bytes(), err
}

// compress returns data in the gzip format, without a name or a time.
func compress(data []byte) ([]byte, error) {
	var buf bytes.Buffer
	w := gzip.NewWriter(&buf)
	_, err := w.Write(data)
	err = errors.Join(err, w.Close())
	return buf.Bytes(), err
}
