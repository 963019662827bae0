// Package kubernetes asks the API server of the cluster that a pod runs in for the public addresses
// of a Kubernetes node.
package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	// accountDir is where the kubelet mounts the credentials of a pod's service account.
	accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	// maxNodeSize exceeds the size of any object that the API server stores, in bytes.
	maxNodeSize   = 4 << 20
	retryInterval = time.Second
)

// Client reads from an API server.
type Client struct {
	url, token string
	http       *http.Client
}

// InPod returns a client with the credentials of the pod in which this process runs.
func InPod() (*Client, error) {
	host, hasHost := os.LookupEnv("KUBERNETES_SERVICE_HOST")
	port, hasPort := os.LookupEnv("KUBERNETES_SERVICE_PORT")
	if !hasHost || !hasPort {
		return nil, errors.New("this process does not run in a pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	return newClient("https://"+net.JoinHostPort(host, port), accountDir)
}

func newClient(url, dir string) (*Client, error) {
	token, tokenErr := bounded.ReadFile(filepath.Join(dir, "token"), bounded.MaxList)
	ca, caErr := bounded.ReadFile(filepath.Join(dir, "ca.crt"), bounded.MaxList)
	if err := errors.Join(tokenErr, caErr); err != nil {
		return nil, fmt.Errorf("the pod needs automountServiceAccountToken: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(dir, "ca.crt"))
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, DisableKeepAlives: true}
	// A redirect to another port of the same host would get the token, even without TLS.
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return &Client{url: url, token: strings.TrimSpace(string(token)), http: client}, nil
}

// ExternalIPs returns the addresses of the type ExternalIP of a Kubernetes node. It retries until ctx is
// done: a new machine gets its network and its addresses, and a new pod its role, at about the time it starts.
func (c *Client) ExternalIPs(ctx context.Context, node string) ([]netip.Addr, error) {
	var cause error
	for {
		addresses, err := c.readExternalIPs(ctx, node)
		if err == nil {
			return addresses, nil
		}
		if cause == nil || ctx.Err() == nil { // an interrupted attempt says less than the previous one
			cause = err
		}
		if retry.Sleep(ctx, retryInterval) != nil {
			return nil, cause
		}
	}
}

func (c *Client) readExternalIPs(ctx context.Context, name string) (addresses []netip.Addr, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url+"/api/v1/nodes/"+url.PathEscape(name), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusForbidden:
		return nil, errors.New("the pod's service account needs a ClusterRole that may get nodes")
	default:
		return nil, fmt.Errorf("the API server responds with %s", response.Status)
	}
	var node struct {
		Status struct {
			Addresses []struct{ Type, Address string }
		}
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxNodeSize)).Decode(&node); err != nil {
		return nil, fmt.Errorf("read the API server's response: %w", err)
	}
	for _, a := range node.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil && a.Type == "ExternalIP" {
			addresses = append(addresses, ip.Unmap())
		}
	}
	if len(addresses) == 0 {
		return nil, errors.New("it has no ExternalIP: run the pods on machines with public addresses")
	}
	return addresses, nil
}
