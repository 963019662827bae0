package auth

import (
	"context"
	"errors"
)

// Reasons for refusing a token. These errors, and those that wrap them, never include
// any part of the token.
var (
	// ErrInvalid is returned for an unknown token or an invalid signature.
	ErrInvalid = errors.New("auth: no such token")
	// ErrRefused is returned for a correctly signed token with unacceptable claims. The
	// error also matches ErrInvalid. A Chain does not try further verifiers.
	ErrRefused = errors.New("auth: the claims of the token are refused")
	// ErrExpired is returned for an expired token.
	ErrExpired = errors.New("auth: the token has expired")
	// ErrNotYet is returned for a token whose validity has not started.
	ErrNotYet = errors.New("auth: the token is not valid yet")
	// ErrUnavailable is returned when the service that verifies the token is
	// unreachable. The token may be valid.
	ErrUnavailable = errors.New("auth: tokens cannot be verified now")
)

// refusal is the ErrInvalid of a token with a valid signature.
type refusal struct {
	reason string
	// undecodable marks a claim of the wrong type. Such an error does not match
	// ErrRefused, because the auth webhook may understand the token.
	undecodable bool
}

func (r *refusal) Error() string { return ErrRefused.Error() + ": " + r.reason }

func (r *refusal) Is(target error) bool {
	return target == ErrInvalid || target == ErrRefused && !r.undecodable
}

func refuse(reason string) error { return &refusal{reason: reason} }

// RefusalReason returns which claim of a correctly signed token was refused and why,
// or "" for any other error. The text contains no value of a claim.
func RefusalReason(err error) string {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.reason
	}
	return ""
}

// Verifier returns the grants of a token, or one of this package's errors.
type Verifier interface {
	Verify(ctx context.Context, token string) (Grants, error)
}

// Chain returns a Verifier that tries the verifiers in order. The first one that
// recognizes the token decides, even if it finds the token expired. If none recognizes
// it and one was unavailable, the error is ErrUnavailable.
func Chain(verifiers ...Verifier) Verifier { return chain(verifiers) }

type chain []Verifier

func (c chain) Verify(ctx context.Context, token string) (Grants, error) {
	result := ErrInvalid
	for _, v := range c {
		grants, err := v.Verify(ctx, token)
		switch {
		case err == nil:
			return grants, nil
		case errors.Is(err, ErrRefused), errors.Is(err, ErrExpired), errors.Is(err, ErrNotYet):
			return Grants{}, err
		case !errors.Is(err, ErrInvalid), errors.Is(result, ErrInvalid) && RefusalReason(err) != "":
			result = err
		}
	}
	return Grants{}, result
}
