package link

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// serveJoin reads a join request and responds with a certificate or a refusal.
func (id *Identity) serveJoin(c *tls.Conn) error {
	var req joinRequest
	if err := json.NewDecoder(io.LimitReader(c, maxJoinMessageSize)).Decode(&req); err != nil {
		return fmt.Errorf("read the join request: %w", err)
	}
	res, err := id.admit(req, c.ConnectionState().PeerCertificates)
	if err != nil {
		res = &joinResponse{Refused: err.Error(), Elsewhere: errors.Is(err, ErrNoAuthorityKey)}
		err = fmt.Errorf("no certificate for node %q: %w", req.Node, err)
		if res.Elsewhere {
			err = io.EOF // not logged: a joining node tries every member
		}
	}
	return errors.Join(err, json.NewEncoder(c).Encode(res))
}

// admit issues a certificate to a node that presents a join token or its previous
// certificate.
func (id *Identity) admit(req joinRequest, peerChain []*x509.Certificate) (*joinResponse, error) {
	creds := id.credentials()
	if creds.issuer == nil {
		return nil, ErrNoAuthorityKey
	}
	if !isValidName(req.Node) {
		return nil, errors.New("a node name must be 1 to 64 characters of A-Z a-z 0-9 _ -")
	}
	var err error
	if req.Token != "" {
		err = creds.issuer.verifyToken(req.Token, req.Node)
	} else {
		err = creds.check(peerChain, req.Node)
	}
	if err != nil {
		return nil, err
	}
	csr, err := x509.ParseCertificateRequest(req.Request)
	if err == nil {
		err = csr.CheckSignature() // proves possession of the private key
	}
	if err != nil {
		return nil, err
	}
	der, err := creds.issuer.issue(req.Node, csr.PublicKey, creds.issuedLifetime)
	if err != nil {
		return nil, err
	}
	res := &joinResponse{Certificate: der}
	for _, authority := range creds.trusted {
		res.Trusted = append(res.Trusted, authority.Raw)
	}
	id.log.Info("issued a node certificate", "node", req.Node, "valid_until", time.Now().Add(creds.issuedLifetime))
	return res, nil
}
