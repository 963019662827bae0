package auth

import "strings"

// Credentials classifies the content of an Authorization header.
type Credentials uint8

// The kinds of credentials.
const (
	NoCredentials  Credentials = iota // none were sent
	BearerToken                       // a well-formed token, still to be verified
	BadCredentials                    // a malformed or unsupported header
)

// Bearer extracts the token from a request's Authorization header values (RFC 6750
// section 2.1). The scheme is case-insensitive. "Bearer undefined", "Bearer null" and
// "Bearer ", which web pages without a token send, count as NoCredentials. Other
// schemes, repeated headers and malformed tokens are BadCredentials. If bare is set, a
// single word without a scheme is also a token.
func Bearer(headers []string, bare bool) (token string, c Credentials) {
	switch len(headers) {
	case 0:
		return "", NoCredentials
	case 1:
	default:
		return "", BadCredentials
	}
	header := strings.Trim(headers[0], " \t")
	if header == "" {
		return "", NoCredentials
	}
	scheme, token, more := strings.Cut(header, " ")
	if bare && !more && !strings.EqualFold(scheme, "Bearer") {
		scheme, token = "Bearer", header
	}
	if !strings.EqualFold(scheme, "Bearer") {
		return "", BadCredentials
	}
	token = strings.Trim(token, " \t")
	switch {
	case token == "" || isJSNull(token):
		return "", NoCredentials
	case !isWellFormed(token):
		return "", BadCredentials
	default:
		return token, BearerToken
	}
}

// isJSNull reports whether token is JavaScript's string form of a missing value.
func isJSNull(token string) bool { return token == "undefined" || token == "null" }
