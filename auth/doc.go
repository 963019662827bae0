// Package auth verifies bearer tokens and returns their grants: the actions that the
// bearer may perform in each room.
//
// [Tokens] is the set of static tokens in a token file, one per line:
//
//	# token        rooms      grants
//	s3cr3t-key     studio     publish,subscribe
//	other-key      event-*    publish
//	operator-key   *          publish,subscribe,record,moderate,admin
//
// A room is a name, or a prefix followed by an asterisk. A token may appear on
// several lines, and its grants add up. Only SHA-256 digests of tokens are kept.
// Anything that is not granted is denied, and only [All] implies other grants.
//
// [Keys] verifies JWTs with a secret or public keys, and signs them if it can.
// [Issuer] signs and verifies the room tokens that joining a room returns, with
// keys that all nodes share. [JWKS] verifies JWTs with keys fetched from a URL,
// and [Webhook] calls a service of the operator. [Chain] combines verifiers, and
// [Policy] sets the requirements on a JWT's claims. Every refusal is one of this
// package's errors, and no error text includes its input.
//
// [HashPassword] and [CheckPassword] handle room passwords.
//
// The package serves no HTTP. It parses Authorization headers and contacts only the
// configured URLs. Types that start goroutines have a Close method that waits for them.
package auth
