package link

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

const (
	maxName = 64
	scheme  = "sluice"
)

// isValidName reports whether name is a valid node or cluster name.
func isValidName(name string) bool {
	if name == "" || len(name) > maxName {
		return false
	}
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
	}
	return true
}

// nameURI returns the URI that identifies a certificate's subject:
// sluice://CLUSTER/NODE, or sluice://CLUSTER for a CA.
func nameURI(cluster, node string) *url.URL {
	u := &url.URL{Scheme: scheme, Host: cluster}
	if node != "" {
		u.Path = "/" + node
	}
	return u
}

var errNoName = errors.New("the certificate has no URI sluice://CLUSTER/NODE among its alternative names")

// namesOf returns the names in a certificate's sluice URI. node is empty for a CA.
func namesOf(cert *x509.Certificate) (cluster, node string, err error) {
	found := false
	for _, u := range cert.URIs {
		if u.Scheme != scheme {
			continue // other systems may add their own URIs
		}
		if found {
			return "", "", errors.New("the certificate has several sluice:// URIs, want one")
		}
		found = true
		cluster, node = u.Host, strings.TrimPrefix(u.Path, "/")
		if *u != *nameURI(cluster, node) || !isValidName(cluster) || node != "" && !isValidName(node) {
			return "", "", fmt.Errorf("%w: %s is invalid", errNoName, u)
		}
	}
	if !found {
		return "", "", errNoName
	}
	return cluster, node, nil
}
