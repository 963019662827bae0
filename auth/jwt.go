package auth

import (
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// Signature algorithms (RFC 7518 section 3.1, RFC 8037). A key verifies exactly one.
// A token's header selects among keys, never how a key is used (RFC 8725 section 3.1).
const (
	hs256 = "HS256"
	rs256 = "RS256"
	es256 = "ES256"
	edDSA = "EdDSA"
	es384 = "ES384"
	es512 = "ES512"
)

// rsaAlgorithms are those that an RSA key of a key set may state. Other RSA keys verify RS256.
var rsaAlgorithms = []string{rs256, "RS384", "RS512", "PS256", "PS384", "PS512"}

// Limits in bytes.
const (
	maxKeyID = 256
	// maxBearerLength is the server's limit on request headers. Identity providers
	// that list a user's groups issue JWTs of 11 KB.
	maxBearerLength = 16 << 10
)

// keyFinder returns the keys that may have signed a token, given the kid and alg of its
// header.
type keyFinder func(kid, alg string) ([]key, error)

// parser leaves claim validation to Policy.
var parser = jwt.NewParser(
	jwt.WithValidMethods(append([]string{hs256, es256, es384, es512, edDSA}, rsaAlgorithms...)),
	jwt.WithoutClaimsValidation(),
	jwt.WithStrictDecoding(), // each token has a single encoding
)

// verifyJWT verifies a token's signature with the keys from find, and then validates
// its claims against policy.
func verifyJWT(token string, policy *Policy, find keyFinder) (Grants, error) {
	if len(token) > maxBearerLength {
		return Grants{}, ErrInvalid
	}
	token = strings.TrimRight(token, "\r\n") // it may come from a file
	var raw rawClaims
	var candidates []key
	var findErr error
	parsed, err := parser.ParseWithClaims(token, &raw, func(t *jwt.Token) (any, error) {
		kid, _ := t.Header["kid"].(string)
		_, critical := t.Header["crit"]
		if critical || len(kid) > maxKeyID { // RFC 7515 section 4.1.11: no extension is supported
			return nil, ErrInvalid
		}
		var set jwt.VerificationKeySet
		candidates, findErr = find(kid, t.Method.Alg())
		for _, k := range candidates {
			set.Keys = append(set.Keys, k.public)
		}
		return set, findErr
	})
	switch {
	case findErr != nil:
		return Grants{}, findErr
	case err != nil:
		return Grants{}, ErrInvalid // the library's error may quote the token
	}
	claims, err := raw.decode(policy)
	if err != nil {
		return Grants{}, err
	}
	// The token ID excludes the signature. ECDSA signatures are malleable: the holder
	// of a token can derive a second valid one.
	signed := token[:strings.LastIndexByte(token, '.')]
	grants, err := policy.validate(claims, tokenID(signed))
	if err != nil {
		return Grants{}, err
	}
	// The parser does not say which key has verified the signature. It is the last one if no other does.
	for len(candidates) > 1 && parsed.Method.Verify(signed, parsed.Signature, candidates[0].public) != nil {
		candidates = candidates[1:]
	}
	if fingerprint := candidates[0].fingerprint; fingerprint != "" {
		grants.Signer = Signer{Key: fingerprint, Issuer: policy.Issuer, Audience: policy.Audience}
	}
	return grants, nil
}
