package access

import (
	"context"
	"crypto/hmac"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/sluicemedia/sluice/auth"
)

// fileKeyLife is the longest validity of a signed URL.
const fileKeyLife = 6 * time.Hour

// FileKeys signs the URLs of recording files, for players that cannot send a token.
//
// The key in a URL is the encrypted description of the token that obtained it, so
// the URL is revoked with that token and can be shared without naming its owner.
// The first release issued a plain MAC instead, which is still accepted.
type FileKeys struct{ authority *Authority }

// fileOwner is the encrypted content of a key.
type fileOwner struct {
	parent
	Room     string      `json:"room"`
	Static   bool        `json:"static,omitempty"`
	SignedBy auth.Signer `json:"signer,omitzero"`
	// Operator is set for an administrator of all rooms; see Principal.Allows.
	Operator bool `json:"operator,omitempty"`
	// Link is the ID of the recording link that obtained the key. It replaces all other fields.
	Link string `json:"link,omitempty"`
}

// Sign returns the query, with its "?", that grants read access to one part of a
// recording. It is empty if authentication is off. The result is the same for an
// hour, so a page that polls does not restart its player.
func (f *FileKeys) Sign(ctx context.Context, p Principal, room, recording string, part int) (string, error) {
	return f.sign(ctx, fileOwner{parent: p.asParent(), Room: room, Static: p.Static, SignedBy: p.SignedBy, Operator: p.AllowsEverywhere(auth.Admin)}, recording, part)
}

// SignForLink is Sign for the holder of a link. The URL ends with the link.
func (f *FileKeys) SignForLink(ctx context.Context, link RecordingLink, part int) (string, error) {
	return f.sign(ctx, fileOwner{Link: link.ID}, link.Recording, part)
}

func (f *FileKeys) sign(ctx context.Context, owner fileOwner, recording string, part int) (string, error) {
	a := f.authority
	if !a.Enabled() {
		return "", nil
	}
	expires := time.Now().Add(fileKeyLife).Truncate(time.Hour)
	if err := a.keys.ensure(ctx, fileKeyLife); err != nil {
		return "", err
	}
	until := strconv.FormatInt(expires.Unix(), 10)
	file := recording + "/" + strconv.Itoa(part) + "/" + until
	for _, k := range a.keys.list() { // the oldest has reached every node
		if k.Expires.Before(expires) {
			continue
		}
		key, err := seal(k.Secret, file, owner)
		if err != nil {
			return "", fmt.Errorf("access: sign a URL: %w", err)
		}
		return "?" + url.Values{"until": {until}, "key": {base64.RawURLEncoding.EncodeToString(key)}}.Encode(), nil
	}
	return "", auth.ErrNoKey
}

// Valid reports whether a query from Sign grants access to the part now.
func (f *FileKeys) Valid(ctx context.Context, query url.Values, recording, part string) bool {
	until, err := strconv.ParseInt(query.Get("until"), 10, 64)
	if err != nil || time.Now().After(time.Unix(until, 0)) {
		return false
	}
	owner, genuine := f.open(query, recording, part)
	switch {
	case owner == nil:
		return genuine
	case owner.Link != "":
		return f.authority.holds(ctx, func() bool {
			_, exists := f.authority.Links.get(recording, owner.Link)
			return exists
		})
	}
	f.authority.verifiers().KeySet.Await(ctx, owner.SignedBy)
	return f.mayRecord(owner)
}

// IsTokenRevoked reports whether the token that obtained a query has lost its access to the part.
func (f *FileKeys) IsTokenRevoked(query url.Values, recording, part string) bool {
	owner, _ := f.open(query, recording, part)
	return owner != nil && owner.Link == "" && !f.mayRecord(owner)
}

// IsOfLink reports whether a query was signed for a recording's link.
func (f *FileKeys) IsOfLink(query url.Values, recording, part string) bool {
	owner, _ := f.open(query, recording, part)
	return owner != nil && owner.Link != ""
}

// open checks the key of a query. A plain MAC is genuine, but has no owner.
func (f *FileKeys) open(query url.Values, recording, part string) (_ *fileOwner, genuine bool) {
	key, err := base64.RawURLEncoding.Strict().DecodeString(query.Get("key"))
	if err != nil {
		return nil, false
	}
	file := recording + "/" + part + "/" + query.Get("until")
	for _, k := range f.authority.keys.list() {
		if hmac.Equal(key, mac(mac(k.Secret, plainFileLabel), file)) {
			return nil, true
		}
		var owner fileOwner
		if unseal(k.Secret, file, key, &owner) {
			return &owner, true
		}
	}
	return nil, false
}

// mayRecord reports whether the token that a key describes still has the grant record.
func (f *FileKeys) mayRecord(owner *fileOwner) bool {
	p := Principal{Static: owner.Static, SignedBy: owner.SignedBy}
	p.TokenID, p.Identity, p.Issued, p.Expires = owner.TokenID, owner.Identity, owner.Issued, owner.Expires
	p.Grants = p.claims(owner.Room, []auth.Grant{auth.Record}).Grants()
	if owner.Operator {
		p.Grants = p.claims("*", []auth.Grant{auth.Admin, auth.Record}).Grants()
	}
	p, err := f.authority.Check(p)
	return err == nil && p.Allows(owner.Room, auth.Record)
}

// seal encrypts content as JSON and binds it to a resource. It is deterministic: the
// nonce is a MAC of the whole input.
func seal(secret []byte, resource string, content any) ([]byte, error) {
	plain, err := json.Marshal(content)
	if err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.New(mac(secret, boundFileLabel))
	if err != nil {
		return nil, err
	}
	nonce := mac(mac(secret, fileNonceLabel), resource+string(plain))[:aead.NonceSize()]
	return aead.Seal(slices.Clone(nonce), nonce, plain, []byte(resource)), nil
}

// unseal reverses seal, and reports whether the key was made with this secret and resource.
func unseal(secret []byte, resource string, key []byte, content any) bool {
	aead, err := chacha20poly1305.New(mac(secret, boundFileLabel))
	if err != nil || len(key) < aead.NonceSize() {
		return false
	}
	plain, err := aead.Open(nil, key[:aead.NonceSize()], key[aead.NonceSize():], []byte(resource))
	return err == nil && json.Unmarshal(plain, content) == nil
}
