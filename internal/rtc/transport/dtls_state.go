package transport

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// Epochs of DTLS 1.2, which has no renegotiation in WebRTC.
const (
	epochPlain     = 0
	epochEncrypted = 1
)

// suspend discards a connection without sending anything. It returns the state that resumes it,
// or nil, and whether an alert had closed it.
func suspend(conn *dtls.Conn, p *mux.Pipe) (state *dtls.State, wasClosed bool) {
	// Mute first, because Close would send close_notify. Read the state afterwards, so
	// that no record number can be used twice.
	p.Mute()
	state = stateOf(conn)
	_, err := conn.Write(nil) // Read returns EOF for a closed pipe too
	_ = conn.Close()          // muted, so nothing is sent
	return state, errors.Is(err, dtls.ErrConnClosed)
}

// stateOf returns as much of a connection's state as resuming it needs, or nil.
func stateOf(conn *dtls.Conn) *dtls.State {
	st, ok := conn.ConnectionState()
	if !ok {
		return nil
	}
	st.PeerCertificates, st.IdentityHint, st.SessionID = nil, nil, nil
	return &st
}

// resumableState has the fields of dtls.State.MarshalBinary that a resumed connection needs.
type resumableState struct {
	HandshakeComplete, IsClient           bool
	LocalEpoch, RemoteEpoch               uint16
	LocalRandom, RemoteRandom             [32]byte
	CipherSuiteID, SRTPProtectionProfile  uint16
	MasterSecret                          []byte
	SequenceNumber                        uint64
	LocalConnectionID, RemoteConnectionID []byte
}

// rewind returns a copy of a state that expects the peer's records in remoteEpoch, and has not seen
// any. It thus accepts a saved alert that the suspended connection may already have read.
func rewind(st *dtls.State, remoteEpoch uint16) (*dtls.State, error) {
	encoded, err := st.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("export the state: %w", err)
	}
	return editState(encoded, func(s *resumableState) { s.RemoteEpoch = remoteEpoch })
}

// editState returns the state that results from a change of an encoded one.
func editState(encoded []byte, edit func(*resumableState)) (*dtls.State, error) {
	var fields resumableState
	if err := gob.NewDecoder(bytes.NewReader(encoded)).Decode(&fields); err != nil {
		return nil, fmt.Errorf("decode the state: %w", err)
	}
	edit(&fields)
	var edited bytes.Buffer
	if err := gob.NewEncoder(&edited).Encode(fields); err != nil {
		return nil, fmt.Errorf("encode the state: %w", err)
	}
	rewound := &dtls.State{}
	if err := rewound.UnmarshalBinary(edited.Bytes()); err != nil {
		return nil, fmt.Errorf("import the state: %w", err)
	}
	return rewound, nil
}
