package mux

// Credentials are one side's ICE username fragment and password.
type Credentials struct{ UFrag, Pwd string }

// Generation is one ICE session, identified by the credentials of both sides.
type Generation struct {
	Local     Credentials
	Remote    Credentials
	integrity integrityKey // derived from Local.Pwd
}

// NewGeneration returns the generation with these credentials.
func NewGeneration(local, remote Credentials) *Generation {
	return &Generation{Local: local, Remote: remote, integrity: newIntegrityKey(local.Pwd)}
}
