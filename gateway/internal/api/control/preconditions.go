package control

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// entityTag returns a room's ETag: the revision of its settings and a digest of the
// response body. Writes compare only the revision, so a viewer who joins does not make an
// update fail. GET compares the whole tag, so a client that polls misses no change.
func entityTag(revision uint64, body []byte) string {
	sum := sha256.Sum256(body)
	return tagPrefix(revision) + hex.EncodeToString(sum[:6]) + `"`
}

func tagPrefix(revision uint64) string { return `"` + strconv.FormatUint(revision, 36) + "-" }

// preconditions implements room.Precondition with the headers of a request.
type preconditions http.Header

// Check evaluates If-Match and If-None-Match for a write (RFC 9110 sections 13.1.1 and 13.1.2).
func (p preconditions) Check(revision uint64) error {
	matches := func(tag string) bool { return tag == "*" || strings.HasPrefix(tag, tagPrefix(revision)) }
	if len(p["If-Match"]) > 0 && !slices.ContainsFunc(p.tags("If-Match"), matches) || slices.ContainsFunc(p.noneMatchTags(), matches) {
		return problem.New("room-changed")
	}
	return nil
}

// Exact reports whether If-Match names a revision.
func (p preconditions) Exact() bool {
	return slices.ContainsFunc(p.tags("If-Match"), func(tag string) bool { return tag != "*" })
}

// notModified evaluates If-None-Match for a GET.
func (p preconditions) notModified(etag string) bool {
	return slices.ContainsFunc(p.noneMatchTags(), func(tag string) bool { return tag == "*" || tag == etag })
}

// noneMatchTags returns the tags of If-None-Match, prepared for weak comparison.
func (p preconditions) noneMatchTags() []string {
	tags := p.tags("If-None-Match")
	for i, tag := range tags {
		tags[i] = strings.TrimPrefix(tag, "W/")
	}
	return tags
}

// tags splits a header at commas. That may split a foreign tag, which matches nothing either way.
func (p preconditions) tags(header string) (tags []string) {
	for tag := range strings.SplitSeq(strings.Join(p[header], ","), ",") {
		tag = strings.TrimSpace(tag)
		if tag != "" {
			tags = append(tags, tag)
		}
	}
	return tags
}
